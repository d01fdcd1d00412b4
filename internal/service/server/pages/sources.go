package pages

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// Followed is a source with its waves; Fleet is nil if it has none.
type Followed struct {
	View  sourceview.SourceView
	Fleet *sourceview.FleetView
}

// Sources is the list of sources.
type Sources struct {
	Frame
	Sources []Followed
}

// Source is the page of a source, with its waves.
type Source struct {
	Frame
	Followed Followed
}

type sourceView struct {
	Followed
	Badge    badge
	Trouble  string
	States   []badge
	Problems []problem
	Buttons  buttons
	Lanes    []lane
	Rows     []followedRow
	Schedule string
}

// lane is a wave with those of its clusters that the rollout concerns.
type lane struct {
	gitops.WaveSummary
	Badge    badge
	Soak     string
	Done     int
	Clusters []chip
}

type chip struct {
	Name, Note string
	Badge      badge
}

type followedRow struct {
	gitops.FollowedCluster
	Badge badge
	Run   string
}

var followBadges = map[gitops.FollowState]badge{
	gitops.FollowApplied: {toneOK, "applied"}, gitops.FollowApplying: {toneBusy, "applying"}, gitops.FollowWaiting: {toneIdle, "queued"},
	gitops.FollowHeld: {toneIdle, "held"}, gitops.FollowApproval: {toneWait, "needs approval"}, gitops.FollowRefused: {toneBad, "refused"},
	gitops.FollowFailed: {toneBad, "failed"}, gitops.FollowInvalid: {toneBad, "invalid"}, gitops.FollowStopped: {toneWarn, "stopped"},
	gitops.FollowMissing: {toneWarn, "file missing"}, gitops.FollowDeleted: {toneIdle, "deleted"},
}

var waveBadges = map[gitops.WaveState]badge{
	gitops.WaveIdle: {toneIdle, "idle"}, gitops.WaveWaiting: {toneIdle, "queued"}, gitops.WaveHeld: {toneIdle, "held"}, gitops.WaveDone: {toneOK, "done"},
	gitops.WaveHalted: {toneBad, "halted"}, gitops.WaveChanging: {toneBusy, "changing"}, gitops.WaveSoaking: {toneBusy, "soaking"},
	gitops.WaveApproval: {toneWait, "needs approval"},
}

var stageTones = map[gitops.FleetStage]tone{
	gitops.FleetHeld: toneIdle, gitops.FleetSkipped: toneIdle, gitops.FleetChanging: toneBusy, gitops.FleetSoaking: toneBusy, gitops.FleetDone: toneOK,
	gitops.FleetStuck: toneWarn, gitops.FleetFailed: toneBad,
}

func (f Frame) followed(state gitops.FollowState, paused bool) badge {
	if paused {
		return badge{toneWait, "Paused"}
	}
	return f.badge(followBadges[state].Tone, cmp.Or(followBadges[state].Text, string(state)))
}

func syncProblem(state gitops.FollowState, paused bool) string {
	switch {
	case paused:
		return "its sync is paused"
	case state == gitops.FollowApproval:
		return "a commit deletes parts of this cluster, and waits for an approval"
	}
	return "its sync has " + string(state)
}

// fileProblem says why a source does not apply a file; empty if nothing is wrong with that.
func fileProblem(c gitops.FollowedCluster) string {
	if c.State != gitops.FollowInvalid && c.State != gitops.FollowRefused && c.State != gitops.FollowFailed {
		return ""
	}
	return strings.Join(phrase.NonEmpty(c.File+" is not applied ("+string(c.State)+")", c.Message), ": ")
}

// broken says why no commit reaches the source's clusters until somebody fixes that; empty if none is known to be kept out.
func (s Followed) broken() string {
	if status := s.View.Status; status.Unreachable == "" && status.Refused == "" {
		return ""
	}
	return "source " + s.View.Source.Name + " does not sync: " + s.View.Trouble()
}

// synced is the state of a cluster's file. That counts as applied only while the source is known to read its branch.
func (s Followed) synced(v *view, state gitops.FollowState, paused bool) badge {
	b := v.followed(state, paused)
	if b.Tone == toneOK && (s.View.Trouble() != "" || overdue(s.View.Schedule, v)) {
		return badge{toneUnknown, "Was applied"}
	}
	return b
}

// problems are those of the source, of its waves and of its clusters.
func (s Followed) problems(v *view) (out []problem) {
	name := s.View.Source.Name
	add := func(subject, link string, p report.Problem) {
		one := v.problem(p)
		one.Subject, one.Link = subject, link
		out = append(out, one)
	}
	resume := slices.DeleteFunc(slices.Clone(s.View.Actions), func(a report.Action) bool { return a.Kind != report.ActionResumeSource || a.Cluster != "" })
	if s.Fleet != nil {
		for _, p := range s.Fleet.Problems {
			if len(p.Actions) == 0 {
				p.Actions, resume = resume, nil // the trouble of the source comes first
			}
			add("Source "+name, SourcePath(name), p)
		}
	} else if why := s.View.Trouble(); why != "" {
		add("Source "+name, SourcePath(name), report.Problem{What: why, Actions: resume})
	}
	for _, c := range s.View.Status.Clusters {
		own := slices.DeleteFunc(slices.Clone(s.View.Actions), func(a report.Action) bool {
			return a.Cluster == "" || a.Cluster != c.Name || a.Kind == report.ActionFleetSkip
		})
		what, paused := fileProblem(c), s.View.Source.Pauses(c.Name)
		switch {
		case len(own) == 0:
		case own[0].Kind == report.ActionApproveDeletions:
			what = "commit " + gitops.GitCommit{ID: c.Commit}.Short() + " deletes " + strings.Join(c.Removes, ", ") + ", and waits for an approval"
		case what == "" || paused:
			what = strings.Join(phrase.NonEmpty(syncProblem(c.State, paused), what), "; ")
		}
		switch {
		case what == "":
		case c.Name == "" || c.UID == "": // it has no page
			add(cmp.Or(c.Name, "Source "+name), SourcePath(name), report.Problem{What: what, Actions: own})
		default:
			add(c.Name, ClusterPath(c.Name), report.Problem{What: what, Actions: own})
		}
	}
	return out
}

// summary is what both pages say of a source.
func (s Followed) summary(v *view) sourceView {
	out, status := sourceView{Followed: s, Trouble: s.View.Trouble()}, s.View.Status
	switch {
	case status.Unreachable != "":
		out.Badge = badge{toneBad, "Unreachable"}
	case status.Refused != "":
		out.Badge = badge{toneBad, "Refused"}
	case s.View.Schedule.Paused:
		out.Badge = badge{toneWait, "Paused"}
	case status.Fleet.Halt.Active():
		out.Badge = badge{toneBad, "Halted"}
	case out.Trouble != "" || status.Commit.ID == "" || overdue(s.View.Schedule, v):
		out.Badge = badge{toneUnknown, "Unknown"}
	case s.Fleet != nil && slices.ContainsFunc(s.Fleet.Waves, func(w gitops.WaveSummary) bool { return w.State == gitops.WaveApproval }):
		out.Badge = badge{toneWait, "Needs approval"}
	case !status.Fleet.Since.IsZero():
		out.Badge = badge{toneBusy, "Rolling out"}
	default:
		out.Badge = v.badge(toneOK, "syncing")
	}
	counts := map[badge]int{}
	for _, c := range status.Clusters {
		b := s.synced(v, c.State, s.View.Source.Pauses(c.Name))
		out.Rows = append(out.Rows, followedRow{c, b, v.RunURL(cluster.LifecycleID(c.Name), c.RunID)})
		if counts[b]++; counts[b] == 1 {
			out.States = append(out.States, b)
		}
	}
	for i, b := range out.States {
		out.States[i].Text = strconv.Itoa(counts[b]) + " " + strings.ToLower(b.Text)
	}
	return out
}

// overdue reports whether a source has missed several syncs, as when no worker runs.
func overdue(s sourceview.Schedule, v *view) bool {
	return s.Checked.IsZero() || v.Now.Sub(s.Checked) > 3*time.Duration(s.Every)+OldAfter
}

func (p Sources) view() *view {
	v := &view{Frame: p.Frame, template: "sources", Title: "Sources", Section: "sources", Live: true}
	var all []sourceView
	for _, s := range p.Sources {
		all = append(all, s.summary(v))
	}
	v.Body = all
	return v
}

func (p Source) view() *view {
	s, name := p.Followed, p.Followed.View.Source.Name
	v := &view{Frame: p.Frame, template: "source", Title: name, Section: "sources", Live: true}
	b := s.summary(v)
	if b.Problems = s.problems(v); v.Workflows != "" {
		b.Schedule = strings.TrimSuffix(v.Workflows, "workflows") + "schedules/" + url.PathEscape(cluster.GitSourceID(name))
	}
	for i := range b.Problems {
		if b.Problems[i].Subject == "Source "+name {
			b.Problems[i].Subject = ""
		}
	}
	if f := s.Fleet; f != nil {
		if !f.Halt.Active() {
			b.Buttons = v.buttons(report.Action{Kind: ActionFleetPause, Source: name})
		}
		for _, w := range f.Waves {
			b.Lanes = append(b.Lanes, v.lane(w, f.Clusters))
		}
	}
	v.Body = b
	return v
}

func (v *view) lane(w gitops.WaveSummary, clusters []sourceview.FleetCluster) lane {
	l := lane{WaveSummary: w, Badge: v.badge(waveBadges[w.State].Tone, cmp.Or(waveBadges[w.State].Text, string(w.State)))}
	if w.SoakLeft > 0 {
		l.Soak = sourceview.SoakLeftText(w.SoakLeft)
	}
	for _, c := range clusters {
		if c.Wave != w.Name {
			continue
		}
		one := chip{Name: c.Name, Badge: v.badge(stageTones[c.Stage], string(c.Stage))}
		switch {
		case c.Unhealthy() || c.Stage == gitops.FleetStuck || c.Stage == gitops.FleetFailed:
			if one.Note = c.Detail; one.Badge.Tone != toneBad {
				one.Badge.Tone = toneWarn
			}
		case c.Stage == gitops.FleetSoaking:
			one.Note = sourceview.SoakLeftText(c.SoakLeft)
		}
		if l.Clusters = append(l.Clusters, one); c.Stage == gitops.FleetDone {
			l.Done++
		}
	}
	return l
}

// syncProblems returns why sources do not apply the files of clusters, by the uids of those.
func syncProblems(sources []Followed) map[string]string {
	out := map[string]string{}
	for _, s := range sources {
		broken := s.broken()
		for _, c := range s.View.Status.Clusters {
			if why := cmp.Or(broken, fileProblem(c)); why != "" && c.UID != "" && c.State != gitops.FollowDeleted {
				out[c.UID] = why
			}
		}
	}
	return out
}
