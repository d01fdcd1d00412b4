package pages

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// The buttons that answer no problem.
const (
	ActionPause      report.ActionKind = "pause"
	ActionScale      report.ActionKind = "scale"
	ActionFleetPause report.ActionKind = "fleet-pause"
)

// ActionPath is where the form of a button goes. Its fields are id, back, cluster, group, node, source, wave, seen (report.Seen as JSON), and
// what the person types: reason, to and confirm.
func ActionPath(kind report.ActionKind) string { return "/actions/" + string(kind) }

// form is a request as a page has shown it.
type form struct {
	report.Action
	// ID is the kind with the names, such as approve-prod or scale-prod-workers.
	ID, Path, SeenJSON string
	RequestID, Back    string
	Submit             string
	Danger             bool
	// Reason says that it asks for one. Confirm is the name that must be typed.
	Reason  bool
	Confirm string
	Range   *sizeRange
	// Off is why it cannot be sent.
	Off string
}

type sizeRange struct{ Min, Max, Now int }

// dialog asks before a button acts. It does not move with the page, so nothing else gets under the pointer.
type dialog struct {
	Form        form
	Title, Text string
	// Question changes with what the form would approve.
	Question string
}

// button opens a dialog, or leads to a page.
type button struct {
	Kind                    report.ActionKind
	Label, Opens, Link, Off string
	Primary                 bool
}

// buttons stand side by side. Off has the reasons of those that are off, each once.
type buttons struct {
	All []button
	Off []string
}

type words struct{ label, title, text, submit string }

// wordsOf returns nothing for an action that only the command line has.
func wordsOf(a report.Action) words {
	group := a.Cluster + "/" + a.Group
	return map[report.ActionKind]words{
		ActionPause: {
			"Pause changes", "Pause changes of " + a.Cluster, "Nodes in progress are finished. No change starts on another node until you resume.", "Pause now",
		},
		report.ActionResume: {"Resume", "Resume " + a.Cluster, "This ends a pause, and retries what is blocked.", "Resume now"},
		report.ActionCancel: {
			"Cancel operation", "Cancel the operation on " + a.Cluster, "It stops at its next safe point.", "Cancel operation",
		},
		report.ActionApprove: {
			"Approve", "Approve the next step on " + a.Cluster,
			strings.TrimSpace("This approves " + a.Seen.PendingApproval + ", and no later step. " + a.Effect),
			"Approve step",
		},
		report.ActionSkipNode: {"Skip node", "Skip " + a.Node, "The upgrade goes on without this node, which keeps what it has now.", "Skip this node"},
		report.ActionBackup:   {"Back up", "Back up " + a.Cluster, "This stores a snapshot of the cluster's datastore. No node is changed.", "Start backup"},
		ActionScale:           {"Scale", "Scale " + group, "A smaller size drains and deletes machines. An autoscaler may change the size again.", "Set size"},
		report.ActionResumeGroup: {
			"Resume group", "Resume " + group, "The group creates and deletes machines again, and retries what is blocked.", "Resume this group",
		},
		report.ActionResumeSource: {
			"Resume sync", "Resume the sync of " + cmp.Or(a.Cluster, "source "+a.Source), "The source applies its latest commit, and retries what has failed.",
			"Sync now",
		},
		ActionFleetPause: {
			"Halt rollout", "Halt source " + a.Source, "No change starts, and running upgrades pause after their current nodes.", "Halt now",
		},
		report.ActionFleetResume: {"Resume rollout", "End the halt of source " + a.Source, "Its waves go on, and paused upgrades continue.", "End the halt"},
		report.ActionFleetSkip: {
			"Skip " + a.Cluster, "Skip " + a.Cluster + " in this rollout", "Its wave goes on without this cluster.", "Skip this cluster",
		},
		report.ActionApproveDeletions: {label: "Review deletions", submit: "Approve deletions"},
		report.ActionFleetApprove:     {label: "Review wave", submit: "Approve wave"},
	}[a.Kind]
}

func (v *view) form(a report.Action) form {
	seen, _ := json.Marshal(a.Seen) // it has only strings and numbers
	f := form{
		Action: a, ID: strings.Join(phrase.NonEmpty(string(a.Kind), cmp.Or(a.Cluster, a.Source), a.Group, a.Node, a.Wave), "-"), Path: ActionPath(a.Kind),
		SeenJSON: string(seen), RequestID: v.RequestID, Back: v.URL, Submit: wordsOf(a).submit, Reason: a.Kind != report.ActionBackup,
		Danger: a.Kind == report.ActionCancel || a.Kind == report.ActionApproveDeletions,
	}
	f.Off = v.refusal(a, false)
	if v.Away != "" {
		f.Off = cmp.Or(f.Off, "Off while Temporal is unreachable.")
	}
	return f
}

func (v *view) refusal(a report.Action, shrinks bool) string {
	if v.Refusal == nil {
		return ""
	}
	return v.Refusal(a, shrinks)
}

// buttons returns those for some actions, and adds their dialogs to the page.
func (v *view) buttons(actions ...report.Action) (out buttons) {
	for _, a := range actions {
		w := wordsOf(a)
		if l := v.running[a.Cluster]; a.Kind == report.ActionCancel && l != nil && l.Running {
			w.label = "Cancel " + strings.ToLower(operationName(*l))
			w.title = w.label + " on " + a.Cluster
			if l.Kind() == api.TypeProvisionCluster || l.RunsAs() == api.TypeApplyCluster { // which may yet create
				w.text += " A canceled creation deletes a cluster that has not served yet, unless its spec has onFailure: keep."
			}
		}
		b := button{Kind: a.Kind, Label: w.label, Primary: len(out.All) == 0 && report.Problem{Actions: []report.Action{a}}.WaitsForPerson()}
		switch {
		case w.label == "":
			continue
		case a.Kind == report.ActionApproveDeletions:
			b.Link = ChangePath(a.Cluster)
		case a.Kind == report.ActionFleetApprove:
			b.Link = WavePath(a.Source, a.Wave)
		default:
			f := v.form(a)
			if b.Opens, b.Off = f.ID, f.Off; f.Off == "" {
				v.addDialog(dialog{Form: f, Title: w.title, Text: w.text, Question: digest(f.SeenJSON)})
			} else if !slices.Contains(out.Off, f.Off) {
				out.Off = append(out.Off, f.Off)
			}
		}
		out.All = append(out.All, b)
	}
	return out
}

func (v *view) addDialog(d dialog) {
	if v.opens == nil {
		v.opens = map[string]bool{}
	}
	if !v.opens[d.Form.ID] {
		v.opens[d.Form.ID], v.Dialogs = true, append(v.Dialogs, d)
	}
}

// scaleButton is bound to the size that the page shows.
func (v *view) scaleButton(a report.Action, r sizeRange) buttons {
	a.Kind, a.Seen.Target = ActionScale, &r.Now
	before := len(v.Dialogs)
	out := v.buttons(a)
	if len(v.Dialogs) > before {
		d := &v.Dialogs[before]
		d.Form.Range, d.Text = &r, fmt.Sprintf("Its size is %d now. %s", r.Now, d.Text)
		if off := v.refusal(a, true); off != "" {
			r.Min, d.Text = r.Now, fmt.Sprintf("Its size is %d now. A smaller size deletes local volumes. %s", r.Now, off)
		}
	}
	return out
}

// problem is a problem with its remedy and its buttons. Subject is what it concerns, on a page that shows several.
type problem struct {
	Badge         badge
	Subject, Link string
	What, Do      string
	Buttons       buttons
}

func (v *view) problem(p report.Problem) problem {
	out := problem{Badge: badge{toneBad, "Problem"}, What: p.What, Do: string(p.Do), Buttons: v.buttons(p.Actions...)}
	if p.WaitsForPerson() {
		out.Badge = badge{toneWait, "Waits for a person"}
	}
	return out
}

func (v *view) problems(all []report.Problem) (out []problem) {
	for _, p := range all {
		out = append(out, v.problem(p))
	}
	return out
}
