package workflows

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/image"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// members is the report of a group.
func (f *fakeFleet) members(group string) api.GroupReport {
	r := api.GroupReport{Cluster: demoRef, Group: group, Full: true}
	if f.trouble != nil {
		f.trouble(&r)
	}
	for _, n := range f.nodes {
		if n.Group == group {
			m := api.MemberStatus{ID: n.Machine, Name: n.Name, Group: group, Role: n.Role, Phase: cmp.Or(n.phase, api.MemberReady), Address: "192.0.2.1"}
			if n.made != runbook.MachineSettings(f.told[group]) {
				m.CreatedWith = n.made
			}
			r.Members = append(r.Members, m)
		}
	}
	return r
}

// run runs the upgrade, with acts at given times, and returns its outcome.
func (f *fakeFleet) run(t *testing.T, in api.UpgradeInput, acts map[time.Duration]act) (api.UpgradeResult, error) {
	t.Helper()
	return runFleet[api.UpgradeResult](t, f, cluster.LifecycleID("demo"), apply.RollingUpgrade, in, acts)
}

// runFleet runs a workflow that changes the fleet, with acts at given times, and returns its outcome.
func runFleet[Out any](t *testing.T, f *fakeFleet, id string, fn, in any, acts map[time.Duration]act) (Out, error) {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		var suite testsuite.WorkflowTestSuite
		env := suite.NewTestWorkflowEnvironment()
		env.SetTestTimeout(time.Minute)
		env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
		env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue})
		env.RegisterWorkflow(apply.ApplyCluster)
		env.RegisterWorkflow(apply.PlanCluster)
		env.RegisterWorkflow(apply.RollingUpgrade)
		env.RegisterWorkflow(upgrade.UpgradeNode)
		env.RegisterWorkflow(image.HoldImage)
		f.register(env)
		env.OnWorkflow(image.HoldImage, mock.Anything, mock.Anything).Return(api.ImageResult{ID: "image-new"}, nil).Maybe()
		env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalAsk, mock.Anything).Return(
			func(_, id, _, _ string, _ any) error {
				f.mu.Lock()
				defer f.mu.Unlock()
				r := f.members(runbook.GroupOf(id))
				env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, r) }, 0)
				return nil
			})
		env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalConfigure, mock.Anything).Return(
			func(_, id, _, _ string, arg any) error {
				f.mu.Lock()
				defer f.mu.Unlock()
				if req, ok := arg.(api.ConfigureRequest); ok {
					f.tell(runbook.GroupOf(id), req.Input)
				}
				return nil
			}).Maybe()
		f.settles(env)
		f.applies(env)
		if f.more != nil {
			f.more(env)
		}
		for at, do := range acts {
			env.RegisterDelayedCallback(func() { do(env) }, at)
		}
		env.ExecuteWorkflow(fn, in)
		return env
	})
	out, err := came[Out](t, env)
	f.wantReleased(t)
	if f.worst > 1 {
		t.Errorf("%d control planes were out at once", f.worst)
	}
	return out, err
}

// came returns the result of a workflow, which must have ended.
func came[T any](t *testing.T, env *testsuite.TestWorkflowEnvironment) (out T, err error) {
	t.Helper()
	if !env.IsWorkflowCompleted() {
		t.Fatal("it did not end")
	}
	if err = env.GetWorkflowError(); err == nil {
		if gerr := env.GetWorkflowResult(&out); gerr != nil {
			t.Fatal(gerr)
		}
	}
	return out, err
}

// wantReleased checks that no node is cordoned, held or leased.
func (f *fakeFleet) wantReleased(t *testing.T) {
	t.Helper()
	for _, n := range f.nodes {
		if n.held || n.Cordoned || n.leased != "" {
			t.Errorf("%s was left held %t, cordoned %t, leased %q", n.Name, n.held, n.Cordoned, n.leased)
		}
	}
}

func (f *fakeFleet) register(env *testsuite.TestWorkflowEnvironment) {
	for name, fn := range map[string]any{
		"ResolveUpgrade": f.ResolveUpgrade, "FreezeLeg": f.FreezeLeg, "CommitLeg": f.CommitLeg, "UpdateRecord": f.UpdateRecord,
		"ObserveNodes": f.ObserveNodes, "CheckUpgrade": f.CheckUpgrade, "SnapshotEtcd": f.SnapshotEtcd, "PullImage": f.PullImage,
		"PullComponentImages": f.PullComponentImages, "InstallTalos": f.InstallTalos, "UpgradeTalosWhole": f.UpgradeTalosWhole,
		"RebootNode": f.RebootNode, "WaitBooted": f.WaitBooted, "HoldNode": f.HoldNode, "ReleaseNode": f.ReleaseNode, "DrainForWork": f.DrainForWork,
		"WaitEtcdGate": f.WaitEtcdGate, "ForfeitLeadership": f.ForfeitLeadership, "ApplyMachineConfig": f.ApplyMachineConfig,
		"WaitComponent": f.WaitComponent, "WaitGates": f.WaitGates, "LeaseMember": f.LeaseMember, "ApplyUpgradeManifests": f.ApplyUpgradeManifests,
		"RollbackNode": f.RollbackNode, "SetKubeSecrets": f.SetKubeSecrets, "PruneManifests": f.PruneManifests,
		"InstallAddons": f.InstallAddons, "WaitAddons": f.WaitAddons, "PruneAddons": f.PruneAddons,
		"DiffUpgradeManifests": f.DiffUpgradeManifests, "SyncBootstrapManifests": f.SyncBootstrapManifests, "WaitRollout": f.WaitRollout,
		"FindDeparted": f.FindDeparted, "HandOverLeases": f.HandOverLeases,
		"CheckAccess": func(context.Context, talosact.AdminsInput) (talosact.Access, error) { return talosact.Access{}, nil },
	} {
		env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
	}
}

func (f *fakeFleet) HandOverLeases(context.Context, kubeact.HandOverInput) (kubeact.HandOverResult, error) {
	return kubeact.HandOverResult{}, nil
}

func (f *fakeFleet) FindDeparted(_ context.Context, in watch.FindDepartedInput) (out watch.FindDepartedResult, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range in.Nodes {
		if f.node(t) == nil {
			out.Gone = append(out.Gone, t.Node.MachineID)
		}
	}
	return out, nil
}

var (
	v13 = plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.2"}
	v14 = plan.Versions{Talos: "v1.14.1", Schematic: "s2", Kubernetes: "v1.36.3"}
)

func upgradeStatus(t *testing.T, env *testsuite.TestWorkflowEnvironment) api.UpgradeStatus {
	t.Helper()
	var s api.UpgradeStatus
	v, err := env.QueryWorkflow(api.QueryUpgrade)
	if err == nil {
		err = v.Get(&s)
	}
	if err != nil {
		t.Error(err)
	}
	return s
}
