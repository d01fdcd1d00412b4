package pages

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Cluster is the page of one cluster.
type Cluster struct {
	Frame
	Status        clusterview.ClusterStatus
	SupportStatus outdated.SupportStatus
	// Backups are the oldest first, and Trail the newest first. Drift is nil if no source compares the cluster.
	Backups []cluster.StoredBackup
	Drift   *gitops.FollowedDrift
	Trail   []audit.Entry
	// BackupsUnread, DriftUnread and TrailUnread say why a part is not known.
	BackupsUnread, DriftUnread, TrailUnread string
	// Versions are those of the nodes during a change, if they are known.
	Versions []live.NodeReport
	// Source is the one that follows the cluster, if that could be read.
	Source Followed
	// Server is the URL for ichor login. SeesAccess says that the person may see who has access, and GetsKubeconfig that they may use kubectl.
	Server                     string
	SeesAccess, GetsKubeconfig bool
}

type clusterView struct {
	Cluster
	Health, TalosNote, KubernetesNote, Sync, Drifted badge
	Tags                                             []label
	Buttons                                          buttons
	Problems                                         []problem
	Operation                                        *operationView
	Groups                                           []groupView
	Stored                                           []backupRow
	Attempts                                         []attemptRow
	Addons                                           []addonRow
	Entries                                          []entryRow
	Commands                                         []remedy.Remedy
	CheckDrift                                       remedy.Remedy
	Run, TrailLink                                   string
}

type operationView struct {
	runs.Lifecycle
	Name, Run string
	State     badge
	Steps     []stepRow
	Work      []clusterview.Work
}

type stepRow struct {
	api.StepStatus
	Badge badge
	Took  string
}

type backupRow struct {
	cluster.StoredBackup
	Badge badge
}

type attemptRow struct {
	clusterview.BackupAttempt
	Badge badge
	Run   string
}

func (v *view) attempts(all []clusterview.BackupAttempt) (out []attemptRow) {
	for _, a := range all {
		row := attemptRow{a, badge{toneBusy, "Running"}, v.RunURL(a.WorkflowID, a.RunID)}
		if a.Failure != "" {
			row.Badge = badge{toneBad, "Failed"}
		}
		out = append(out, row)
	}
	return out
}

type addonRow struct {
	clusterview.Addon
	Badge badge
}

const backupsShown = 5

func (p Cluster) view() *view {
	s, name := p.Status, p.Status.Cluster.Name
	v := &view{Frame: p.Frame, template: "cluster", Title: name, Section: "fleet", Live: true}
	v.running = map[string]*runs.Lifecycle{name: s.Lifecycle}
	b := clusterView{
		Cluster: p, Health: v.state(s.State), Tags: labelsOf(s.Labels),
		TalosNote: support(p.SupportStatus.TalosSupport, ""), KubernetesNote: support(p.SupportStatus.KubernetesSupport, p.SupportStatus.KubernetesSupportEnds),
		Problems: v.problems(s.Problems), Buttons: v.buttons(toolbar(s)...), Operation: v.operation(s), Groups: v.groups(s, p.Versions),
		Entries:  v.entries(p.Trail),
		Commands: []remedy.Remedy{remedy.Kubeconfig(name)}, CheckDrift: remedy.Drift(name), Drifted: v.drift(p.Drift),
		Run: v.RunURL(cluster.LifecycleID(name), ""), TrailLink: link("/audit", "cluster", name),
		Attempts: v.attempts(s.BackupAttempts),
	}
	if !p.Local {
		b.Commands = slices.Insert(b.Commands, 0, remedy.Login(p.Server))
	}
	if o := s.Owner; o != nil {
		b.Sync = p.Source.synced(v, o.State, o.Paused)
	}
	for _, stored := range slices.Backward(p.Backups[max(0, len(p.Backups)-backupsShown):]) {
		b.Stored = append(b.Stored, backupRow{stored, backupBadge(stored)})
	}
	for _, a := range s.Addons {
		a.Conditions = slices.DeleteFunc(slices.Clone(a.Conditions), func(c health.Condition) bool { return c.Status != health.False })
		row := addonRow{a, badge{toneDone, "Installed"}}
		if a.Failure != "" {
			row.Badge = badge{toneBad, "Failed"}
		} else if a.Pending {
			row.Badge = badge{toneIdle, "Pending"}
		} else if len(a.Conditions) > 0 {
			row.Badge = v.state(report.Degraded)
		}
		b.Addons = append(b.Addons, row)
	}
	for _, n := range s.Notes {
		b.Problems = append(b.Problems, problem{Badge: badge{toneWarn, "Note"}, What: n.What, Do: string(n.Do)})
	}
	v.Body = b
	return v
}

// toolbar has the actions that need no problem.
func toolbar(s clusterview.ClusterStatus) (out []report.Action) {
	idle := report.Seen{UID: s.Cluster.UID}
	run, runs := idle, s.Lifecycle != nil && s.Lifecycle.Running
	if runs {
		run.RunID = s.Lifecycle.RunID
	}
	add := func(kind report.ActionKind, seen report.Seen) {
		out = append(out, report.Action{Kind: kind, Cluster: s.Cluster.Name, Seen: seen})
	}
	if s.Phase == cluster.PhaseReady {
		if s.Upgrade == nil && s.Pause == nil || s.Upgrade != nil && !s.Upgrade.Paused { // the record follows an upgrade a moment later
			add(ActionPause, run)
		}
		add(report.ActionBackup, idle)
	}
	if runs {
		add(report.ActionCancel, run)
	}
	return out
}

var stepTones = map[api.StepState]badge{
	api.StepPending: {toneIdle, "pending"}, api.StepDoing: {toneBusy, "in progress"}, api.StepDone: {toneDone, "done"},
	api.StepFailed: {toneBad, "failed"}, api.StepSkipped: {toneIdle, "skipped"}, api.StepPaused: {toneWait, "paused"},
}

func (v *view) operation(s clusterview.ClusterStatus) *operationView {
	l := s.Lifecycle
	if l == nil {
		return nil
	}
	o := &operationView{Lifecycle: *l, Name: operationName(*l), Run: v.RunURL(cluster.LifecycleID(s.Cluster.Name), l.RunID)}
	if o.State = v.state(l.State); l.Failure != "" {
		o.State.Tone = toneBad
	}
	for _, step := range s.Steps() {
		row := stepRow{StepStatus: step, Badge: v.badge(stepTones[step.State].Tone, stepTones[step.State].Text)}
		if step.State == api.StepDoing && o.State.Tone == toneWait {
			row.Badge = o.State
		}
		if !step.Started.IsZero() && (l.Running || !step.Ended.IsZero()) {
			row.Took = span(cmp.Or(step.Ended, v.Now).Sub(step.Started))
		}
		o.Steps = append(o.Steps, row)
	}
	o.Work = slices.DeleteFunc(slices.Clone(s.Doing), func(w clusterview.Work) bool {
		return w.Node == "" && w.Group == "" && slices.ContainsFunc(o.Steps, func(r stepRow) bool { return r.Name == w.What })
	})
	return o
}

// backupBadge is never green: that a backup was sound does not say that it is recent.
func backupBadge(b cluster.StoredBackup) badge {
	switch {
	case b.Damaged():
		return badge{toneBad, "Damaged"}
	case !b.Proven():
		return badge{toneUnknown, "Not checked yet"}
	case b.Proof.Refused != "":
		return badge{toneBad, "Restore test failed"}
	case !b.Usable():
		return badge{toneWarn, "May lack data"}
	case b.Proof.Started.IsZero():
		return badge{toneDone, "Readable"}
	}
	return badge{toneDone, "Restore test passed"}
}

// driftOldAfter is the age from which a comparison says too little about the present.
const driftOldAfter = 2 * time.Hour

func (f Frame) drift(d *gitops.FollowedDrift) badge {
	switch {
	case d == nil:
		return badge{toneUnknown, "Not compared"}
	case len(d.Found) > 0:
		return badge{toneWarn, phrase.Count(len(d.Found), "difference")}
	case len(d.Unknown) > 0:
		return badge{toneUnknown, "Partly compared"}
	case f.Now.Sub(d.Read) > driftOldAfter:
		return badge{toneUnknown, "None at that time"}
	}
	return f.badge(toneOK, "in sync")
}
