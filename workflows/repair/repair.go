package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps that all repairs have, as the page of the run shows them.
const (
	stepOpen     = "read the record"
	stepFindNode = "find the node"
)

// repair is shared by the workflows that work on single nodes of an existing cluster. It has the
// record, the members, and retries that wait for an operator.
type repair struct {
	*runbook.Runbook
	record cluster.Record
	// working is the workflow id of the work on a node, empty while there is none.
	working string
	// replaced are ids of old control planes whose machines are kept.
	replaced []string
	// down is runbook.ControlPlanes.Down, and voters are the names of those that etcd had in the end.
	down, voters []string
}

// begin checks the input, takes the cluster's lock and starts the progress.
func (r *repair) begin(ctx workflow.Context, kind, name, node, problem string, steps []runbook.Phase) error {
	switch {
	case problem != "":
		return runbook.Fail(fault.Invalid, "the input of %s is not valid: %s", kind, problem)
	case name == "":
		return runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	case node == "" && kind != api.TypeRestoreCluster:
		return runbook.Fail(fault.Invalid, "node: is required, the name or the machine id of a node")
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(name), kind); err != nil {
		return err
	}
	r.Runbook = &runbook.Runbook{}
	return r.Begin(ctx, kind, cluster.Ref{Name: name}, cluster.PhaseRepairing, steps)
}

// openRecord reads the record of a ready cluster, or of one that mendsUnfinished accepts, and opens its cloud account.
func (r *repair) openRecord(ctx workflow.Context) error {
	name := r.Ref().Name
	rec, err := runbook.Call(ctx, &r.Caller, r.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: name})
	switch {
	case runbook.KindOf(err) == fault.NotFound:
		return runbook.Fail(fault.NotFound, "there is no cluster %q", name)
	case err != nil:
		return err
	case r.mendsUnfinished(rec) && runbook.Since(ctx, runbook.Release3):
	case rec.Phase != cluster.PhaseReady:
		return runbook.Fail(fault.Conflict, "cluster %q is %s; it must be ready", name, rec.Phase)
	}
	r.record, r.Spec, r.Progress.Cluster, r.Progress.Endpoint = rec, rec.Spec, rec.Ref, rec.Endpoint
	if err := r.OpenAccount(ctx, rec.Spec.Cloud); err != nil {
		return err
	}
	r.BlocksOnRefusal = true
	r.Phase(ctx, cluster.PhaseRepairing)
	return nil
}

// mendsUnfinished reports whether this repair is for an unfinished recovery or creation. Neither replaces a control plane that has had etcd.
func (r *repair) mendsUnfinished(rec cluster.Record) bool {
	return rec.RecoversControlPlanes() || r.Progress.Kind != api.TypeRollbackNode && rec.TakesCorrection() && len(rec.ControlPlanes) > 0
}

// groupOfName returns the group for which a node was made, if the cluster still has that group.
func (r *repair) groupOfName(node string) string {
	if group := r.record.GroupOfNode(node); slices.Contains(r.record.GroupWorkflows, cluster.GroupID(r.Ref().Name, group)) {
		return group
	}
	return ""
}

// controlPlanes are those that are not replaced.
func (r *repair) controlPlanes() runbook.ControlPlanes {
	return runbook.ControlPlanes{Runbook: r.Runbook, Without: r.replaced, Down: r.down}
}

// handleNode receives the reports of the workflow that works on the node, and forwards resume to it
// while it is blocked.
func (r *repair) handleNode(ctx workflow.Context) {
	runbook.OnSignal(ctx, api.SignalNode, func(ctx workflow.Context, report api.NodeReport) {
		r.Blocked = ""
		if report.Blocked {
			r.Blocked = runbook.RetryOrCancel(report.Note)
		}
		r.Details(ctx)
	})
	workflow.GoNamed(ctx, "resumed", func(ctx workflow.Context) {
		for seen := r.Resumed; ; seen = r.Resumed {
			if workflow.Await(ctx, func() bool { return r.Resumed > seen }) != nil {
				return
			}
			if r.working != "" && r.Blocked != "" {
				// An error means that the workflow has ended in the meantime.
				_ = workflow.SignalExternalWorkflow(ctx, r.working, "", api.SignalResume, nil).Get(ctx, nil)
			}
		}
	})
}

// recordedStage is the recorded state, from which the config of a node is rendered.
func (r *repair) recordedStage() wire.PinnedStage {
	return wire.PinnedStage{Spec: r.record.Spec, SpecDigest: r.record.SpecDigest, Pinned: r.record.Pinned}
}

// waitMachineAPI waits until Talos answers on a node.
func (r *repair) waitMachineAPI(ctx workflow.Context, t wire.UpgradeTarget) error {
	return r.RetryWhenResumed(ctx, "machine API of "+t.Node.Name, func(ctx workflow.Context) error { return r.WaitMachineAPI(ctx, t) })
}

// awaitBoot waits until Talos answers on a new control plane, or on its replacement, and returns that one. publish is called
// after a replacement.
func (r *repair) awaitBoot(ctx workflow.Context, m api.MemberStatus, hasEtcd bool, publish func(workflow.Context) error) (api.MemberStatus, error) {
	wait := func(ctx workflow.Context, m api.MemberStatus) error {
		return r.waitMachineAPI(ctx, runbook.TargetOf(m))
	}
	return r.controlPlanes().AwaitBoot(ctx, m, wait, func(ctx workflow.Context, m api.MemberStatus) (api.MemberStatus, error) {
		r.Blocked = "" // if the wait was blocked, it has ended
		m, err := r.controlPlanes().ReplaceSilent(ctx, m, hasEtcd)
		if err != nil {
			return m, err
		}
		return m, publish(ctx)
	})
}

// neverRan refuses a request for a machine that the cloud did not start. It must not reach the one in its place.
func neverRan(name string, instead api.MemberStatus) error {
	return runbook.Fail(fault.NotFound, "the cloud did not start %s, and %s has taken its place; nothing was changed", name, instead.Name)
}

// recoveryText says how an unfinished recovery ends. It follows a sentence.
func (r *repair) recoveryText() string {
	if !r.record.Recovers() {
		return ""
	}
	return ". To finish the recovery, run: " + string(remedy.Recover(r.Ref().Name))
}

// finish ends a repair and gives the cluster its recorded phase again.
func (r *repair) finish(ctx workflow.Context, err error) error {
	r.Progress.Failure = runbook.FailureOf(err)
	if r.record.Recovers() || r.record.TakesCorrection() {
		r.Phase(ctx, cluster.PhaseFailed)
	} else if r.Ref().UID != "" {
		r.Phase(ctx, cluster.PhaseReady)
	}
	r.Details(ctx)
	return err
}
