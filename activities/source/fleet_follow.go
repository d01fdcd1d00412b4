package source

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// waveFollower follows a cluster within the limits of waves.
type waveFollower struct{ *follower }

// findLostRun notes a run that has begun with a permit, and whose start was not stored. Its spec is not known, so it counts as one for
// an earlier commit. Otherwise no revert would cancel it, and it could stay blocked without a halt.
func (f waveFollower) findLostRun(run ClusterRun) {
	c := f.c
	if !c.Rollout.Busy || !run.isRunningFor(f.src) || run.ID == c.RunID || run.ID == c.Drift.Correcting {
		return
	}
	if c.RunID, c.Applying = run.ID, ""; c.State == gitops.FollowHeld {
		c.State, c.Rollout.Reason = gitops.FollowWaiting, ""
	}
}

// nextInTurn is next within the limits of waves. For a cluster without a permit it only finds out whether it could begin.
func (f waveFollower) nextInTurn(ctx context.Context, run ClusterRun) (*SourceChange, error) {
	c, t := f.c, &f.c.Rollout
	var held string
	if c.State == gitops.FollowHeld {
		held, c.State, c.Message = c.Message, gitops.FollowWaiting, ""
	}
	ran := c.State == gitops.FollowApplying
	change, err := f.next(ctx, run)
	switch permitted := f.fleet.Permits(*c); {
	case err != nil || permitted && !t.Member():
		return change, err
	case c.State == gitops.FollowApplying && run.Blocked != "" && t.Member():
		f.noteBlocked(run)
		return nil, nil
	case c.State != gitops.FollowWaiting || c.RunID != "":
		if ran {
			t.Failure = "" // it is not blocked any more
		}
		t.Check, t.CheckDue = gitops.RolloutCheck{}, c.State == gitops.FollowApplied && t.Member() && !t.Skipped
		return nil, nil
	case permitted && f.keepsPermit(change, run):
		if t.Check, t.Failure = (gitops.RolloutCheck{}), ""; change != nil {
			t.DigestBefore = cmp.Or(t.DigestBefore, f.rec.SpecDigest)
		}
		return change, nil
	}
	why, asked := c.Message, t.CheckDue || t.Permit && change == nil
	gitops.ReturnPermit(f.fleet, c, f.rec.SpecDigest)
	if c.Message = held; asked {
		f.checkBefore(ctx, change, why)
	}
	return nil, nil
}

// noteBlocked counts a blocked run as a failure, unless it could not go on anyway.
func (f waveFollower) noteBlocked(run ClusterRun) {
	if run.Paused {
		f.note(gitops.CheckBusy, "its run is paused")
		return
	}
	f.note(gitops.CheckFails, "its run is blocked: "+run.Blocked)
}

// keepsPermit reports whether a cluster begins now, or is in the middle of its change. One that has to wait gives its room to others,
// also after a run that has failed before it recorded the spec, as it does for an unhealthy cluster.
func (f waveFollower) keepsPermit(change *SourceChange, run ClusterRun) bool {
	if change == nil {
		return run.Running || f.Now().Before(f.c.Retry) && f.isMidway() || f.c.Rollout.Expedited
	}
	return f.c.Rollout.Expedited || f.closedUntil(change.Spec).IsZero()
}

// isMidway reports whether the record has the wanted spec, or what may be a stage of the upgrade to it.
func (f waveFollower) isMidway() bool {
	has := f.rec.SpecDigest
	return has == f.c.Digest || has != cmp.Or(f.c.Rollout.DigestBefore, has)
}

// closedUntil returns when the next maintenance window of a spec opens; zero while one is open, or if it has none that can. The run refuses these.
func (f waveFollower) closedUntil(spec cluster.Cluster) time.Time {
	now := f.Now().UTC()
	if opens, ever := upgradeplan.NextWindow(upgradeplan.StrategyOf(spec.Spec).Windows, now); ever && opens.After(now) {
		return opens
	}
	return time.Time{}
}

// checkBefore notes whether a held cluster could begin. change is what it would get, or else why says why it would get nothing.
func (f waveFollower) checkBefore(ctx context.Context, change *SourceChange, why string) {
	if change == nil {
		f.note(gitops.CheckBusy, cmp.Or(why, f.c.Rollout.Check.Detail, "it has failed, and is tried again later"))
		return
	}
	switch opens := f.closedUntil(change.Spec); {
	case f.rec.Pause.Active():
		f.note(gitops.CheckBusy, fmt.Sprintf("its changes are paused until you run %s", remedy.EndPause(f.c.Name)))
	case !opens.IsZero():
		gitops.NoteCheck(f.fleet, f.c, gitops.RolloutCheck{
			At: f.Now().UTC(), Result: gitops.CheckWindow, Detail: "no maintenance window is open", Opens: opens,
		})
	case f.c.Rollout.Begun || f.rec.Phase != cluster.PhaseReady: // the spec may be what fixes it
		f.note(gitops.CheckHolds, "")
	default:
		gitops.NoteCheck(f.fleet, f.c, f.askGates(ctx))
	}
}

// checkAfter notes how a cluster is that has got its spec. What people do to it meanwhile counts neither for the change nor against it.
func (f waveFollower) checkAfter(ctx context.Context, run ClusterRun) {
	switch {
	case !f.exists():
		f.deleted()
	case run.Running && !run.IsMaintenance && run.ID != f.c.Drift.Correcting:
		f.note(gitops.CheckBusy, run.Type+" is changing the cluster")
	case f.rec.SpecDigest != f.c.Digest:
		f.note(gitops.CheckBusy, fmt.Sprintf("it was changed by hand, and does not soak; to go on without it: %s", remedy.FleetSkip(f.src.Name, f.c.Name)))
	default:
		gitops.NoteCheck(f.fleet, f.c, f.askGates(ctx))
	}
}

// checkHeld notes how a cluster is that waits for its next spec, and has an earlier one of the fleet rollout.
func (f waveFollower) checkHeld(ctx context.Context, run ClusterRun) {
	switch {
	case !gitops.HealthDue(*f.c, f.Now()):
	case f.rec.Phase != cluster.PhaseReady || !f.owns() || run.Running && !run.IsMaintenance:
		gitops.NoteHealth(f.c, gitops.RolloutCheck{At: f.Now().UTC(), Result: gitops.CheckBusy})
	default:
		gitops.NoteHealth(f.c, f.askGates(ctx))
	}
}

func (f waveFollower) note(result gitops.CheckResult, detail string) {
	gitops.NoteCheck(f.fleet, f.c, gitops.RolloutCheck{At: f.Now().UTC(), Result: result, Detail: detail})
}

// haltPause is the pause that the halt of a source gives to one cluster.
type haltPause struct{ *follower }

// follow pauses the cluster's upgrade for a halt, or ends that pause after it. It asks in each run until it sees the effect.
func (p haltPause) follow(ctx context.Context, run ClusterRun) error {
	t, halted := &p.c.Rollout, p.fleet.Pauses(*p.c)
	switch {
	case t.Pause == "" || halted && t.Pause == gitops.HaltPauseMade:
	case !halted:
		return p.end(ctx, run)
	case run.Running && !run.Paused && !run.IsMaintenance && p.rec.Phase == cluster.PhaseReady:
		p.ask(ctx, run, true)
	default:
		t.Pause = gitops.HaltPauseMade
	}
	return nil
}

// end ends the pause, unless a person has made it. A run for an earlier commit stays paused, until it is cancelled for the newer one.
func (p haltPause) end(ctx context.Context, run ClusterRun) error {
	pause := p.rec.Pause
	own := pause.Active() && pause.By == cluster.GitSourceID(p.src.Name)
	switch {
	case !own && (pause.Active() || !run.Paused): // a paused run may not have recorded its pause yet
		p.c.Rollout.Pause = ""
	case run.Running && run.ID == p.c.RunID && p.c.Applying != p.c.Digest:
	case run.Running:
		p.ask(ctx, run, false)
		p.c.Rollout.Pause = gitops.HaltPauseDue // a new halt must pause it again
	default:
		rec := p.rec
		rec.Pause.Ended, rec.UpdatedAt = true, rec.UpdatedAt.Add(time.Nanosecond) // the time orders a record and its copies
		rev, err := p.Store.PutRecord(ctx, rec, p.rev)
		if err != nil {
			return err
		}
		p.rec, p.rev, p.c.Rollout.Pause = rec, rev, ""
	}
	return nil
}

func (p haltPause) ask(ctx context.Context, run ClusterRun, paused bool) {
	reason := "its fleet rollout is halted"
	if err := p.SetPaused(ctx, p.c.Name, run.Current, paused, cluster.GitSourceID(p.src.Name), reason); err != nil {
		activity.GetLogger(ctx).Info("the run does not accept the request of a halt yet", "cluster", p.c.Name, "paused", paused, "error", err)
	}
}
