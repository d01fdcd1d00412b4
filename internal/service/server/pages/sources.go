package pages

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"time"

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
	// Commit is the one that explains its state.
	Commit string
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

// synced is the state of a cluster's file, which counts as applied only while its source is current. The source is zero if it was not read.
func (s Followed) synced(v *view, state gitops.FollowState, paused bool) badge {
	if paused {
		return v.state(report.Paused)
	}
	f := v.Frame
	if !s.View.Current {
		f.Read = time.Time{}
	}
	return f.badge(followBadges[state].Tone, cmp.Or(followBadges[state].Text, string(state)))
}

func (s Followed) problems(v *view) (out []problem) {
	for _, p := range s.View.Problems(s.Fleet) {
		one := v.problem(p)
		if one.Subject, one.Link = p.Cluster, ClusterPath(p.Cluster); p.Cluster == "" {
			one.Subject, one.Link = "Source "+s.View.Source.Name, SourcePath(s.View.Source.Name)
		}
		out = append(out, one)
	}
	return out
}

// summary is what both pages say of a source.
func (s Followed) summary(v *view) sourceView {
	out, status := sourceView{Followed: s, Badge: v.state(s.View.State), Trouble: s.View.Trouble()}, s.View.Status
	counts := map[badge]int{}
	for _, c := range status.Clusters {
		b := s.synced(v, c.State, s.View.Source.Pauses(c.Name))
		out.Rows = append(out.Rows, followedRow{c, b, v.RunURL(cluster.LifecycleID(c.Name), c.RunID), c.CommitOfState()})
		if counts[b]++; counts[b] == 1 {
			out.States = append(out.States, b)
		}
	}
	for i, b := range out.States {
		out.States[i].Text = strconv.Itoa(counts[b]) + " " + strings.ToLower(b.Text)
	}
	return out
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
		if b.Problems[i].Link == SourcePath(name) {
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
