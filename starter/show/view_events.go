package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/workflows/api"
)

// Event is one change of a run, printed as a line of text or JSON.
type Event struct {
	Time time.Time `json:"time"`
	// Elapsed since the run began, in seconds.
	Elapsed float64 `json:"elapsed"`
	// Event is "step", "node", "endpoint", "waiting", "parked", "resumed", "failed", "remaining", "note" or "notice".
	Event  string `json:"event"`
	Name   string `json:"name,omitempty"`
	State  string `json:"state,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Remedy is what to do about a wait or a failure.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
	// Took is how long a finished step took, in seconds.
	Took float64 `json:"took,omitempty"`
}

// Changes returns the events between two answers of a run, in the order of its steps. Their times are
// those of the run, or seen if the run has none.
func Changes(old, now api.Progress, seen time.Time) []Event {
	l := eventList{start: Began(now), seen: seen}
	l.addSteps(old.Steps, now)
	l.addNodes(old.Nodes, now.Nodes)
	if now.Endpoint != "" && now.Endpoint != old.Endpoint {
		l.add(seen, Event{Event: "endpoint", Detail: now.Endpoint})
	}
	for _, w := range NewWaits(old.Waits, now.Waits) {
		l.add(w.Seen, Event{Event: "waiting", Name: w.What, Detail: WaitText(w), Remedy: w.Remedy})
	}
	switch {
	case now.Blocked != "" && now.Blocked != old.Blocked:
		l.add(seen, Event{Event: "parked", Detail: now.Blocked})
	case now.Blocked == "" && old.Blocked != "":
		l.add(seen, Event{Event: "resumed"})
	}
	if now.Failure != nil && (old.Failure == nil || *old.Failure != *now.Failure) {
		l.add(seen, Event{Event: "failed", State: string(now.Failure.Kind), Detail: now.Failure.Message, Remedy: now.Failure.Remedy})
	}
	for _, n := range added(old.Notes, now.Notes) {
		l.add(seen, Event{Event: "note", Detail: n})
	}
	if !slices.Equal(old.Remaining, now.Remaining) {
		for _, r := range now.Remaining {
			l.add(seen, Event{Event: "remaining", Detail: r})
		}
	}
	return l.events
}

// NewWaits returns the causes that have come or changed.
func NewWaits(old, now []api.Wait) []api.Wait {
	return slices.DeleteFunc(slices.Clone(now), func(w api.Wait) bool {
		return slices.ContainsFunc(old, func(o api.Wait) bool { return o.ID == w.ID && o.What == w.What && o.Observation == w.Observation })
	})
}

// WaitText is a cause with its remedy.
func WaitText(w api.Wait) string {
	return strings.Join(phrase.NonEmpty(w.String(), string(w.Advice())), "; ")
}

// eventList collects events.
type eventList struct {
	start, seen time.Time
	events      []Event
}

func (l *eventList) add(at time.Time, e Event) {
	if at.IsZero() {
		at = l.seen
	}
	e.Time = at.UTC()
	if !l.start.IsZero() {
		e.Elapsed = max(Seconds(at.Sub(l.start)), 0)
	}
	l.events = append(l.events, e)
}

func (l *eventList) addSteps(old []api.StepStatus, now api.Progress) {
	for _, s := range now.Steps {
		before := api.StepStatus{State: api.StepPending}
		if i := slices.IndexFunc(old, func(o api.StepStatus) bool { return o.Name == s.Name }); i >= 0 {
			before = old[i]
		}
		if before.State == s.State && (before.Detail == s.Detail || s.Detail == "" || s.State != api.StepDoing) {
			continue
		}
		e := Event{Event: "step", Name: s.Name, State: string(s.State), Detail: s.Detail}
		if s.State == api.StepFailed && now.Failure != nil {
			e.Detail = "" // the event of the failure has it
		}
		at := s.Started
		switch {
		case !s.Ended.IsZero() && s.State != api.StepDoing:
			at, e.Took = s.Ended, Seconds(s.Ended.Sub(s.Started))
		case before.State == s.State:
			at = l.seen
		}
		l.add(at, e)
	}
}

func (l *eventList) addNodes(old, now []api.MemberStatus) {
	for _, n := range now {
		i := slices.IndexFunc(old, func(o api.MemberStatus) bool { return o.ID == n.ID && o.Group == n.Group })
		at := n.Since
		switch same := i >= 0 && old[i].Phase == n.Phase; {
		case same && n.BootNote != "" && n.BootNote != old[i].BootNote:
			at = l.seen
		case same, n.Phase == clusterview.PhaseOf(upgradeplan.RolloutPending):
			continue
		}
		l.add(at, Event{Event: "node", Name: n.Name, State: string(n.Phase), Detail: cmp.Or(n.Note, n.Address)})
	}
}

// Began is when the run's first step started.
func Began(p api.Progress) time.Time {
	if len(p.Steps) == 0 {
		return time.Time{}
	}
	return p.Steps[0].Started
}

// Seconds is a duration as events have it.
func Seconds(d time.Duration) float64 {
	return float64(d.Round(10*time.Millisecond)) / float64(time.Second)
}

// displayWord replaces a word that only JSON keeps.
func displayWord(word string) string {
	if word == string(clusterview.PhaseBlocked) {
		return "blocked"
	}
	return word
}

// Line is an event for people.
func (e Event) Line() string {
	var text string
	switch e.Event {
	case "step":
		text = fmt.Sprintf("%s: %s", e.Name, e.State)
		if e.Took > 0 {
			text += fmt.Sprintf(" in %.1fs", e.Took)
		}
	case "node":
		text = fmt.Sprintf("node %s: %s", e.Name, displayWord(e.State))
	case "failed":
		text = "failed"
		if e.State != "" { // cancellation has no kind
			text += " (" + e.State + ")"
		}
	case "remaining":
		text = "remains"
	default:
		text = displayWord(e.Event)
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return phrase.Printable(fmt.Sprintf("%8.1fs  %s", e.Elapsed, text))
}

// added returns the notes that are new. Those about refused signals come last, and the oldest of them are dropped.
func added(old, now []string) []string {
	now = slices.Clone(now)
	for _, n := range old {
		if i := slices.Index(now, n); i >= 0 {
			now = slices.Delete(now, i, i+1)
		}
	}
	return now
}
