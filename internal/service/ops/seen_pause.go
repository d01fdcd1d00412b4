package ops

import (
	"context"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/workflows/api"
)

// checkSeenPause refuses to end another pause of a cluster or of its group. present is nil if there is none.
func checkSeenPause(p *report.SeenPause, name string, present *api.PauseStatus) error {
	if p == nil || present == nil || present.Since.Equal(p.Since) {
		return nil
	}
	return changedMeanwhile(name, "it was paused meanwhile%s", present)
}

func checkPauseOfRecord(p *report.SeenPause, name string, rec cluster.Record) error {
	if !rec.Pause.Active() {
		return nil
	}
	return checkSeenPause(p, name, api.PauseOf(rec.Pause))
}

// checkPauseOfCluster asks a running upgrade, which the record follows a moment later.
func checkPauseOfCluster(ctx context.Context, p *report.SeenPause, t client.Client, name string, rec cluster.Record, upgrading bool) error {
	if p == nil || !upgrading {
		return checkPauseOfRecord(p, name, rec)
	}
	s, err := runs.UpgradeOf(ctx, t, name, "")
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
func checkHalt(p *report.SeenPause, v sourceview.FleetView) error {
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

func checkSchedule(ctx context.Context, p *report.SeenPause, t client.Client, source string) error {
	if p == nil {
		return nil
	}
	s := sourceview.ReadSchedule(ctx, t, source)
	switch {
	case s.Unknown != "":
		return fault.New(fault.Unavailable, "resume source "+source, "%s", s.Unknown)
	case s.Paused && s.SeenPause().Digest != p.Digest:
		return pausedMeanwhile(source, "source "+source)
	}
	return nil
}

func pausedMeanwhile(source, what string) error {
	return fault.New(fault.Conflict, "resume "+what, "it was paused meanwhile; nothing was done; see: %s", remedy.ShowSource(source))
}
