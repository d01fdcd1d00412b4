package upgrade

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodeSteps are the steps of which all kinds of work consist.
type nodeSteps struct {
	leasedNode
	cordoned bool
	// drainNote is what people should know about a drain that has ended.
	drainNote string
	// terminating says that the drain has returned while evicted pods still ran.
	terminating bool
	// keepsAPI says that the work on a control plane restarts nothing of it, so that the only one needs no consent.
	keepsAPI bool
	// booted is the node as waitBooted has last seen it.
	booted upgradeplan.UpgradeNode
	// turn has its conditions from before the work, and disturbed says that the work may have had an effect on them.
	turn      runbook.Turn
	disturbed bool
}

// observe reads what the node runs now, since it may have changed after the plan was made. The
// lease is returned while the node does not answer, so that its group can replace a deleted
// machine.
func (n *nodeSteps) observe(ctx workflow.Context) error {
	n.returnsLease = true
	defer func() { n.returnsLease = false }()
	return n.withRetries(ctx, "machine API", func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &n.Caller, n.Waiting("read the versions of "+n.name(), n.Timing().Joined), runbook.A.Talos.ObserveNodes,
			talosact.ObserveNodesInput{Ref: n.in.Ref, Nodes: []wire.UpgradeTarget{n.in.Target}, Stage: &n.in.Stage, Pods: true})
		if err != nil {
			return err
		}
		if len(out.Nodes) != 1 || out.Nodes[0].Problem != "" {
			return runbook.Fail(fault.NotYet, "%s does not answer: %s", n.name(), ProblemOf(out.Nodes))
		}
		// What worked before an earlier attempt has to work again, too.
		working := slices.Compact(slices.Sorted(slices.Values(slices.Concat(n.in.Seen.Working, out.Nodes[0].Working))))
		n.in.Seen = out.Nodes[0]
		n.in.Seen.Working = working
		return nil
	})
}

// ProblemOf returns why the first of the nodes could not be read.
func ProblemOf(nodes []upgradeplan.UpgradeNode) string {
	if len(nodes) == 0 {
		return "there is no information about it"
	}
	return nodes[0].Problem
}

// waitQuorumWithout waits until etcd has quorum without this node. A worker needs no check.
func (n *nodeSteps) waitQuorumWithout(ctx workflow.Context) error {
	return n.etcdGate(ctx, n.name(), 0)
}

// waitEtcdHealthy waits until every etcd member is a healthy voter.
func (n *nodeSteps) waitEtcdHealthy(ctx workflow.Context) error {
	if n.in.Relaxed.More {
		return nil
	}
	return n.etcdGate(ctx, "", n.stableTime())
}

func (n *nodeSteps) etcdGate(ctx workflow.Context, leaving string, stable time.Duration) error {
	if !n.controlPlane() {
		return nil
	}
	limit := n.Timing().Bootstrap + runbook.ForStable(stable)
	return n.withRetries(ctx, "etcd", func(ctx workflow.Context) error {
		_, err := runbook.Call(ctx, &n.Caller, n.Waiting("etcd gate", limit), runbook.A.Etcd.WaitEtcdGate, etcdact.EtcdGateInput{
			Ref: n.in.Ref, Nodes: n.in.ControlPlanes, Leaving: leaving, Single: n.in.Strategy.SingleControlPlane || n.keepsAPI, Stable: stable,
			RollsBack: n.in.Work == api.WorkRollback && leaving != "", Other: n.in.OtherSlot, Broken: n.in.Relaxed.Broken && leaving != "",
		})
		return err
	})
}

func (n *nodeSteps) stableTime() time.Duration { return StableTime(n.in.Strategy) }

// StableTime is how long health has to last before the next change.
func StableTime(s upgradeplan.UpgradeStrategy) time.Duration {
	return cmp.Or(max(time.Duration(s.Stable), 0), DefaultStable)
}

// DefaultStable is how long a node must be healthy before the next one is changed: long enough to
// notice a kubelet or an etcd member that crashes after its start.
const DefaultStable = 10 * time.Second

func (n *nodeSteps) moveLeadership(ctx workflow.Context) error {
	if !n.controlPlane() || len(n.in.ControlPlanes) < 2 {
		return nil
	}
	return runbook.Do(ctx, &n.Caller, n.Waiting("move etcd leadership", n.Timing().Bootstrap), runbook.A.Etcd.ForfeitLeadership,
		etcdact.EtcdGateInput{
			Ref: n.in.Ref, Nodes: n.in.ControlPlanes, Leaving: n.name(), Single: n.in.Strategy.SingleControlPlane, Broken: n.in.Relaxed.Broken,
		})
}

// handOver keeps the last control plane as it is until a changed one has led. A standby is healthy with settings on which a leader exits,
// and afterwards no node would have the former ones. With a new Talos, etcd's data would be too new for a rollback, too.
func (n *nodeSteps) handOver(ctx workflow.Context) error {
	if !n.in.Last || n.in.Relaxed.Broken {
		return nil
	}
	return n.step(ctx, "a changed control plane leads", func(ctx workflow.Context) error {
		return n.withRetries(ctx, "leader election", func(ctx workflow.Context) error {
			return n.disruption().HandOverLeases(ctx, kubeact.HandOverInput{Ref: n.in.Ref, Nodes: n.in.ControlPlanes, Leaving: n.name()})
		})
	})
}

func (n *nodeSteps) cordon(ctx workflow.Context, cordon bool) error {
	err := runbook.DoDisruptive(ctx, n.disruption(), n.Short("hold "+n.name()),
		runbook.A.Kube.HoldNode, kubeact.HoldNodeInput{NodeWorkInput: n.work(), Cordon: cordon})
	n.cordoned = n.cordoned || err == nil || ctx.Err() != nil
	return err
}

// drain cordons the node and evicts its pods. When a PodDisruptionBudget blocks the drain until its
// timeout, the node stays cordoned and waits for an operator; it is never rebooted before the drain
// has ended.
func (n *nodeSteps) drain(ctx workflow.Context) error { return n.evict(ctx, n.drainOptions(), false) }

// drainEarly is drain, which returns when no pod can hold it up any more. finishDrain has to follow.
func (n *nodeSteps) drainEarly(ctx workflow.Context) error {
	return n.evict(ctx, n.drainOptions(), true)
}

// finishDrain waits for what drainEarly has left.
func (n *nodeSteps) finishDrain(ctx workflow.Context) error {
	if !n.terminating {
		return nil
	}
	return n.step(ctx, "wait for the evicted pods", func(ctx workflow.Context) error { return n.awaitDrain(ctx, n.drainOptions(), false) })
}

func (n *nodeSteps) evict(ctx workflow.Context, opts cluster.DrainOptions, early bool) error {
	if n.in.Relaxed.Undrained {
		n.drainNote = "it was not drained: it was broken, and Kubernetes reported no ready node"
		return nil
	}
	if err := n.cordon(ctx, true); err != nil {
		return err
	}
	return n.awaitDrain(ctx, opts, early)
}

func (n *nodeSteps) awaitDrain(ctx workflow.Context, opts cluster.DrainOptions, early bool) error {
	n.inDrain = true
	defer func() { n.inDrain = false }()
	return n.withRetries(ctx, "drain", func(ctx workflow.Context) error {
		out, err := runbook.CallDisruptive(ctx, n.disruption(), n.Waiting("drain "+n.name(), DrainLimit(n.in.Strategy, n.Timing())),
			runbook.A.Kube.DrainForWork,
			kubeact.DrainForWorkInput{NodeWorkInput: n.work(), Options: opts, Early: early})
		n.drainNote, n.terminating = out.Note, out.Terminating
		return err
	})
}

// DrainLimit is how long a drain may take before the upgrade waits for an operator.
func DrainLimit(s upgradeplan.UpgradeStrategy, t wire.Timing) time.Duration {
	return cmp.Or(max(time.Duration(s.DrainTimeout), 0), t.Drain)
}

// evictForTaints evicts the pods that the node's next config would end: those that do not tolerate a new taint with the
// effect NoExecute. The node stays cordoned until it has the taint.
func (n *nodeSteps) evictForTaints(ctx workflow.Context) error {
	if len(n.in.Seen.EvictFor) == 0 {
		return nil
	}
	opts := n.drainOptions()
	opts.Taints = n.in.Seen.EvictFor
	return n.step(ctx, "evict pods that do not tolerate its new taints", func(ctx workflow.Context) error { return n.evict(ctx, opts, false) })
}

func (n *nodeSteps) drainOptions() cluster.DrainOptions {
	return n.in.Strategy.DrainOf(n.in.Target.Group).Options()
}

func (n *nodeSteps) reboot(ctx workflow.Context) error {
	n.disturbed = true
	return runbook.DoDisruptive(ctx, n.disruption(), n.Waiting("reboot "+n.name(), n.Timing().Joined), runbook.A.Talos.RebootNode,
		talosact.RebootInput{NodeWorkInput: n.work(), BootID: n.in.Seen.BootID, Mode: live.RebootDefault})
}

func (n *nodeSteps) bootOtherSlot(ctx workflow.Context) error {
	n.disturbed = true
	return runbook.DoDisruptive(ctx, n.disruption(), n.Waiting("roll back "+n.name(), n.Timing().Joined), runbook.A.Talos.RollbackNode,
		talosact.RebootInput{NodeWorkInput: n.work(), BootID: n.in.Seen.BootID})
}

// waitBooted waits until the node has rebooted and runs the wanted versions. The health gates check
// that it continues to run.
func (n *nodeSteps) waitBooted(ctx workflow.Context, already bool, want plan.Versions) error {
	in := talosact.WaitBootedInput{NodeWorkInput: n.work(), BootID: n.in.Seen.BootID, Want: want}
	in.Unready = n.in.Work == api.WorkRollback && n.in.Relaxed.More
	if already {
		in.BootID = ""
	}
	return n.await(ctx, "wait until it is ready", func(ctx workflow.Context) (err error) {
		n.booted, err = runbook.Call(ctx, &n.Caller, n.Waiting("wait for "+n.name(), n.Timing().Joined), runbook.A.Talos.WaitBooted, in)
		return err
	})
}

// applyStep gives the node its config; if it is undrained, only one that needs no reboot.
func (n *nodeSteps) applyStep(ctx workflow.Context, undrained bool) (out talosact.ApplyConfigResult, err error) {
	name := "stage the config"
	if undrained {
		name = "apply the config"
	}
	err = n.step(ctx, name, func(ctx workflow.Context) (err error) {
		out, err = runbook.CallDisruptive(ctx, n.disruption(), n.Waiting(name+" of "+n.name(), n.Timing().Bootstrap), runbook.A.Talos.ApplyMachineConfig,
			talosact.ApplyConfigInput{NodeWorkInput: n.work(), Stage: &n.in.Stage, Components: n.in.Components, Undrained: undrained})
		n.disturbed = n.disturbed || !out.NeedsReboot
		return err
	})
	return out, err
}

// healthGates waits for the gates of the strategy and, unless the node was replaced, until all that it has
// served before works again. Then none of its conditions may be worse than before, unless it needs others that are still broken.
func (n *nodeSteps) healthGates(ctx workflow.Context) error {
	in := kubeact.GatesInput{Ref: n.in.Ref, Gates: n.in.Strategy.Gates, Stable: n.stableTime()}
	if n.in.Work != api.WorkReplace {
		in.Node, in.Target, in.Working = n.name(), n.in.Target, n.in.Seen.Working
	}
	err := n.withRetries(ctx, "health gates", func(ctx workflow.Context) error {
		return runbook.Do(ctx, &n.Caller, n.Waiting("health gates", n.Timing().Joined+runbook.ForStable(in.Stable)), runbook.A.Kube.WaitGates, in)
	})
	if err != nil || n.in.Relaxed.More {
		return err
	}
	return n.withRetries(ctx, "worse than before", n.turn.Await)
}
