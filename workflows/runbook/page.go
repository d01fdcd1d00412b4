package runbook

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// Page is the details of a run in the Temporal UI. Its first line says what the run waits for, and since when.
type Page struct {
	// Holds come first: the run goes on only when a person acts, or at a set time.
	Holds []Line
	// Causes are those of other workflows that the run depends on. They follow the run's own.
	Causes []api.Wait
	// Otherwise is the first line of a run without holds, causes and pending calls.
	Otherwise Line
	Body      string
}

// Line is one thing that a run waits for.
type Line struct {
	// Label is a word such as Blocked; the default is Waiting.
	Label string
	// Text is plain text, and so is Do.
	Text string
	Do   remedy.Remedy
	// Since defaults to the time at which the run first showed the line.
	Since time.Time
}

// moment is the layout of times on pages.
const moment = "2006-01-02 15:04:05 UTC"

func (l Line) markdown() string {
	out := fmt.Sprintf("**%s since %s:** %s", cmp.Or(l.Label, "Waiting"), l.Since.UTC().Format(moment), Cell(l.Text))
	if l.Do != "" {
		out += " — " + Cell(string(l.Do))
	}
	return out + "\n\n"
}

// PausedLine is the line of a pause, which may be nil.
func PausedLine(p *api.PauseStatus, effect string) Line {
	l := Line{Label: "Paused", Text: effect, Do: "to go on, " + remedy.SendSignal(api.SignalResume)}
	if p != nil {
		who := *p
		l.Since, who.Since = p.Since, time.Time{}
		if text := strings.TrimSpace(who.String()); text != "" {
			l.Text = text + "; " + effect
		}
	}
	return l
}

// RetryOrCancel adds to the cause of a block how a person ends it.
func RetryOrCancel(why string) string {
	return fmt.Sprintf("%s — %s to try again, or cancel", why, remedy.SendSignal(api.SignalResume))
}

// BlockedLines has the line of a block, if there is one.
func BlockedLines(why string) []Line {
	if why == "" {
		return nil
	}
	return []Line{{Label: "Blocked", Text: why}}
}

// ShowPage replaces the details of the run. It makes no command.
func ShowPage(ctx workflow.Context, p Page) {
	w := WaitsOf(ctx)
	w.page = w.page.next(p, workflow.Now(ctx))
	w.draw(ctx)
}

func (w *Waits) draw(ctx workflow.Context) { workflow.SetCurrentDetails(ctx, w.markdown()) }

// next returns p with the times of all its lines. Those that s has keep theirs.
func (s Page) next(p Page, now time.Time) Page {
	timed := func(l Line) Line {
		for _, old := range append(slices.Clip(s.Holds), s.Otherwise) {
			if l.Since.IsZero() && old.Label == l.Label && old.Text == l.Text {
				l.Since = old.Since
			}
		}
		l.Since = cmp.Or(l.Since, now)
		return l
	}
	p.Holds, p.Otherwise = slices.Clone(p.Holds), timed(p.Otherwise)
	for i, l := range p.Holds {
		p.Holds[i] = timed(l)
	}
	return p
}

func (w *Waits) markdown() string {
	lines := slices.Clone(w.page.Holds)
	for _, c := range FirstCauses(append(w.Causes(), w.page.Causes...)) {
		lines = append(lines, Line{Text: c.String() + " (seen at " + c.Seen.UTC().Format(time.TimeOnly) + ")", Do: c.Advice(), Since: c.Since})
	}
	switch {
	case len(lines) > 0:
	case len(w.pending) > 0:
		first := w.pending[0].call
		if more := len(w.pending) - 1; more > 0 {
			first.What += fmt.Sprintf(", and %d more", more)
		}
		lines = append(lines, Line{Text: first.What, Since: first.Since})
	case w.page.Otherwise.Text != "":
		lines = append(lines, w.page.Otherwise)
	}
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(l.markdown())
	}
	return b.String() + w.page.Body
}

// gap is an empty column between two others, since the tables of the Temporal UI have no padding. Markdown would drop ordinary spaces.
const gap = " |\u00a0\u00a0| "

// mostRows limits a table. The page of a large group is written at each change of a machine.
const mostRows = 100

// Table is a Markdown table of plain texts, with a row for each item. Of too many, it has those first that are not steady; steady may be nil.
func Table[T any](head []string, items []T, steady func(T) bool, row func(T) []string) string {
	var b strings.Builder
	write := func(cells []string) {
		before := "| "
		for _, c := range cells {
			b.WriteString(before + Cell(c))
			before = gap
		}
		b.WriteString(" |\n")
	}
	write(head)
	b.WriteString(strings.Repeat("|:--", 2*len(head)-1) + "|\n")
	rows := 0
	for _, first := range []bool{true, false} {
		for _, item := range items {
			if rows < mostRows && first == (len(items) <= mostRows || steady == nil || !steady(item)) {
				write(row(item))
				rows++
			}
		}
	}
	if rows < len(items) {
		b.WriteString(fmt.Sprintf("\nand %d more\n", len(items)-rows))
	}
	return b.String()
}
