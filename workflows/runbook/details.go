package runbook

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// ProgressMarkdown is the page of a lifecycle workflow in the Temporal UI. It begins with waits, the
// decisions that the workflow needs from an operator.
func ProgressMarkdown(p api.Progress, waits ...string) string {
	var b strings.Builder
	b.WriteString(fmt.Sprintf("## %s `%s` — %s\n\n", p.Kind, p.Cluster.Name, p.Phase))
	for _, w := range waits {
		b.WriteString(w + "\n\n")
	}
	if p.Blocked != "" {
		b.WriteString(fmt.Sprintf("**Blocked:** %s\n\n", Cell(p.Blocked)))
	}
	if p.Failure != nil {
		b.WriteString(fmt.Sprintf("**Failed (%s):** %s\n\n", p.Failure.Kind, Cell(p.Failure.Message)))
	}
	if p.Endpoint != "" {
		b.WriteString(fmt.Sprintf("Endpoint: `%s`\n\n", p.Endpoint))
	}
	b.WriteString("| Step | State | Took | Detail |\n|---|---|---|---|\n")
	for _, s := range p.Steps {
		b.WriteString(fmt.Sprintf("| %s | %s | %s | %s |\n", s.Name, StepMark(s.State), Took(s.Started, s.Ended), Cell(s.Detail)))
	}
	if len(p.Nodes) > 0 {
		b.WriteString("\n" + membersTable(p.Nodes))
	}
	for _, r := range p.Remaining {
		b.WriteString(fmt.Sprintf("\n- remains: %s", Cell(r)))
	}
	for _, n := range p.Notes {
		b.WriteString(fmt.Sprintf("\n- %s", Cell(n)))
	}
	return b.String()
}

// GroupMarkdown is the page of a group in the Temporal UI. It begins with the problems of the group.
func GroupMarkdown(ref cluster.Ref, title string, s api.GroupState, blocked string, nodes []api.MemberStatus) string {
	var b strings.Builder
	ready := 0
	var failed, degraded []api.MemberStatus
	for _, n := range nodes {
		switch {
		case n.Degraded():
			degraded = append(degraded, n)
		case n.Phase == api.MemberReady && !n.Kept:
			ready++
		case n.Phase == api.MemberFailed:
			failed = append(failed, n)
		}
	}
	b.WriteString(fmt.Sprintf("## %s — %d of %d ready\n\n", title, ready, s.Target))
	if s.Ending {
		b.WriteString("**Being deleted:** all machines are deleted\n\n")
	}
	if blocked != "" {
		b.WriteString(fmt.Sprintf("**Blocked:** %s\n\n", Cell(blocked)))
	}
	if s.Paused != nil {
		b.WriteString(fmt.Sprintf("**Paused%s:** no machine is created or deleted — resume with the signal `%s`\n\n", Cell(s.Paused.String()),
			api.SignalResume))
	}
	if len(failed) > 0 {
		b.WriteString(fmt.Sprintf("**%d failed:** %s\n\n", len(failed), Cell(failed[0].Name+": "+failed[0].Note)))
	} else if s.Failure != nil {
		b.WriteString(fmt.Sprintf("**Failed (%s):** %s\n\n", s.Failure.Kind, Cell(s.Failure.Message)))
	}
	if s.Backoff != nil {
		b.WriteString(fmt.Sprintf("**Next try** at %s\n\n", s.Backoff.Until.UTC().Format(api.Minutes)))
	}
	if s.Store != "" {
		b.WriteString("**The store cannot be read**, so the state of the nodes is unknown: " + Cell(s.Store) + "\n\n")
	} else if !s.Silent.IsZero() {
		b.WriteString(fmt.Sprintf("**The Kubernetes API has not answered** since %s: the state of the nodes is unknown\n\n",
			s.Silent.UTC().Format(api.Minutes)))
	}
	if len(degraded) > 0 {
		first := degraded[0]
		b.WriteString(fmt.Sprintf("**%d not ready:** %s — if it does not come back: `ichor replace %s %s`\n\n", len(degraded), Cell(first.Name+": "+first.Note),
			ref.Name, first.Name))
	}
	b.WriteString(membersTable(nodes))
	return b.String()
}

// membersTable is a Markdown table of machines.
func membersTable(nodes []api.MemberStatus) string {
	var b strings.Builder
	b.WriteString("| Node | Role | Phase | Since | Address | Note |\n|---|---|---|---|---|---|\n")
	for _, n := range nodes {
		b.WriteString(fmt.Sprintf("| %s | %s | %s | %s | %s | %s |\n",
			Cell(n.Name), n.Role, n.Phase, n.Since.UTC().Format(time.TimeOnly), Cell(n.Address), Cell(n.Note)))
	}
	return b.String()
}

var stepMarks = map[api.StepState]string{
	api.StepDone:    "✔ done",
	api.StepDoing:   "▶ doing",
	api.StepFailed:  "✘ failed",
	api.StepSkipped: "– skipped",
	api.StepPaused:  "⏸ paused",
	api.StepPending: "next",
}

// StepMark is how a page shows the state of a step.
func StepMark(s api.StepState) string { return cmp.Or(stepMarks[s], string(s)) }

// Took is the duration of a step as text, empty until the step has ended.
func Took(from, to time.Time) string {
	if from.IsZero() || to.IsZero() {
		return ""
	}
	return to.Sub(from).Round(100 * time.Millisecond).String()
}

// cells escapes characters that end a cell or begin a link, an image, code or HTML. It is a variable
// because the page of a large group has thousands of cells.
var cells = strings.NewReplacer(`\`, `\\`, "|", `\|`, "[", `\[`, "]", `\]`, "<", `\<`, "`", "\\`")

// address finds text that Markdown turns into a link by itself.
var address = regexp.MustCompile("(?i)(https?://|www\\.)[^\\s|`<>\\\\\\[\\]]+")

// Cell escapes text of clouds, nodes and operators for Markdown: the text cannot add a link or a table
// cell, or change the direction of text. Addresses are shown as code, which is not a link.
func Cell(s string) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, s)
	if !strings.Contains(s, "://") && !strings.Contains(strings.ToLower(s), "www.") {
		return cells.Replace(s)
	}
	var b strings.Builder
	from := 0
	for _, at := range address.FindAllStringIndex(s, -1) {
		b.WriteString(cells.Replace(s[from:at[0]]) + "`" + s[at[0]:at[1]] + "`")
		from = at[1]
	}
	return b.String() + cells.Replace(s[from:])
}
