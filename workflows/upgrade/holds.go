package upgrade

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Holds keeps the pause and the soak of a change in the cluster's record, so that they outlive its run.
type Holds struct {
	book  *runbook.Runbook
	state *api.UpgradeState
	// on is false for plans. continued says that the state has the pause already, which one in the
	// copied input of another run has not.
	on, continued bool
	// pause and soak are the latest that the run knows, and unsaved says that the record may lack them.
	pause   cluster.Pause
	soak    cluster.Soak
	unsaved bool
	saving  bool
	// faults are those for the next soak.
	faults []string
}

// saveAgain is the time between two attempts to write the record.
const saveAgain = time.Minute

// start begins to write every change of the pause and the soak. The run obeys them also while the store is away.
func (h *Holds) start(ctx workflow.Context, c *Control) {
	if c.PlanOnly {
		return
	}
	h.book, h.state, h.on, h.continued = c.Book, c.State, true, c.Continued && workflow.GetInfo(ctx).ContinuedExecutionRunID != ""
	detached, _ := workflow.NewDisconnectedContext(ctx) // it ends with the run
	workflow.GoNamed(detached, "record pause and soak", func(ctx workflow.Context) {
		for workflow.Await(ctx, h.isDue) == nil {
			h.pause, h.unsaved, h.saving = h.currentPause(), false, true
			if err := h.save(ctx); err != nil && runbook.KindOf(err) != fault.NotFound {
				workflow.GetLogger(ctx).Warn("the pause or the soak is not recorded yet", "error", runbook.MessageOf(err))
				h.unsaved = runbook.Sleep(ctx, saveAgain, "record the pause and the soak again") == nil
			}
			h.saving = false
		}
	})
}

func (h *Holds) isDue() bool { return h.unsaved || h.currentPause().Follows(h.pause) }

// currentPause is the pause as the state has it.
func (h *Holds) currentPause() cluster.Pause {
	out := h.pause
	switch p := h.state.Pause; {
	case !h.state.Paused || p == nil:
		out.Ended = out.Ended || out.Active()
	case p.Since.After(out.Since):
		out = cluster.Pause{Since: p.Since, Reason: p.Reason, By: p.By}
	case out.Ended: // within the same instant
		out = cluster.Pause{Since: out.Since.Add(time.Nanosecond), Reason: p.Reason, By: p.By}
	}
	return out
}

func (h *Holds) save(ctx workflow.Context) error {
	d, ref := &runbook.Caller{CloudContext: h.book.CloudContext}, h.book.Ref()
	if ref.UID == "" { // the run has not read the record yet
		rec, err := runbook.Call(ctx, d, d.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: ref.Name})
		if err != nil {
			return err
		}
		ref = rec.Ref
	}
	_, err := runbook.Call(ctx, d, d.Short("record the pause and the soak"), runbook.A.Records.UpdateRecord,
		activities.RecordChange{Ref: ref, Pause: h.pause, Soak: h.soak})
	return err
}

// Inherit takes over the pause and the soak that earlier runs have left in a record.
func (h *Holds) Inherit(rec cluster.Record) {
	if !h.on {
		return
	}
	if rec.Soak.Follows(h.soak) {
		h.soak = rec.Soak
	}
	if p := rec.Pause; p.Follows(h.pause) {
		if h.pause = p; p.Active() && !h.continued && !h.state.Paused {
			h.state.Paused, h.state.Pause = true, api.PauseOf(p)
		}
	}
}

// pauseEffect says what a pause stops.
const pauseEffect = "nodes that are being upgraded in place will finish, no new ones start, and the change deletes no machine"

// outlives is the end of the answer to a pause.
func (h *Holds) outlives() string {
	if !h.on {
		return ""
	}
	return "; the pause also holds after a new commit, apply or cancel, until: " + string(remedy.EndPause(h.book.Ref().Name))
}

// Succeeded ends the soak of a change that has reached all nodes.
func (h *Holds) Succeeded() {
	if h.soak.Active() {
		h.soak.Ended, h.unsaved = true, true
	}
}

// Flush waits until the record has the pause and the soak, also in a cancelled run, but not for long. It reports whether it had to wait.
func (h *Holds) Flush(ctx workflow.Context) bool {
	saved := func() bool { return !h.on || !h.saving && !h.isDue() }
	if saved() {
		return false
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if ok, _ := runbook.Await(detached, runbook.CancelGrace, "record the pause and the soak", saved); !ok {
		h.book.Note(ctx, "the store does not answer, so the next run may not know the pause or the soak; see: %s", remedy.Status(h.book.Ref().Name))
	}
	return true
}

// next decides which nodes start now. It continues the soak of an earlier run, and has that of its own canary recorded.
func (r *rollout) next(ctx workflow.Context) upgradeplan.RolloutDecision {
	h, now, to := &r.control.Holds, workflow.Now(ctx), r.PlanProgress.Plan.Stages[r.PlanProgress.stage].To
	c := upgradeplan.SoakCase{
		Recorded: h.soak, Stage: fmt.Sprintf("%s %s %s %s", r.PlanProgress.work, to.Talos, to.Schematic, to.Kubernetes),
		Exists: h.soak.Active() && r.Cluster.FindObserved(h.soak.Canary).Name != "", IsFix: r.State.Fix != "",
	}
	items, strategy, continues := c.Continue(r.items(), *r.Strategy, now)
	own, group := upgradeplan.BegunSoak(items, strategy)
	r.soaked = own.Active() || h.soak.Active() && h.soak.Stage == c.Stage && !c.Exists && strategy.Soak > 0 && !slices.ContainsFunc(items, isDoneWorker)
	if h.on && !continues && own.Follows(h.soak) {
		if n := len(r.State.Replaced); n > 0 && (r.PlanProgress.work == api.WorkReplace || r.replaces(group) && r.PlanProgress.work != api.WorkKubelet) {
			own.Canary = r.State.Replaced[n-1]
		}
		own.Stage, own.OfSpec, own.Faults = c.Stage, upgradeplan.StrategyOf(r.Cluster.Resolved.Spec).Soak, h.faults
		h.soak, h.unsaved = own, true
	}
	if r.PlanProgress.work == api.WorkReplace {
		strategy = poolplan.OneAtATime(strategy, r.Cluster.Resolved.InPlace)
	}
	d := upgradeplan.NextNodes(items, strategy, now, func(windows []upgradeplan.Window, from time.Time) (time.Time, bool) {
		return r.control.calendar.nextWindow(ctx, windows, from)
	})
	if r.control.stale && r.PlanProgress.running() > 0 {
		d.Start = nil // the run plans again first, when no node is in progress
	}
	return d
}

func isDoneWorker(n upgradeplan.RolloutNode) bool {
	return n.Role == cluster.RoleWorker && n.State == upgradeplan.RolloutDone
}
