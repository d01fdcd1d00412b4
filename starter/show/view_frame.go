// Package show prints groups, progress, upgrades and drift for people. It reads nothing.
package show

import (
	"fmt"
	"io"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/workflows/api"
)

// Frame is the progress of a run at one moment. render depends on nothing else, and returns no more lines than
// fit.
type Frame struct {
	Title         string
	Progress      api.Progress
	Note          string
	Start, Now    time.Time
	Width, Height int
	Color         bool
}

// Colours of the terminal.
const (
	plainText = ""
	green     = "32"
	yellow    = "33"
	red       = "31"
	dim       = "2"
)

// Render returns the lines of the screen.
func (f Frame) Render() []string {
	steps, nodes := f.steps(false), f.nodes(false)
	head := append([]string{f.paint(plainText, fmt.Sprintf("%s  %s", f.Title, clock(f.Now.Sub(f.Start)))), ""}, f.attention()...)
	size := func() int { return len(head) + len(steps) + len(nodes) }
	if size() > f.Height {
		steps = f.steps(true)
	}
	if size() > f.Height {
		nodes = f.nodes(true)
	}
	lines := append(append(head, steps...), nodes...)
	if len(lines) > f.Height && f.Height > 1 {
		hidden := len(lines) - f.Height + 1
		lines = append(lines[:f.Height-1], f.paint(dim, fmt.Sprintf("… %d more lines", hidden)))
	}
	return lines
}

// steps returns the steps of the run. With short, done and pending ones are only counted.
func (f Frame) steps(short bool) []string {
	var out []string
	done, pending := 0, 0
	for _, s := range f.Progress.Steps {
		mark, color, took := "·", dim, ""
		switch s.State {
		case api.StepDoing:
			mark, color, took = "▶", yellow, clock(f.Now.Sub(s.Started))
		case api.StepDone:
			mark, color, took = "✔", green, clock(s.Ended.Sub(s.Started))
			done++
		case api.StepFailed:
			mark, color, took = "✘", red, clock(s.Ended.Sub(s.Started))
		case api.StepPaused:
			mark, color = "⏸", yellow
		case api.StepSkipped:
			mark = "–"
		case api.StepPending:
			pending++
		}
		if short && (s.State == api.StepDone || s.State == api.StepPending) {
			continue
		}
		text := fmt.Sprintf("%s %-36s %8s", mark, s.Name, took)
		if s.Detail != "" {
			text += "  " + s.Detail
		}
		out = append(out, f.paint(color, text))
	}
	if short && done+pending > 0 {
		out = append([]string{f.paint(dim, fmt.Sprintf("%d steps done, %d pending", done, pending))}, out...)
	}
	return out
}

// nodes returns the machines. With short, ready ones are only counted.
func (f Frame) nodes(short bool) []string {
	if len(f.Progress.Nodes) == 0 {
		return nil
	}
	wide := len("NODE")
	for _, n := range f.Progress.Nodes {
		wide = max(wide, len(n.Name))
	}
	out := []string{"", f.paint(dim, fmt.Sprintf("%-*s  %-12s  %-9s %8s  %s", wide, "NODE", "ROLE", "PHASE", "FOR", "NOTE"))}
	ready, what := 0, "ready"
	if f.Progress.Kind == api.TypeRollingUpgrade {
		what = "done"
	}
	for _, n := range f.Progress.Nodes {
		color := yellow
		switch n.Phase {
		case api.MemberReady, clusterview.PhaseOf(upgradeplan.RolloutDone):
			color = green
			ready++
		case api.MemberFailed, clusterview.PhaseBlocked, groupview.PhaseNotReady:
			color = red
		case groupview.PhaseKept, api.MemberGone, api.MemberWanted, clusterview.PhaseOf(upgradeplan.RolloutPending),
			clusterview.PhaseOf(upgradeplan.RolloutSkipped):
			color = dim
		}
		if short && color == green {
			continue
		}
		note := n.Note
		if note == "" {
			note = n.Address
		}
		since := ""
		if !n.Since.IsZero() {
			since = clock(f.Now.Sub(n.Since))
		}
		out = append(out, f.paint(color, fmt.Sprintf("%-*s  %-12s  %-9s %8s  %s", wide, n.Name, n.Role, displayWord(string(n.Phase)), since, note)))
	}
	if short && ready > 0 {
		out = append(out, f.paint(green, fmt.Sprintf("%d of %d nodes %s", ready, len(f.Progress.Nodes), what)))
	}
	return out
}

// attention returns the problems. They come first, so that they are never cut off.
func (f Frame) attention() []string {
	var out []string
	if f.Progress.Blocked != "" {
		out = append(out, f.paint(red, "blocked: "+f.Progress.Blocked))
	}
	for _, w := range f.Progress.Waits {
		out = append(out, f.paint(yellow, fmt.Sprintf("waiting for %s: %s", clock(f.Now.Sub(w.Since)), w)))
		if w.Remedy != "" {
			out = append(out, f.paint(yellow, "  → "+string(w.Remedy)))
		}
	}
	for _, n := range f.Progress.Notes {
		out = append(out, f.paint(red, "note: "+n))
	}
	if f.Note != "" {
		out = append(out, f.paint(yellow, f.Note))
	}
	if len(out) > 0 {
		out = append(out, "")
	}
	return out
}

// PrintNodes prints all nodes of a run, without colours and limits.
func PrintNodes(out io.Writer, p api.Progress, now time.Time) {
	f := Frame{Progress: p, Now: now, Width: math.MaxInt, Height: math.MaxInt}
	for _, l := range f.nodes(false) {
		fmt.Fprintln(out, l)
	}
}

// paint cuts a line to the width, removes control characters and adds the colour.
func (f Frame) paint(color, text string) string {
	text = phrase.Printable(strings.TrimRight(text, " "))
	if utf8.RuneCountInString(text) > f.Width && f.Width > 1 {
		text = string([]rune(text)[:f.Width-1]) + "…"
	}
	if !f.Color || color == plainText {
		return text
	}
	return "\x1b[" + color + "m" + text + "\x1b[0m"
}

// clock formats a duration.
func clock(d time.Duration) string {
	switch {
	case d < 0:
		return "0.0s"
	case d < time.Minute:
		return fmt.Sprintf("%.1fs", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	default:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
}
