package sourceview

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// StateAt derives the state from the clusters that the view has, which for some people are not all.
func (v SourceView) StateAt(now time.Time) report.State {
	switch {
	case v.Status.Unreachable != "":
		return report.Unreachable
	case v.Status.Refused != "":
		return report.Refused
	case v.Schedule.Paused:
		return report.Paused
	case v.Status.Fleet.Halt.Active():
		return report.Halted
	case !v.Current:
		return report.Unknown
	}
	if state := report.StateOf(slices.Concat(v.WavesNeed(now), v.FileProblems())); state != "" {
		return state
	}
	if !v.Status.Fleet.Since.IsZero() {
		return report.RollingOut
	}
	return report.Syncing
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
