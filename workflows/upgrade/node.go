package upgrade

import (
	"fmt"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// UpgradeNode does one kind of work on one node. It holds a lease, so that the node's group neither
// deletes, replaces nor drains the node. It ends with a report, and leaves no node cordoned or
// leased. A cancellation before the installation or the reboot leaves the node unchanged; after that
// the node is finished first.
func UpgradeNode(ctx workflow.Context, in api.NodeUpgradeInput) (api.NodeUpgradeResult, error) {
	if err := runbook.CheckID(ctx, cluster.NodeWorkID(in.Ref.Name, in.Target.Node.Name), api.TypeUpgradeNode); err != nil {
		return api.NodeUpgradeResult{}, err
	}
	if err := runbook.RefuseByHand(ctx, "To upgrade nodes, run: %s", remedy.ApplyEdited(remedy.File)); err != nil {
		return api.NodeUpgradeResult{}, err
	}
	n := &nodeUpgrade{nodeSteps: nodeSteps{leasedNode: leasedNode{in: in, note: "nothing was changed", stopped: ctx.Err}}}
	n.CloudContext, n.BlocksOnRefusal = in.CloudContext, true
	n.Show, n.Cancelled = n.reportBlocked, func() bool { return ctx.Err() != nil }
	n.HandleResume(ctx)
	runbook.TellParent(ctx)
	_ = workflow.UpsertTypedSearchAttributes(ctx, api.AttrCluster.ValueSet(in.Ref.Name), api.AttrKind.ValueSet("node"))
	err := n.unlessLeft(ctx, n.leaseAndRun)
	// The work that broke the node had no API to release it.
	n.cordoned = n.cordoned || err == nil && in.Relaxed.Undrained
	n.release(ctx)
	return n.result(err)
}

func (n *nodeUpgrade) leaseAndRun(ctx workflow.Context) error {
	var err error
	if n.in.Work != api.WorkReplace { // the group replaces machines itself
		err = n.lease(ctx, false)
		if err == nil {
			err = n.step(ctx, "read the node's versions", n.observe)
		}
	}
	if err == nil {
		n.turn, err = n.BeginTurn(ctx, n.in.Ref, n.in.Target, n.in.Turn)
	}
	if err == nil {
		err = n.runbook(ctx)
	}
	return err
}

// runbook selects the steps for the kind of work.
func (n *nodeUpgrade) runbook(ctx workflow.Context) error {
	switch n.in.Work {
	case api.WorkTalos:
		return n.talos(ctx)
	case api.WorkAPIServer, api.WorkControllerManager, api.WorkScheduler, api.WorkKubelet:
		return n.component(ctx)
	case api.WorkConfig:
		return n.config(ctx)
	case api.WorkReplace:
		return n.replace(ctx)
	case api.WorkRollback:
		return n.rollback(ctx)
	}
	return runbook.Fail(fault.Internal, "work of kind %s is not known", n.in.Work)
}

// component changes the version of one Kubernetes component through the machine config.
func (n *nodeUpgrade) component(ctx workflow.Context) error {
	version := n.in.Stage.Pinned.KubernetesVersion
	if n.in.Work != api.WorkKubelet {
		// The work does not restart etcd, but must not begin while a control plane has problems.
		if err := n.step(ctx, "all etcd members are healthy", n.waitEtcdHealthy); err != nil {
			return err
		}
	}
	if err := n.handOver(ctx); err != nil {
		return err
	}
	if err := n.step(ctx, "annotate the node", n.annotate); err != nil {
		return err
	}
	if err := n.evictForTaints(ctx); err != nil {
		return err
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	n.note = "its config was applied"
	out, err := n.applyStep(detached, true)
	if err != nil {
		return err
	}
	if out.NeedsReboot { // for an earlier change that the node has missed
		if err := n.activate(ctx, out, plan.Versions{}); err != nil {
			return err
		}
	}
	return n.steps(detached, []nodeStep{
		{fmt.Sprintf("%s %s", n.in.Work, version), func(ctx workflow.Context) error {
			return n.await(ctx, string(n.in.Work), func(ctx workflow.Context) error {
				return runbook.Do(ctx, &n.Caller, n.Waiting(fmt.Sprintf("%s %s on %s", n.in.Work, version, n.name()), n.Timing().Joined),
					runbook.A.Kube.WaitComponent,
					kubeact.WaitComponentInput{NodeWorkInput: n.work(), Component: string(n.in.Work), Version: version})
			})
		}},
		{"health gates", n.healthGates},
	})
}

// annotate keeps the autoscaler from the node, unless the work is to bring the Kubernetes API back.
func (n *nodeUpgrade) annotate(ctx workflow.Context) error {
	if n.in.Relaxed.Undrained {
		return nil
	}
	return n.cordon(ctx, false)
}

// config applies a machine config, and reboots the node if the change needs that.
func (n *nodeUpgrade) config(ctx workflow.Context) error {
	seen := n.in.Seen // it has the config if an earlier attempt has failed after sending it
	n.keepsAPI = len(n.in.ControlPlanes) == 1 && n.controlPlane() && !n.in.Strategy.SingleControlPlane &&
		(seen.KeepsAPI || seen.ConfigSHA256 == seen.WantSHA256)
	if err := n.step(ctx, "etcd has quorum without it", n.waitQuorumWithout); err != nil {
		return err
	}
	if err := n.handOver(ctx); err != nil {
		return err
	}
	if err := n.evictForTaints(ctx); err != nil {
		return err
	}
	out, err := n.applyStep(ctx, true)
	if err != nil {
		return err
	}
	if n.keepsAPI && (out.NeedsReboot || out.Staged) { // Talos demands a reboot after all
		n.keepsAPI = false
		if err := n.step(ctx, "it may be rebooted", n.waitQuorumWithout); err != nil {
			return err
		}
	}
	want := activities.VersionsOf(n.in.Stage.Pinned.ForNode(n.in.Target.Group, n.name()))
	if plan.Newer(want.Talos, seen.Talos) { // a corrective change fixes it before its upgrade
		want = plan.Versions{Talos: seen.Talos}
	}
	if err := n.activate(ctx, out, want); err != nil {
		return err
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	return n.step(detached, "health gates", n.healthGates)
}

// activate waits until the node works with the config of out. If that needs a reboot, the node is drained first and the config
// staged afterwards, so that a cancelled drain leaves none behind.
func (n *nodeUpgrade) activate(ctx workflow.Context, out talosact.ApplyConfigResult, want plan.Versions) (err error) {
	n.note = "its config was applied"
	if out.Staged || out.NeedsReboot {
		n.note = "it keeps its previous config"
		if out.Staged {
			n.note = "its config takes effect with its next reboot"
		}
		if err := n.steps(ctx,
			[]nodeStep{{"drain", n.drain}, {"move etcd leadership", n.moveLeadership}, {"etcd still has quorum without it", n.waitQuorumWithout}}); err != nil {
			return err
		}
	}
	// From here on a cancellation does not stop the work on the node.
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if out.NeedsReboot {
		if out, err = n.applyStep(detached, false); err != nil {
			return err
		}
		n.note = "its config was applied"
	}
	if out.Staged {
		n.note = "the reboot was sent"
		n.in.Seen.BootID = out.BootID
		if err := n.step(detached, "reboot", n.reboot); err != nil {
			return err
		}
	}
	return n.steps(detached, []nodeStep{
		{"wait for the node", func(ctx workflow.Context) error { return n.waitBooted(ctx, !out.Staged, want) }},
		{"all etcd members are healthy again", n.waitEtcdHealthy},
	})
}

// replace lets the group add a new machine and delete the old one once the new one is ready.
func (n *nodeUpgrade) replace(ctx workflow.Context) error {
	in := temporalact.ReplaceInput{
		Ref: n.in.Ref, Group: n.in.Target.Group, Machine: n.in.Target.Node.MachineID, RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID,
		Drain: n.in.Strategy.DrainOverride(n.in.Stage.Spec, n.in.Target.Group), ResetsDrain: true, Lose: n.in.Lose,
	}
	n.turn.Replaces(ctx)
	if err := n.step(ctx, "request a new machine", func(ctx workflow.Context) error {
		if n.in.InPlace {
			source, err := runbook.PrepareReplacement(ctx, &n.Caller, n.in.Ref, n.in.Target.Group, n.in.Target.Node)
			if in.InPlace = source.InPlace; err != nil {
				return err
			}
		}
		out, err := runbook.CallDisruptive(ctx, n.disruption(), n.Short("replace "+n.name()), runbook.A.Groups.ReplaceMember, in)
		if in.InPlace = out.InPlace; in.InPlace {
			in.By = out.By // the next node must not follow one that has not come back
		}
		if n.replacement = out.By; runbook.KindOf(err) == fault.NotFound { // also if the group's workflow does not run
			n.notMember = len(n.Departed(ctx, n.in.Ref, []wire.UpgradeTarget{n.in.Target}).Gone) > 0
		}
		return err
	}); err != nil {
		return err
	}
	n.note = "a new machine was requested; the group continues the replacement"
	n.turn.Baseline.Successor, n.disturbed = n.replacement, true
	in.Pausable = true
	limit := n.Timing().Joined + DrainLimit(n.in.Strategy, n.Timing())
	if in.InPlace {
		limit += n.Timing().Delete
	}
	return n.steps(ctx, []nodeStep{
		{"wait until the old machine is replaced", func(ctx workflow.Context) error {
			n.inDrain = true // a new machine that does not join fails before the limit
			defer func() { n.inDrain = false }()
			return n.withRetries(ctx, "replacement", func(ctx workflow.Context) error {
				return runbook.Do(ctx, &n.Caller, n.Waiting("replacement of "+n.name(), limit), runbook.A.Groups.WaitReplaced, in)
			})
		}},
		{"health gates", n.healthGates},
	})
}

// nodeUpgrade is a running UpgradeNode: it knows the steps of each kind of work.
type nodeUpgrade struct {
	nodeSteps
	// replacement is the name of the new machine.
	replacement string
}

// leasedNode is the node with its lease, and what was done on it.
type leasedNode struct {
	runbook.Caller
	in api.NodeUpgradeInput
	// note describes how far the work on the node is.
	note string
	// notMember says that the group has no such member any more.
	notMember bool
	// returnsLease says that the lease is returned while the node is blocked.
	returnsLease bool
	leased       bool
	// inDrain says that the node is being drained.
	inDrain bool
	// stopped returns the error of a cancelled run. Steps after the reboot ignore the cancellation,
	// but do not wait for an operator.
	stopped func() error
	stepLog []api.StepStatus
	// departure ends the work when the node has left. stopStep cancels the current step, even one that a cancelled run finishes.
	departure runbook.Departure
	stopStep  workflow.CancelFunc
}

type nodeStep struct {
	name string
	do   func(workflow.Context) error
}

func (n *leasedNode) steps(ctx workflow.Context, all []nodeStep) error {
	for _, s := range all {
		if err := n.step(ctx, s.name, s.do); err != nil {
			return err
		}
	}
	return nil
}

// step runs one step, unless the work was cancelled before it.
func (n *leasedNode) step(ctx workflow.Context, name string, f func(workflow.Context) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if n.departure.Left() {
		return errLeft(n.name())
	}
	ctx, n.stopStep = workflow.WithCancel(ctx)
	n.stepLog = append(n.stepLog, api.StepStatus{Name: name, State: api.StepDoing, Started: workflow.Now(ctx)})
	n.page(ctx)
	err := f(ctx)
	s := &n.stepLog[len(n.stepLog)-1]
	s.State, s.Ended = api.StepDone, workflow.Now(ctx)
	if err != nil {
		s.State, s.Detail = api.StepFailed, runbook.MessageOf(err)
	}
	n.page(ctx)
	return runbook.Failed(name, err)
}

func (n *leasedNode) name() string { return n.in.Target.Node.Name }

func (n *leasedNode) work() activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: n.in.Ref, Target: n.in.Target, Holder: cluster.NodeWorkID(n.in.Ref.Name, n.name())}
}

func (n *leasedNode) controlPlane() bool { return n.in.Target.Role == cluster.RoleControlPlane }

func (n *nodeUpgrade) result(err error) (api.NodeUpgradeResult, error) {
	switch {
	case err == nil:
		out := api.NodeUpgradeResult{Done: true, By: n.replacement, Note: n.drainNote}
		if n.turn.Passed && n.turn.Baseline.Replaced.IsZero() {
			out.Passed = []cluster.NodeBaseline{n.turn.Baseline}
		}
		return out, nil
	case n.notMember, n.departure.Left():
		return api.NodeUpgradeResult{Gone: true, Note: "it is no longer a member of its group"}, nil
	case temporal.IsCanceledError(err):
		return api.NodeUpgradeResult{Cancelled: true, Note: n.note}, nil
	}
	return api.NodeUpgradeResult{Failure: runbook.FailureOf(err), Note: n.note, Working: n.in.Seen.Working}, nil
}

func runsSchematic(n upgradeplan.UpgradeNode) string {
	if n.Variant != "" {
		return n.Variant
	}
	return n.Schematic
}

// SystemOf describes the system of a node for people.
func SystemOf(n upgradeplan.UpgradeNode) string {
	if n.Schematic == "" {
		return "Talos " + n.Talos
	}
	return fmt.Sprintf("Talos %s with schematic %.12s", n.Talos, runsSchematic(n))
}
