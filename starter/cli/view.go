package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/term"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewView chooses how a run is shown: redrawn on a terminal, as lines elsewhere,
// as lines of JSON for machines.
func (ui *Terminal) NewView(name, kind string) View {
	if ui.IsJSON() {
		return &lineView{out: ui.Out, json: true}
	}
	if f, ok := asTerminal(ui.Out); ok {
		v := &screenView{out: f, file: f, title: kind + " " + name, color: ui.Getenv("NO_COLOR") == ""}
		return v
	}
	return &lineView{out: ui.Out}
}

// lineView prints changes.
type lineView struct {
	out  io.Writer
	json bool
	last api.Progress
}

func (v *lineView) progress(p api.Progress) {
	if v.last.Kind == "" && p.Kind == api.TypeScaleNodeGroup { // machines that were ready before are no events
		v.last = api.Progress{Blocked: p.Blocked, Nodes: slices.DeleteFunc(slices.Clone(p.Nodes), func(m api.MemberStatus) bool {
			return m.Phase != api.MemberReady && m.Phase != groupview.PhaseNotReady && m.Phase != groupview.PhaseKept
		})}
	}
	for _, e := range show.Changes(v.last, p, time.Now()) {
		if e.Event == "failed" && !v.json && endsWithItsFailure(p) {
			e.Detail = "" // the command's error follows
		}
		v.print(e)
	}
	v.last = p
}

// endsWithItsFailure reports whether a failed run has nothing left to do. A creation may roll back for minutes.
func endsWithItsFailure(p api.Progress) bool {
	return p.Failure.Kind != "" && p.Kind != api.TypeProvisionCluster &&
		!slices.ContainsFunc(p.Steps, func(s api.StepStatus) bool { return s.State == api.StepDoing })
}

func (v *lineView) print(e show.Event) {
	if !v.json {
		fmt.Fprintln(v.out, e.Line())
		return
	}
	if b, err := json.Marshal(e); err == nil { // text and numbers always encode
		fmt.Fprintln(v.out, string(b))
	}
}

func (v *lineView) notice(text string) {
	e := show.Event{Time: time.Now().UTC(), Event: "notice", Detail: text}
	if start := show.Began(v.last); !start.IsZero() {
		e.Elapsed = show.Seconds(time.Since(start))
	}
	v.print(e)
}

func (v *lineView) End() {}

// QuietView shows only why a run waits or is blocked.
type QuietView struct {
	Out     io.Writer
	blocked string
	waits   []api.Wait
}

func (v *QuietView) progress(p api.Progress) {
	if p.Blocked != "" && p.Blocked != v.blocked {
		v.notice("blocked: " + p.Blocked)
	}
	for _, w := range show.NewWaits(v.waits, p.Waits) {
		v.notice("waiting: " + show.WaitText(w))
	}
	v.blocked, v.waits = p.Blocked, p.Waits
}

func (v *QuietView) notice(text string) { fmt.Fprintln(v.Out, phrase.Printable(text)) }

// End implements View.
func (v *QuietView) End() {}

// screenView redraws one frame in place.
type screenView struct {
	out   io.Writer
	file  *os.File
	title string
	color bool
	last  api.Progress
	note  string
	lines int // of the frame on the screen
	begun time.Time
}

func (v *screenView) progress(p api.Progress) {
	v.last, v.note = p, ""
	v.draw()
}

func (v *screenView) notice(text string) {
	v.note = text
	v.draw()
}

// redrawEvery is the time between two frames, short enough for elapsed times.
const redrawEvery = 250 * time.Millisecond

func (v *screenView) End() { v.draw() }

func (v *screenView) draw() {
	width, height, err := term.GetSize(int(v.file.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		width, height = 80, 24
	}
	now := time.Now()
	if v.begun.IsZero() {
		v.begun = now
	}
	start := show.Began(v.last)
	if start.IsZero() {
		start = v.begun
	}
	f := show.Frame{Title: v.title, Progress: v.last, Note: v.note, Start: start, Now: now, Width: width, Height: height - 1, Color: v.color}
	lines := f.Render()
	if v.lines > 0 {
		fmt.Fprintf(v.out, "\x1b[%dA\r\x1b[J", v.lines)
	}
	for _, l := range lines {
		fmt.Fprintln(v.out, l)
	}
	v.lines = len(lines)
}
