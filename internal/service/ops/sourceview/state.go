package sourceview

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Judge sets the conditions and what follows from them, from the clusters that the view has, which for some people are not all.
func (v *SourceView) Judge(now time.Time) {
	syncs := gitops.Syncs{Paused: v.Schedule.Paused, Unknown: v.Schedule.Unknown}
	if v.Status.Commit.ID == "" || v.Schedule.overdue(now) {
		syncs.Unknown = cmp.Or(syncs.Unknown, "no commit has been synced lately")
	}
	all := gitops.Conditions(v.Source, v.Status, syncs, now)
	v.Current = len(gitops.SyncConditions(v.Source, v.Status, syncs)) == 0
	v.Conditions, v.State = all.ByType(), v.stateOf(all, now)
}

// states are those that a reason gives a source. The first that applies counts.
var states = []struct {
	health.Reason
	report.State
}{
	{health.RepositoryUnreachable, report.Unreachable},
	{health.CommitRefused, report.Refused},
	{health.SourcePaused, report.Paused},
	{health.WavesHalted, report.Halted},
	{health.SyncsMissing, report.Unknown},
}

func (v SourceView) stateOf(all health.Conditions, now time.Time) report.State {
	for _, s := range states {
		if slices.ContainsFunc(all, func(c health.Condition) bool { return c.Reason == s.Reason }) {
			return s.State
		}
	}
	if state := report.StateOf(slices.Concat(v.WavesNeed(now), v.FileProblems())); state != "" {
		return state
	}
	if !v.Status.Fleet.Since.IsZero() {
		return report.RollingOut
	}
	return report.Syncing
}

func problemOf(c health.Condition, actions ...report.Action) report.Problem {
	return report.Problem{What: c.Message, Do: c.Remedy, Actions: actions}
}

// Problems are those of the source itself, of its waves and of its files. fleet is nil for a source without waves.
func (v SourceView) Problems(fleet *FleetView) []report.Problem {
	if fleet != nil {
		return slices.Concat(fleet.Problems, v.FileProblems())
	}
	return append(v.ownProblem(""), v.FileProblems()...)
}

// FileProblems say which files the source does not apply. Each names its cluster, if the source has had one for the file.
func (v SourceView) FileProblems() (out []report.Problem) {
	for _, c := range v.Status.Clusters {
		for _, p := range ownerOf(v.Source, c).problems {
			if c.UID != "" {
				p.Cluster = c.Name
			}
			out = append(out, p)
		}
	}
	return out
}

// ownProblem is Trouble after a prefix.
func (v SourceView) ownProblem(prefix string) []report.Problem {
	if v.Trouble() == "" {
		return nil
	}
	return []report.Problem{{What: prefix + v.Trouble(), Actions: v.resume(), Waits: v.Schedule.Paused && !v.Status.Stale()}}
}

// resume ends the pause of the schedule, if it has one.
func (v SourceView) resume() []report.Action {
	if !v.Schedule.Paused {
		return nil
	}
	return []report.Action{{Kind: report.ActionResumeSource, Source: v.Source.Name, Seen: report.Seen{Pause: v.Schedule.SeenPause()}}}
}

// syncSlack is the time that a sync may take, with the difference between clocks.
const syncSlack = 90 * time.Second

// overdue reports whether several syncs were missed, as when no worker runs.
func (s Schedule) overdue(now time.Time) bool {
	return s.Checked.IsZero() || now.Sub(s.Checked) > 3*time.Duration(s.Every)+syncSlack
}
