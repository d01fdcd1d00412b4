package workflows

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// apply runs ApplyCluster for the fleet. What the spec demands is said by wanted, as for an upgrade.
func (f *fakeFleet) apply(t *testing.T, in api.ApplyInput, acts map[time.Duration]act) (api.ApplyResult, error) {
	t.Helper()
	in.Cluster = demoSpec()
	return runFleet[api.ApplyResult](t, f, cluster.LifecycleID("demo"), apply.ApplyCluster, in, acts)
}

func TestApplyCreatesACluster(t *testing.T) {
	w := newFakeWorld()
	env := run(t, w, cluster.LifecycleID("demo"), apply.ApplyCluster, api.ApplyInput{Cluster: demoSpec()}, nil)
	out, err := came[api.ApplyResult](t, env)
	if err != nil || !out.Created || out.Unchanged || out.Machines != 5 || out.Cluster != w.record.Ref || out.Endpoint == "" {
		t.Fatalf("%+v, %v", out, err)
	}
	for what, n := range w.creates {
		if n != 1 {
			t.Errorf("%s was created %d times", what, n)
		}
	}
	if w.record.Phase != cluster.PhaseReady {
		t.Errorf("phase %s", w.record.Phase)
	}
	var p api.Progress
	v, err := env.QueryWorkflow(api.QueryProgress)
	if err == nil {
		err = v.Get(&p)
	}
	if err != nil || p.Kind != api.TypeProvisionCluster {
		t.Errorf("it runs as %s, %v", p.Kind, err)
	}
}

// A run that follows one that was terminated, or that kept its resources, finishes the same creation.
func TestApplyContinuesACreation(t *testing.T) {
	w := newFakeWorld()
	fails := true
	w.inject = func(o string, _ int) (error, error) {
		if o == "bootstrap" && fails {
			return fault.New(fault.Invalid, "bootstrap", "no"), nil
		}
		return nil, nil
	}
	in := api.ApplyInput{Cluster: demoSpec()}
	in.Spec.OnFailure = cluster.OnFailureKeep
	run(t, w, cluster.LifecycleID("demo"), apply.ApplyCluster, in, nil)
	for _, phase := range []cluster.Phase{cluster.PhaseFailed, cluster.PhaseCreating} {
		// The test environment gives every run the same id.
		w.change(func() { fails, w.record.Ref.UID, w.record.Phase = false, "earlier", phase })
		out, err := came[api.ApplyResult](t, run(t, w, cluster.LifecycleID("demo"), apply.ApplyCluster, in, nil))
		if err != nil || !out.Created || len(w.machines) != 5 || w.record.Phase != cluster.PhaseReady {
			t.Fatalf("after %s: %+v, %v, %d machines", phase, out, err, len(w.machines))
		}
	}
	for what, n := range w.creates {
		if n != 1 {
			t.Errorf("%s was created %d times", what, n)
		}
	}
}

// An existing cluster is upgraded to the whole spec. The same spec again changes nothing.
func TestApplyChangesACluster(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	f.wanted = withManifest
	out, err := f.apply(t, api.ApplyInput{}, nil)
	if err != nil || out.Created || out.Unchanged || out.Upgraded != 5 || out.To != v14 {
		t.Fatalf("%+v, %v", out, err)
	}
	f.wantOrder(t, "commit v1.14.1 v1.35.2", "reboot demo-worker-00", "manifest cni")
	f.log = nil
	out, err = f.apply(t, api.ApplyInput{}, nil)
	if err != nil || !out.Unchanged || len(f.log) != 0 {
		t.Errorf("applied again: %+v, %v, %v", out, err, f.log)
	}
}

func TestApplyRefuses(t *testing.T) {
	for name, tc := range map[string]struct {
		phase cluster.Phase
		in    api.ApplyInput
		kind  fault.Kind
		says  string
	}{
		"a half deleted cluster": {phase: cluster.PhaseDeleting, kind: fault.Conflict, says: "ichor delete demo"},
		"a stale plan": {
			phase: cluster.PhaseReady, in: api.ApplyInput{From: "other"}, kind: fault.Conflict,
			says: "spec has changed since the plan was made",
		},
		"a stale plan of a cluster that is gone": {phase: cluster.PhaseDeleted, in: api.ApplyInput{From: "other"}, kind: fault.Conflict, says: "has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, v13, v14)
			f.record.Phase = tc.phase
			_, err := f.apply(t, tc.in, nil)
			if runbook.KindOf(err) != tc.kind || !strings.Contains(runbook.MessageOf(err), tc.says) || len(f.log) != 0 {
				t.Errorf("%v, %v", err, f.log)
			}
		})
	}
	f := newFleet(1, 1, v13, v14)
	_, err := runFleet[api.ApplyResult](t, f, "something-else", apply.ApplyCluster, api.ApplyInput{Cluster: demoSpec()}, nil)
	if runbook.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "--type ApplyCluster") || len(f.log) != 0 {
		t.Errorf("under another id: %v, %v", err, f.log)
	}
}

// A group whose workflow was lost is started again, and its machines join before the upgrade asks for them. There the
// test ends: its environment cannot signal a workflow that it has started. TestLifeByApply continues.
func TestApplyStartsMissingGroups(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	f.lost = "worker"
	f.record.Spec.Secrets = []cluster.KubeSecret{{Name: "x", From: "env:GONE"}}
	_, err := f.apply(t, api.ApplyInput{}, nil)
	if !strings.Contains(runbook.MessageOf(err), "read the versions of every node: group worker") {
		t.Errorf("it ends before the upgrade: %v", err)
	}
	f.wantOrder(t, "start worker", "read worker")
	if len(f.log) != 2 || len(f.nodes) != 5 || f.counts["read worker"] < 2 {
		t.Errorf("%v, %d nodes, read %d times", f.log, len(f.nodes), f.counts["read worker"])
	}
}

// A long upgrade continues in a new run of ApplyCluster with the whole input.
func TestApplyContinuesAsNew(t *testing.T) {
	f := newFleet(1, 6, v13, v14)
	_, err := f.apply(t, api.ApplyInput{
		RemoveGroups: []string{"old"}, Removals: api.Removals{Shrink: true, Prune: true}, From: "from",
		Origin:   &api.SpecOrigin{Commit: "1234567", Author: "Ada <ada@example.com>"},
		Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true, Approve: upgradeplan.ApproveStage},
	}, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalSkipNode, api.UpgradeRequest{Node: "demo-worker-05"})
			env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
			env.SetContinueAsNewSuggested(true)
			env.SetCurrentHistoryLength(upgrade.MaxRolloutEvents + 1)
		},
	})
	var next *workflow.ContinueAsNewError
	if !errors.As(err, &next) || next.WorkflowType.Name != api.TypeApplyCluster {
		t.Fatalf("%v, %v", err, f.log)
	}
	var in api.ApplyInput
	if err := converter.GetDefaultDataConverter().FromPayloads(next.Input, &in); err != nil {
		t.Fatal(err)
	}
	if in.Problem != "" || in.Metadata.Name != "demo" || in.Spec.Talos.Version == "" || len(in.RemoveGroups) != 1 || in.Origin == nil ||
		!in.Shrink || !in.Prune || in.Origin.Author != "Ada <ada@example.com>" || in.State == nil || !slices.Contains(in.State.Skipped, "worker05") ||
		in.Strategy.Approve != upgradeplan.ApproveStage {
		t.Fatalf("carried: %+v", in)
	}
	// The record has changed since the review, by this very upgrade.
	f.refuse = nil
	out, err := f.apply(t, in, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
	}})
	if err != nil || out.To != v14 || out.Unchanged || !slices.Equal(out.Skipped, []string{"demo-worker-05"}) {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

// A plan reads the groups, which report to the run with the lock.
func TestPlanClusterTakesNoLock(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	f.trouble = func(r *api.GroupReport) { t.Errorf("the group %s was asked for a report", r.Group) }
	out, err := runFleet[api.UpgradeResult](t, f, "cluster/demo/plan-1", apply.PlanCluster, api.UpgradeInput{Cluster: "demo"}, nil)
	f.log = slices.DeleteFunc(f.log, func(l string) bool { return strings.HasPrefix(l, "read ") })
	if err != nil || len(out.Plan.Stages) != 2 || len(out.Nodes) != 5 || len(f.log) != 0 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
	f.lost = "worker"
	_, err = runFleet[api.UpgradeResult](t, f, "cluster/demo/plan-2", apply.PlanCluster, api.UpgradeInput{Cluster: "demo"}, nil)
	if runbook.KindOf(err) != fault.NotFound || !strings.Contains(err.Error(), "group worker does not run") {
		t.Errorf("%v", err)
	}
}

// An upgrade without a strategy of its own follows that of the spec, by whatever it is started.
func TestUpgradeFollowsTheSpec(t *testing.T) {
	f := newFleet(1, 1, v13, v14)
	f.asksConsent = true
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); runbook.KindOf(err) != fault.Unsafe {
		t.Errorf("without consent: %v", err)
	}
	f.wanted = func(s *cluster.Spec) { s.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true} }
	if out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || out.Upgraded != 2 {
		t.Errorf("%+v, %v", out, err)
	}
}
