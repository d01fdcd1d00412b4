package source

import (
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// resume is the command that lets the source go on with the cluster. Cluster objects say their own.
func (f *follower) resume() string {
	if _, object := (cluster.Owner{Source: f.src.Name}).Object(); object {
		return ""
	}
	return fmt.Sprintf("; to go on: %s", remedy.ResumeSourceCluster(f.src.Name, f.c.Name))
}

// onHold reports whether the source begins and cancels nothing for the cluster now, and sets the state that says why.
func (f *follower) onHold() bool {
	switch {
	case f.src.Pauses(f.c.Name):
		f.set(gitops.FollowWaiting, "the cluster is paused%s", f.resume())
	case f.behind:
		f.set(gitops.FollowWaiting, "the newest commit has not been synced, and may have reverted this change")
	default:
		return false
	}
	return true
}

// wait is called while an operation has the cluster's lock.
func (f *follower) wait(ctx context.Context, run ClusterRun) error {
	own, ready := run.ID == f.c.RunID, f.rec.Phase == cluster.PhaseReady
	switch {
	case own && f.c.Applying == f.c.Digest && run.Paused && run.Blocked == "":
		f.set(gitops.FollowApplying, "the change is paused")
	case own && f.c.Applying == f.c.Digest:
		f.set(gitops.FollowApplying, "%s", run.Blocked)
	case f.onHold():
	case own && run.Paused && !f.rec.Pause.Active(): // the next run would not inherit the pause
		f.set(gitops.FollowWaiting, "the run for an earlier commit is paused; to go on: %s, or: %s", remedy.EndPause(f.c.Name), remedy.Cancel(f.c.Name))
	case run.ID == f.c.Drift.Correcting && run.Idle() && ready:
		f.set(gitops.FollowWaiting, "the run that corrects drift %s, and ends at its next safe point", idleText(run))
		return f.Runs.Cancel(ctx, f.c.Name, run.Current)
	case !own:
		f.set(gitops.FollowWaiting, "%s is changing the cluster", run.Type)
	case run.Idle() && ready:
		return f.supersede(ctx, run)
	case run.Replaces:
		f.set(gitops.FollowWaiting, "the run for an earlier commit replaces a node first; see: %s", remedy.Status(f.c.Name))
	case run.Blocked != "": // its cancellation may delete the cluster, which nothing in a file does
		f.set(gitops.FollowWaiting, "the creation with an earlier spec is blocked: %s; to give it up for the newer spec: %s",
			run.Blocked, remedy.Cancel(f.c.Name))
	default:
		f.set(gitops.FollowWaiting, "an earlier commit is being applied")
	}
	return nil
}

func idleText(run ClusterRun) string {
	if run.Blocked != "" {
		return "is blocked"
	}
	if run.Paused {
		return "is paused"
	}
	return "waits"
}

// supersede lets an idle run for an earlier commit end, if the wanted spec may follow it.
func (f *follower) supersede(ctx context.Context, run ClusterRun) error {
	earlier := "the run for an earlier commit " + idleText(run)
	ok, err := f.claim(ctx)
	if ok {
		_, ok, err = f.permitted(ctx)
	}
	switch {
	case err != nil:
		return err
	case ok:
		f.c.Again = true
		f.set(gitops.FollowWaiting, "%s, and ends at its next safe point", earlier)
		return f.Runs.Cancel(ctx, f.c.Name, run.Current)
	case f.c.State == gitops.FollowRefused:
		f.set(gitops.FollowWaiting, "%s, and the newer one cannot be applied: %s", earlier, f.c.Message)
	}
	return nil
}
