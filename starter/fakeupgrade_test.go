package starter

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// queryInput is the query for the input of a fake upgrade.
const queryInput = "input"

var (
	oldVersions = plan.Versions{Talos: "v1.13.5", Schematic: "aaaaaaaaaaaaaaaaaaaa", Kubernetes: "v1.36.3"}
	newVersions = plan.Versions{Talos: "v1.14.1", Schematic: "bbbbbbbbbbbbbbbbbbbb", Kubernetes: "v1.37.0"}
)

func fakeNodes(clusterName string) []upgradeplan.UpgradeNode {
	var out []upgradeplan.UpgradeNode
	for i, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker, cluster.RoleWorker} {
		group, id := "a", fmt.Sprintf("aaaa%d", i)
		n := upgradeplan.UpgradeNode{
			Machine: id, Role: role, Talos: oldVersions.Talos, Schematic: oldVersions.Schematic, Kubelet: oldVersions.Kubernetes,
			ConfigSHA256: "1234567890abcdef", WantSHA256: "1234567890abcdef",
		}
		if role == cluster.RoleControlPlane {
			group = cluster.ControlPlaneGroup
			n.APIServer, n.ControllerManager, n.Scheduler = n.Kubelet, n.Kubelet, n.Kubelet
		}
		n.Group, n.Name = group, cluster.MachineName(clusterName, group, id)
		out = append(out, n)
	}
	return out
}

func fakePlan(clusterName string) upgradeplan.UpgradePlan {
	items := func() []upgradeplan.RolloutNode {
		var out []upgradeplan.RolloutNode
		for _, n := range fakeNodes(clusterName) {
			out = append(out, upgradeplan.RolloutNode{Machine: n.Machine, Name: n.Name, Group: n.Group, Role: n.Role, State: upgradeplan.RolloutPending})
		}
		return out
	}
	between := oldVersions
	between.Talos, between.Schematic = newVersions.Talos, newVersions.Schematic
	return upgradeplan.UpgradePlan{Stages: []upgradeplan.StagePlan{
		{Stage: upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: oldVersions, To: between, Reason: "Talos first"}, Nodes: items(), Batches: 3},
		{Stage: upgradeplan.Stage{Kind: upgradeplan.StageKubernetes, From: between, To: newVersions}, Nodes: items(), Batches: 3},
	}}
}

// fakeUpgrade is a workflow with the messages of an upgrade and without nodes. The signal become sets its status.
// The signal go ends it: "" with success, "new" in a new run, anything else with a failure of that kind.
type fakeUpgrade struct {
	api.UpgradeStatus
	in api.UpgradeInput
}

func (u *fakeUpgrade) refused(op string, req api.UpgradeRequest) error {
	refuse := func(kind fault.Kind, format string, args ...any) error {
		return temporal.NewApplicationError(fmt.Sprintf(format, args...), string(kind))
	}
	switch {
	case op == api.SignalPause && u.Paused:
		return refuse(fault.Conflict, "the upgrade is paused already")
	case op == api.SignalResume && !u.Paused && u.Blocked == "":
		return refuse(fault.Conflict, "it is neither paused nor blocked")
	case op == api.SignalApprove && u.PendingApproval == "":
		return refuse(fault.Conflict, "nothing waits for an approval")
	case op == api.SignalApprove && req.By != "" && (req.PendingApproval == nil || *req.PendingApproval != u.PendingApproval): // as ichor sends it
		return refuse(fault.Conflict, "the approval does not name the step that waits")
	case op == api.SignalSkipNode && !slices.ContainsFunc(u.Nodes, func(n api.NodeRoll) bool { return n.Name == req.Node }):
		return refuse(fault.Invalid, "node: there is no node %q", req.Node)
	}
	return nil
}

func (u *fakeUpgrade) apply(op string, req api.UpgradeRequest) api.UpgradeAnswer {
	u.State.Notes = append(u.State.Notes, fmt.Sprintf("%s by %s: %s", op, req.RequestID, req.Reason))
	switch op {
	case api.SignalPause:
		u.Paused = true
	case api.SignalResume:
		u.Paused, u.Blocked = false, ""
	case api.SignalApprove:
		what := u.PendingApproval
		u.PendingApproval = ""
		return api.UpgradeAnswer{Message: "approved: " + what}
	case api.SignalSkipNode:
		return api.UpgradeAnswer{Message: req.Node + " is skipped"}
	}
	return api.UpgradeAnswer{Message: op + " it is"}
}

func runFakeUpgrade(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
	ref := cluster.Ref{Name: in.Cluster, UID: "0123456789ab"}
	u := &fakeUpgrade{in: in, UpgradeStatus: api.UpgradeStatus{Cluster: ref, Phase: string(cluster.PhaseUpgrading), Plan: fakePlan(in.Cluster)}}
	if in.State != nil {
		u.State = *in.State
	}
	began := workflow.Now(ctx)
	for name, answer := range map[string]any{
		api.QueryUpgrade: func() (api.UpgradeStatus, error) { return u.UpgradeStatus, nil },
		queryInput:       func() (api.UpgradeInput, error) { return u.in, nil },
		api.QueryProgress: func() (api.Progress, error) {
			step := api.StepStatus{Name: "stage 1", State: api.StepDoing, Started: began}
			return api.Progress{
				Cluster: ref, Kind: api.TypeRollingUpgrade, Phase: cluster.PhaseUpgrading, Steps: []api.StepStatus{step},
				Nodes: []api.MemberStatus{{ID: "x", Name: "a machine", Phase: api.MemberReady}},
			}, nil
		},
	} {
		if err := workflow.SetQueryHandler(ctx, name, answer); err != nil {
			return api.UpgradeResult{}, err
		}
	}
	for _, op := range []string{api.SignalPause, api.SignalResume, api.SignalApprove, api.SignalSkipNode} {
		err := workflow.SetUpdateHandlerWithOptions(ctx, op,
			func(_ workflow.Context, req api.UpgradeRequest) (api.UpgradeAnswer, error) {
				return u.apply(op, req), nil
			},
			workflow.UpdateHandlerOptions{Validator: func(_ workflow.Context, req api.UpgradeRequest) error { return u.refused(op, req) }})
		if err != nil {
			return api.UpgradeResult{}, err
		}
	}
	return u.run(ctx)
}

func (u *fakeUpgrade) run(ctx workflow.Context) (api.UpgradeResult, error) {
	r := api.UpgradeResult{Cluster: u.Cluster, Plan: u.Plan, From: oldVersions, To: newVersions, Nodes: fakeNodes(u.Cluster.Name)}
	refusals := []plan.Refusal{{Field: r.Nodes[1].Name, Reason: "nothing is known of it: it does not answer", Kind: plan.RefusedUnknown}}
	switch {
	case u.Cluster.Name == "refused":
		u.Plan.Refusals = refusals
		return r, temporal.NewNonRetryableApplicationError(refusals[0].Field+": "+refusals[0].Reason+"; that cannot be", string(fault.Unsafe), nil)
	case u.in.PlanOnly && u.Cluster.Name == "silent":
		r.Plan, r.To = upgradeplan.UpgradePlan{Refusals: refusals}, oldVersions
		r.Nodes[1].Problem, r.Nodes[2].WantSHA256 = "it does not answer", "another"
		return r, nil
	case u.in.PlanOnly:
		r.Plan.Unchanged = []string{"demo-a-zzzzz"}
		r.Warnings = []plan.Refusal{{Field: "snapshots", Reason: "the last one is old"}}
		return r, nil
	}
	var how string
	over := false
	sel := workflow.NewSelector(ctx).
		AddReceive(workflow.GetSignalChannel(ctx, "become"), func(c workflow.ReceiveChannel, _ bool) {
			s := api.UpgradeStatus{}
			c.Receive(ctx, &s)
			s.Cluster, s.Phase, s.Plan, s.State = u.Cluster, u.Phase, u.Plan, u.State
			u.UpgradeStatus = s
		}).
		AddReceive(workflow.GetSignalChannel(ctx, "go"), func(c workflow.ReceiveChannel, _ bool) {
			c.Receive(ctx, &how)
			over = true
		}).
		AddReceive(ctx.Done(), func(workflow.ReceiveChannel, bool) { over = true })
	for !over {
		sel.Select(ctx)
	}
	r.Upgraded, r.Message = 3, fmt.Sprintf("cluster %q: 3 nodes were upgraded", u.Cluster.Name)
	switch {
	case ctx.Err() != nil:
		return r, temporal.NewCanceledError("1 nodes were upgraded; not done: demo-a-aaaa1")
	case how == "new":
		u.in.State = &u.State
		return r, workflow.NewContinueAsNewError(ctx, runFakeUpgrade, u.in)
	case how != "":
		return r, temporal.NewNonRetryableApplicationError("it went wrong", how, nil)
	}
	return r, nil
}

// upgradeWorker runs the fake workflows of ichor upgrade.
func (s *temporalServer) upgradeWorker(t *testing.T) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(runFakeUpgrade, workflow.RegisterOptions{Name: api.TypeRollingUpgrade})
	w.RegisterWorkflowWithOptions(fakeImage, workflow.RegisterOptions{Name: api.TypeProvisionCluster})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
		return runFakeUpgrade(ctx, in)
	},
		workflow.RegisterOptions{Name: api.TypePlanCluster})
	w.RegisterWorkflowWithOptions(fakeDrift, workflow.RegisterOptions{Name: api.TypeCheckDrift})
	w.RegisterWorkflowWithOptions(fakeAccount, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	s.runWorker(t, w)
}

// rolls sets the nodes of a fake upgrade.
func (s *temporalServer) rolls(t *testing.T, name string, status api.UpgradeStatus) {
	t.Helper()
	if err := s.client.SignalWorkflow(t.Context(), cluster.LifecycleID(name), "", "become", status); err != nil {
		t.Fatal(err)
	}
}

// rolling returns a status in the first stage with these states of nodes.
func rolling(clusterName string, states ...upgradeplan.RolloutState) api.UpgradeStatus {
	s := api.UpgradeStatus{Stage: 1}
	for i, n := range fakePlan(clusterName).Stages[0].Nodes {
		n.State = states[i]
		s.Nodes = append(s.Nodes, api.NodeRoll{RolloutNode: n, Began: time.Now()})
	}
	return s
}

// renewed makes a fake upgrade continue in a new run, and waits for that.
func (s *temporalServer) renewed(t *testing.T, name string) {
	t.Helper()
	before, err := runs.DescribeRun(t.Context(), s.client, name)
	if err != nil {
		t.Fatal(err)
	}
	s.signal(t, name, "new")
	for deadline := time.Now().Add(hang); ; time.Sleep(10 * time.Millisecond) {
		now, err := runs.DescribeRun(t.Context(), s.client, name)
		if err == nil && now.RunID != before.RunID && now.Running {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("no new run: %+v, %v", now, err)
		}
	}
}
