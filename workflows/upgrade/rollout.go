package upgrade

import (
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// rollingNode is a node of the current rollout.
type rollingNode struct {
	api.NodeRoll
	observed upgradeplan.UpgradeNode
	// stop cancels the workflow of the node, which ends at a safe point.
	stop workflow.CancelFunc
	// skip says that an operator skips the node.
	skip bool
	// pulled says that the node was told to pull its installer before its turn.
	pulled bool
}

// rollout starts the workflows of nodes, as the strategy allows.
type rollout struct {
	*Scope
	control *Control
	// record records the stage; nil once that is done.
	record func(workflow.Context) error
	// proven records the part of the stage that a node has to prove first; nil if there is none left.
	proven func(workflow.Context) error
	// trials names by group the changes that can cut nodes off. They count until proven has run.
	trials map[string]string
	// serves says that Kubernetes reported a ready node when the nodes were last read.
	serves bool
	// soaked says that a canary has got the stage and a soak, and that this run has changed no other worker node since.
	soaked bool
	// stage is the one that it rolls out, and advanced that of Stages.
	stage    upgradeplan.Stage
	advanced *bool
}

// runRecorded is run for work whose result new machines get. It is recorded just before the first node starts.
func (r *rollout) runRecorded(ctx workflow.Context, stage upgradeplan.Stage, want *wire.PinnedStage, work api.NodeWork,
	record func(workflow.Context) error,
) error {
	r.record = record
	defer func() { r.record, r.proven = nil, nil }()
	if !r.control.MayDelayNodes() {
		if err := once(ctx, &r.record); err != nil {
			return err
		}
	}
	if err := r.run(ctx, stage, want.ForNodes(), work); err != nil {
		return err
	}
	// No node may have needed the work.
	if err := once(ctx, &r.record); err != nil {
		return err
	}
	return once(ctx, &r.proven)
}

// once calls a function unless it is nil, which it is afterwards.
func once(ctx workflow.Context, f *func(workflow.Context) error) error {
	do := *f
	if *f = nil; do == nil {
		return nil
	}
	return do(ctx)
}

// run does one kind of work on every outdated node, as fast as the strategy allows. Afterwards it
// searches for outdated nodes that have joined meanwhile.
func (r *rollout) run(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage, work api.NodeWork) error {
	r.stage = stage
	for range maxRollouts {
		seen, err := r.read(ctx, want, work)
		if err != nil {
			return err
		}
		if work != api.WorkReplace && runbook.Since(ctx, runbook.Release3) { // the plan has passed over these
			seen = slices.DeleteFunc(seen, func(n upgradeplan.UpgradeNode) bool {
				return n.Problem != "" && slices.Contains(r.State.Unreachable, n.Name)
			})
		}
		r.PlanProgress.nodes, r.PlanProgress.work = r.outdated(stage, work, seen), work
		r.serves = slices.ContainsFunc(seen, func(n upgradeplan.UpgradeNode) bool { return n.NodeReady })
		if len(r.PlanProgress.nodes) == 0 {
			return nil
		}
		r.Book.SetDetail(ctx, r.PlanProgress.stepName, "%s on %s", work, phrase.Count(len(r.PlanProgress.nodes), "node"))
		if err := r.rolloutNodes(ctx, want, work); err != nil {
			return err
		}
	}
	return nil
}

// read reads the nodes that may need some work. A corrective change reads all in any case, to learn whether one serves.
func (r *rollout) read(ctx workflow.Context, want wire.PinnedStage, work api.NodeWork) ([]upgradeplan.UpgradeNode, error) {
	groups, targets := r.Cluster.ReportingGroups(), func() []wire.UpgradeTarget { return r.Cluster.Targets(nil) }
	if slices.Contains(controlPlaneWork, work) && r.State.Fix == "" {
		groups, targets = []string{cluster.GroupID(r.Book.Ref().Name, cluster.ControlPlaneGroup)}, r.Cluster.ControlPlanes
	}
	if err := r.Book.AskGroups(ctx, groups); err != nil {
		return nil, err
	}
	want = want.ForNode("", "") // the configs of all groups are rendered from the stored stage
	return r.Cluster.observe(ctx, &want, targets())
}

// controlPlaneWork is the work of a Kubernetes stage that only control planes get, in order.
var controlPlaneWork = []api.NodeWork{api.WorkAPIServer, api.WorkControllerManager, api.WorkScheduler}

// maxRollouts limits how often one rollout searches for nodes that have joined meanwhile.
const maxRollouts = 5

// outdated are the nodes that still need the work, in order.
func (r *rollout) outdated(stage upgradeplan.Stage, work api.NodeWork, seen []upgradeplan.UpgradeNode) []*rollingNode {
	need := slices.DeleteFunc(slices.Clone(upgradeplan.StageNodes(stage, seen, r.Cluster.Resolved.Pinned.KubernetesVersion)),
		func(n upgradeplan.UpgradeNode) bool {
			return slices.Contains(r.State.Skipped, n.Machine) || slices.Contains(r.State.Lagging, n.Machine) || !needsWork(n, stage, work)
		})
	items := upgradeplan.RolloutOrder(stage, need, *r.Strategy)
	worseFirst(items, r.Cluster.Resolved.Record.NodeBaselines)
	if r.State.Fix != "" {
		upgradeplan.BrokenFirst(items, need)
	}
	if r.proven != nil {
		items = upgradeplan.WithTrials(items, r.trials)
	}
	sizes := map[string]int{}
	for _, n := range seen {
		sizes[n.Group]++
	}
	var out []*rollingNode
	for _, item := range items {
		item.GroupSize = sizes[item.Group] // a percentage is of the whole group, also in a run that continues an earlier one
		i := slices.IndexFunc(need, func(n upgradeplan.UpgradeNode) bool { return n.Machine == item.Machine })
		out = append(out, &rollingNode{NodeRoll: api.NodeRoll{RolloutNode: item}, observed: need[i]})
	}
	return out
}

// needsWork reports whether a node is outdated in what the work changes.
func needsWork(n upgradeplan.UpgradeNode, stage upgradeplan.Stage, work api.NodeWork) bool {
	switch work {
	case api.WorkAPIServer, api.WorkControllerManager, api.WorkScheduler, api.WorkKubelet:
		return upgradeplan.ComponentOutdated(n, string(work), stage.To.Kubernetes)
	case api.WorkTalos, api.WorkConfig, api.WorkReplace:
		return upgradeplan.NeedsStage(n, stage)
	}
	return false
}

// rolloutNodes works on the nodes until all are done or skipped.
func (r *rollout) rolloutNodes(ctx workflow.Context, want wire.PinnedStage, work api.NodeWork) error {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	pulls, endPulls := workflow.WithCancel(ctx)
	defer endPulls()
	for rested := true; ; { // no node has been watched for a while
		r.PlanProgress.changed = false // later changes are handled in the next iteration
		r.skipReplaced()
		d := r.next(ctx)
		running := r.PlanProgress.running()
		switch {
		case ctx.Err() != nil && running == 0:
			return ctx.Err()
		case ctx.Err() != nil:
			// Nodes in progress end at their next safe point.
		case r.replans(d):
			return r.control.continueAsNew(ctx)
		case r.mayEnd(d):
			r.control.showWait(ctx, "", time.Time{})
			return nil
		case d.Stop != "" && running == 0:
			if err := r.control.WaitForOperator(ctx, d.Stop); err != nil {
				return err
			}
			continue
		case r.newRunDue(ctx) && running == 0:
			return r.control.continueAsNew(ctx)
		case rested && len(d.Start) > 0 && !r.State.Paused:
			if err := r.awaitEarlier(ctx); err != nil {
				return err
			}
			rested = false
			continue
		case r.mayBeginNodes(ctx):
			unrecorded := r.record != nil
			if err := r.beginNodes(ctx, d.Start, want, work); err != nil || unrecorded && r.record == nil {
				return err // once the stage is recorded, the nodes are read again: the wait may have taken days
			}
			r.pullAhead(pulls, want, work)
		}
		rested = r.rests(rested, d)
		r.control.showWait(ctx, d.Reason, d.Wait)
		if err := r.control.whileIdle(ctx, func() error { return r.sleepUntil(ctx, detached, d.Wait) }); err != nil {
			return err
		}
	}
}

// mayEnd reports whether all nodes are done, and no pause holds the end.
func (r *rollout) mayEnd(d upgradeplan.RolloutDecision) bool {
	return d.Done && r.PlanProgress.running() == 0 && !r.State.Paused
}

// mayBeginNodes reports whether this run starts further nodes.
func (r *rollout) mayBeginNodes(ctx workflow.Context) bool {
	return !r.State.Paused && !r.newRunDue(ctx)
}

// rests reports whether time passes in which no node is watched: in a pause, a soak, or until a window opens.
func (r *rollout) rests(already bool, d upgradeplan.RolloutDecision) bool {
	return r.PlanProgress.running() == 0 && (already || r.State.Paused || !d.Wait.IsZero())
}

// replans reports whether the rollout would start a node with a plan from before a replacement. Until then it keeps its soak. Since
// that node is left, the next run has this stage, too, and does what ends it.
func (r *rollout) replans(d upgradeplan.RolloutDecision) bool {
	return r.control.stale && !r.State.Paused && len(d.Start) > 0
}

// skipReplaced skips the nodes that the upgrade has replaced on request.
func (r *rollout) skipReplaced() {
	if !r.control.stale {
		return
	}
	targets := r.Cluster.Targets(nil)
	for _, n := range r.PlanProgress.nodes {
		if n.State == upgradeplan.RolloutPending && !slices.ContainsFunc(targets, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == n.Machine }) {
			n.State, n.Note = upgradeplan.RolloutSkipped, noteDeleted
		}
	}
}

const noteDeleted = "its machine is deleted"

// items are the nodes of the rollout, for its decisions.
func (r *rollout) items() []upgradeplan.RolloutNode {
	var items []upgradeplan.RolloutNode
	for _, n := range r.PlanProgress.nodes {
		items = append(items, n.RolloutNode)
	}
	return items
}

// replaces reports whether the nodes of a group get new machines instead of an upgrade in place.
func (r *rollout) replaces(group string) bool {
	return slices.ContainsFunc(r.Strategy.Groups, func(g upgradeplan.GroupStrategy) bool { return g.Group == group && g.Surge > 0 })
}

// sleepUntil waits until the given time, or until something changes.
func (r *rollout) sleepUntil(ctx, detached workflow.Context, at time.Time) error {
	happened := func() bool { return r.PlanProgress.changed || ctx.Err() != nil }
	if ctx.Err() != nil {
		// Cancelled: only wait for the nodes in progress.
		running := r.PlanProgress.running()
		return workflow.Await(detached, func() bool { return running == 0 || r.PlanProgress.running() < running })
	}
	if left := at.Sub(workflow.Now(ctx)); left > 0 {
		_, err := runbook.Await(ctx, left, "the next node may start", happened)
		return ignoreCancel(err)
	}
	return ignoreCancel(workflow.Await(ctx, happened))
}

// ignoreCancel hides a cancellation from the caller, which sees it itself and waits for the nodes
// in progress.
func ignoreCancel(err error) error {
	if temporal.IsCanceledError(err) {
		return nil
	}
	return err
}

// beginNodes starts one workflow for each node.
func (r *rollout) beginNodes(ctx workflow.Context, ids []string, want wire.PinnedStage, work api.NodeWork) error {
	if r.isProven() {
		if err := once(ctx, &r.proven); err != nil {
			return err
		}
		if len(ids) > 0 {
			r.PlanProgress.changed = true // a pause may have begun meanwhile, or the window closed
			return nil
		}
	}
	targets := r.Cluster.Targets(nil)
	for _, id := range ids {
		n := r.PlanProgress.findNode(id)
		if what := aboutNode(work, n); r.Strategy.Approve == upgradeplan.ApproveNode && !slices.Contains(r.State.Approved, what.key) {
			// The wait also ends when another node is done: then the strategy may allow other nodes.
			running := r.PlanProgress.running()
			err := r.control.awaitApproval(ctx, what, func() bool {
				return n.State != upgradeplan.RolloutPending || r.PlanProgress.running() < running || r.control.stale
			})
			r.PlanProgress.changed = true
			return ignoreCancel(err)
		}
		if r.record != nil {
			return once(ctx, &r.record)
		}
		at := slices.IndexFunc(targets, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == id })
		if at < 0 {
			n.State, n.Note = upgradeplan.RolloutSkipped, noteDeleted
			r.PlanProgress.changed = true
			continue
		}
		does := work
		tries := n.Trial != "" && r.proven != nil // only a running node can roll back
		if r.replaces(n.Group) && !tries && (work == api.WorkTalos || work == api.WorkConfig) {
			does = api.WorkReplace
		}
		r.start(ctx, n, api.NodeUpgradeInput{
			Ref: r.Book.Ref(), Target: targets[at], Work: does, Stage: want, Seen: n.observed, ControlPlanes: r.Cluster.ControlPlanes(),
			Strategy: *r.Strategy, CloudContext: r.Book.CloudContext, Roll: cluster.LifecycleID(r.Book.Ref().Name),
			Components: upgradeplan.ComponentVersions(n.observed, string(work), want.Pinned.KubernetesVersion), Last: r.isLastControlPlane(n),
			InPlace: work == api.WorkReplace && slices.Contains(r.Cluster.Resolved.InPlace, n.Group), Lose: r.Cluster.Lose, Turn: r.TurnKind(),
		})
	}
	return nil
}

// isLastControlPlane reports whether a node is the only one of several control planes that lacks the work.
func (r *rollout) isLastControlPlane(n *rollingNode) bool {
	return n.Role == cluster.RoleControlPlane && len(r.Cluster.ControlPlanes()) > 1 && !slices.ContainsFunc(r.PlanProgress.nodes, func(o *rollingNode) bool {
		return o != n && o.Role == n.Role && o.State != upgradeplan.RolloutDone && o.State != upgradeplan.RolloutSkipped
	})
}

func (r *rollout) start(ctx workflow.Context, n *rollingNode, in api.NodeUpgradeInput) {
	r.relax(n, &in)
	nodeCtx, stop := workflow.WithCancel(ctx)
	n.State, n.Began, n.Note, n.Blocked, n.stop = upgradeplan.RolloutRunning, workflow.Now(ctx), "", false, stop
	n.Workflow = cluster.NodeWorkID(r.Book.Ref().Name, n.Name)
	workflow.GoNamed(nodeCtx, "node "+n.Name, func(ctx workflow.Context) {
		out, err := RunNode(ctx, &r.Book.Caller, r.disruptionOf(n), n.Workflow, in)
		detached, cancel := workflow.NewDisconnectedContext(ctx)
		defer cancel()
		n.Ended, n.Blocked, n.stop = workflow.Now(detached), false, nil
		switch {
		case temporal.IsCanceledError(err), out.Cancelled:
			n.State, n.Note = upgradeplan.RolloutPending, out.Note
			if n.skip {
				n.State = upgradeplan.RolloutSkipped
			}
		case err != nil:
			n.State, n.Note = upgradeplan.RolloutFailed, runbook.MessageOf(err)
		case out.Gone:
			n.State, n.Note = upgradeplan.RolloutSkipped, out.Note
		case out.Failure != nil:
			n.State, n.Note = upgradeplan.RolloutFailed, out.Failure.Kind.After(out.Failure.Message)
			n.observed.Working = out.Working
		default:
			n.State, n.Note = upgradeplan.RolloutDone, out.Note
			r.Warnings.AddDrain(n.Name, out.Note)
			r.keepBaselines(out.Passed...)
			r.upgraded(n, runbook.CurrentName(r.Book, out.By))
			*r.advanced = noteFinished(r.State, r.stage, r.PlanProgress.work, n.Machine) || *r.advanced
		}
		r.PlanProgress.changed = true
		r.control.Page(detached)
	})
}

// upgraded counts a node once, also if its machine was replaced.
func (r *rollout) upgraded(n *rollingNode, by string) {
	r.State.ChangedNodes.Note(api.NodeChangeOf(r.stage.Kind), n.Machine)
	if !slices.Contains(r.State.Upgraded, n.Machine) && !slices.Contains(r.State.Replaced, n.Name) {
		r.State.Upgraded = append(r.State.Upgraded, n.Machine)
	}
	if by != "" && !slices.Contains(r.State.Replaced, by) {
		r.State.Replaced = append(r.State.Replaced, by)
	}
}

// MaxRolloutEvents and MaxRolloutBytes limit the history of one run. A new run costs more than a long
// history: it begins only when no node is in progress, and reads the versions of every node first. With
// 22 events and about 15 KB for each node, a run has space for about 500 nodes. Temporal ends runs at
// 51,200 events or 50 MB (limit.historyCount.error and limit.historySize.error).
const (
	MaxRolloutEvents = 12_000
	MaxRolloutBytes  = 12 << 20
)

// historyFull reports whether the history is so long that the workflow should continue as new.
func (r *rollout) historyFull(ctx workflow.Context) bool {
	limit, info := r.Book.Timing().HistoryLimit, workflow.GetInfo(ctx)
	if limit > 0 && info.GetCurrentHistoryLength() > 10*limit {
		return true
	}
	if !info.GetContinueAsNewSuggested() {
		return false
	}
	return info.GetCurrentHistoryLength() > MaxRolloutEvents || info.GetCurrentHistorySize() > MaxRolloutBytes
}
