package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

const rolled = "roll"

// upgrade records upgrades with all kinds of requests and events: a plan, a refusal, approvals, a pause, a node that fails
// and is tried again, a skipped node, a cancellation, all kinds of work, and a surge.
func (r *recorder) upgrade(ctx context.Context) error {
	c, err := r.spec(rolled)
	if err != nil {
		return err
	}
	two := 2
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 5, &two
	change := wire.UpgradeChange{TalosVersion: "v1.14.1", KubernetesVersion: "v1.36.3"}
	single := upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: cluster.Duration(time.Millisecond)}
	approve, surge := single, single
	approve.Approve = upgradeplan.ApproveNode
	surge.Groups = []upgradeplan.GroupStrategy{{Group: ng.Name, Surge: 1}}
	var worker string
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.rolling("upgrade-plan", api.UpgradeInput{UpgradeChange: change, Strategy: single, PlanOnly: true}, ended),
		r.rolling("upgrade-refused", api.UpgradeInput{UpgradeChange: wire.UpgradeChange{TalosVersion: "v1.11.1"}}, refused),

		// Cancelled while the first worker waits for an approval.
		r.rolling("upgrade-cancelled", api.UpgradeInput{UpgradeChange: change, Strategy: approve}, nil,
			r.rollIs(func(s api.UpgradeStatus) bool { return s.PendingApproval != "" }),
			r.tell(api.SignalPause), r.tell(api.SignalResume), r.tell(api.SignalApprove),
			r.rollIs(func(s api.UpgradeStatus) bool { return strings.Contains(s.PendingApproval, "-"+ng.Name+"-") }),
			func(ctx context.Context) error {
				return r.temporal.CancelWorkflow(ctx, cluster.LifecycleID(rolled), "")
			}, r.over(cancelled)),

		// The other nodes, with a worker whose installer fails until `ichor resume`.
		func(ctx context.Context) error { return r.breakInstaller(ctx, "-"+ng.Name+"-", 7) },
		r.rolling("upgrade-done", api.UpgradeInput{UpgradeChange: change, Strategy: single}, nil,
			r.rollIs(func(s api.UpgradeStatus) bool { return s.Blocked != "" }),
			func(ctx context.Context) error { return r.keepFailed(ctx, "upgrade-node-failed") },
			func(ctx context.Context) error { return r.breakInstaller(ctx, "-"+ng.Name+"-", 0) },
			r.tell(api.SignalResume), r.over(ended)),
		func(ctx context.Context) error { return r.nodeRuns(ctx) },

		r.rolling("upgrade-surge",
			api.UpgradeInput{UpgradeChange: wire.UpgradeChange{Extensions: []string{"siderolabs/qemu-guest-agent"}}, Strategy: surge}, nil,
			r.rollIs(func(s api.UpgradeStatus) bool {
				for _, n := range s.Nodes {
					if n.State == upgradeplan.RolloutRunning && n.Group == ng.Name {
						worker = n.Workflow
					}
				}
				return worker != ""
			}),
			func(ctx context.Context) error { return r.keepRun(ctx, "upgrade-node-replace", worker) },
			r.over(ended)),
		r.deleting(rolled),
		r.saving("group-upgraded", cluster.GroupID(rolled, ng.Name)),
	)
}

func ended(err error) bool     { return err == nil }
func refused(err error) bool   { return err != nil && !temporal.IsCanceledError(err) }
func cancelled(err error) bool { return temporal.IsCanceledError(err) }

// rolling starts an upgrade, keeps its run, does the steps and, if as is given,
// waits for its end.
func (r *recorder) rolling(file string, in api.UpgradeInput, as func(error) bool, steps ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		in.Cluster = rolled
		_, err := r.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
			ID: cluster.LifecycleID(rolled), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
		}, api.TypeRollingUpgrade, in)
		if err == nil {
			err = r.keepRun(ctx, file, cluster.LifecycleID(rolled))
		}
		if err == nil && as != nil {
			steps = append(steps, r.over(as))
		}
		if err == nil {
			err = all(ctx, steps...)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		return nil
	}
}

// over waits for the end of the upgrade that runs.
func (r *runner) over(as func(error) bool) func(context.Context) error {
	return func(ctx context.Context) error {
		err := r.temporal.GetWorkflow(ctx, cluster.LifecycleID(rolled), "").Get(ctx, nil)
		if !as(err) {
			return fmt.Errorf("unexpected end: %w", errors.Join(err, errors.New("not the expected one")))
		}
		return nil
	}
}

func (r *runner) tell(op string) func(context.Context) error {
	return func(ctx context.Context) error {
		return r.request(ctx, op, api.UpgradeRequest{Reason: "recording"})
	}
}

func (r *runner) request(ctx context.Context, op string, req api.UpgradeRequest) error {
	h, err := r.temporal.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: cluster.LifecycleID(rolled), UpdateName: op, Args: []any{req}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(ctx, nil)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

func (r *runner) rollIs(ok func(api.UpgradeStatus) bool) func(context.Context) error {
	return func(ctx context.Context) error { return r.upgradeIs(ctx, cluster.LifecycleID(rolled), ok) }
}

// upgradeIs queries the status of an upgrade until ok returns true.
func (r *runner) upgradeIs(ctx context.Context, id string, ok func(api.UpgradeStatus) bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	var s api.UpgradeStatus
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		v, err := r.temporal.QueryWorkflow(ctx, id, "", api.QueryUpgrade)
		s = api.UpgradeStatus{}
		if err == nil && v.Get(&s) == nil && ok(s) {
			return nil
		}
	}
	return fmt.Errorf("the upgrade did not reach the state to record; it is %+v: %w", s, ctx.Err())
}

// breakInstaller has the installer of matching machines end with a code; 0 removes the fault.
func (r *runner) breakInstaller(ctx context.Context, name string, code int) error {
	return r.faults(ctx, name, map[string]any{"installExitCode": code})
}

// faults replaces the faults of matching machines.
func (r *runner) faults(ctx context.Context, name string, faults map[string]any) error {
	a, err := r.Account(ctx)
	if err != nil {
		return err
	}
	for _, s := range a.Machines() {
		if strings.Contains(s.Name, name) {
			if err := r.Break(ctx, s, faults); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepFailed keeps the run of the node that the upgrade has failed on.
func (r *recorder) keepFailed(ctx context.Context, file string) error {
	var s api.UpgradeStatus
	v, err := r.temporal.QueryWorkflow(ctx, cluster.LifecycleID(rolled), "", api.QueryUpgrade)
	if err == nil {
		err = v.Get(&s)
	}
	if err != nil {
		return err
	}
	for _, n := range s.Nodes {
		if n.State == upgradeplan.RolloutFailed {
			return r.keepRun(ctx, file, n.Workflow)
		}
	}
	return fmt.Errorf("no node failed: %+v", s.Nodes)
}

// nodeRuns keeps the last run of each node: kubelets, that is.
func (r *recorder) nodeRuns(ctx context.Context) error {
	a, err := r.Account(ctx)
	if err != nil {
		return err
	}
	for _, s := range a.Machines() {
		if strings.Contains(s.Name, "-cp-") {
			return r.allRuns(ctx, cluster.NodeWorkID(rolled, s.Name))
		}
	}
	return errors.New("there is no control plane")
}

// allRuns keeps every run of a workflow id.
func (r *recorder) allRuns(ctx context.Context, id string) error {
	list, err := r.temporal.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: "WorkflowId = '" + id + "'"})
	if err != nil {
		return err
	}
	for i, e := range list.GetExecutions() {
		r.keeps = append(r.keeps, kept{fmt.Sprintf("upgrade-node-%d", len(list.GetExecutions())-i), id, e.GetExecution().GetRunId()})
	}
	if len(list.GetExecutions()) < 4 {
		return fmt.Errorf("%s had %d runs only", id, len(list.GetExecutions()))
	}
	return nil
}
