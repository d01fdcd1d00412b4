package ops

import (
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// SeenPause is the pause or halt that a resume may end. The zero value says that there was none, and nil allows any. A resume passes
// while nothing is paused, since it ends nothing then.
//
// Only the pause of a record is compared in the write that ends it. Workflows and schedules do not compare, so a pause in the moment
// between the read and the request is not noticed.
type SeenPause struct {
	Since time.Time `json:"since,omitzero"`
	// By is the author of a halt, which keeps its time when a person takes it over.
	By string `json:"by,omitempty"`
	// Digest is that of the note of a paused schedule, which has no time.
	Digest string `json:"digest,omitempty"`
}

// seenPause binds a resume to the pause of a workflow, or to the lack of one. Without a time it cannot.
func seenPause(paused bool, p *api.PauseStatus) *SeenPause {
	switch {
	case !paused:
		return &SeenPause{}
	case p == nil || p.Since.IsZero():
		return nil
	}
	return &SeenPause{Since: p.Since}
}

// bindResumes binds every resume of a cluster to its pause: that of a blocked step would end it, too.
func (s ClusterStatus) bindResumes(all []Problem) []Problem {
	seen := &SeenPause{}
	if u := s.Upgrade; u != nil {
		seen = seenPause(u.Paused, u.State.Pause)
	} else if s.Pause != nil {
		seen.Since = s.Pause.Since
	}
	for _, p := range all {
		for i := range p.Actions {
			if p.Actions[i].Kind == ActionResume {
				p.Actions[i].Seen.Pause = seen
			}
		}
	}
	return all
}

// checkSeenPause refuses to end another pause of a cluster or of its group. present is nil if there is none.
func checkSeenPause(p *SeenPause, name string, present *api.PauseStatus) error {
	if p == nil || present == nil || present.Since.Equal(p.Since) {
		return nil
	}
	return changedMeanwhile(name, "it was paused meanwhile%s", present)
}

func checkPauseOfRecord(p *SeenPause, name string, rec cluster.Record) error {
	if !rec.Pause.Active() {
		return nil
	}
	return checkSeenPause(p, name, api.PauseOf(rec.Pause))
}

// checkPauseOfCluster asks a running upgrade, which the record follows a moment later.
func checkPauseOfCluster(ctx context.Context, p *SeenPause, t client.Client, name string, rec cluster.Record, upgrading bool) error {
	if p == nil || !upgrading {
		return checkPauseOfRecord(p, name, rec)
	}
	s, err := UpgradeOf(ctx, t, name, "")
	switch {
	case err != nil:
		return err
	case s.Paused:
		return checkSeenPause(p, name, s.State.Pause)
	case s.Cluster.UID == "": // it has yet to inherit the pause
		return checkPauseOfRecord(p, name, rec)
	}
	return nil
}

// checkHalt refuses to end a later halt, also one that no worker has read.
func checkHalt(p *SeenPause, v FleetView) error {
	if p == nil {
		return nil
	}
	takenOver := v.Halt.By != "" && v.Halt.By != p.By
	waits := slices.ContainsFunc(v.Requests, func(r gitops.FleetRequest) bool { return r.Action == gitops.FleetPause })
	if takenOver || waits || v.Halt.Since.After(p.Since) {
		return fault.New(fault.Conflict, "end the halt of source "+v.Source, "it was halted again meanwhile; nothing was done; see: %s",
			remedy.FleetShow(v.Source))
	}
	return nil
}

func (s Schedule) seenPause() *SeenPause { return &SeenPause{Digest: cluster.Digest([]byte(s.Note))} }

func checkSchedule(ctx context.Context, p *SeenPause, t client.Client, source string) error {
	if p == nil {
		return nil
	}
	s := ReadSchedule(ctx, t, source)
	switch {
	case s.Unknown != "":
		return fault.New(fault.Unavailable, "resume source "+source, "%s", s.Unknown)
	case s.Paused && s.seenPause().Digest != p.Digest:
		return pausedMeanwhile(source, "source "+source)
	}
	return nil
}

func pausedMeanwhile(source, what string) error {
	return fault.New(fault.Conflict, "resume "+what, "it was paused meanwhile; nothing was done; see: %s", remedy.ShowSource(source))
}
