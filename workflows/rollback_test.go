package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// slots is a fleet whose nodes have a different system in their other slot.
type slots struct {
	*fakeFleet
	other plan.Versions
	// falls says that the boot loader returns to the first slot. older says that etcd cannot read its data
	// with the system in the other slot, unless the request names that system.
	falls, older bool
}

func (s *slots) WaitEtcdGate(ctx context.Context, in etcdact.EtcdGateInput) (etcdact.EtcdGateResult, error) {
	if s.older && in.RollsBack && in.Other == "" {
		return etcdact.EtcdGateResult{}, fault.New(fault.Unsafe, "roll back", "%s would lose its etcd", in.Leaving)
	}
	return s.fakeFleet.WaitEtcdGate(ctx, in)
}

func (s *slots) CheckRollback(_ context.Context, in talosact.CheckRollbackInput) (talosact.CheckRollbackResult, error) {
	return talosact.CheckRollbackResult{Other: in.Other}, nil
}

func (s *slots) GetRecord(context.Context, activities.GetRecordInput) (cluster.Record, error) {
	return s.record, nil
}

func (s *slots) OpenAccount(context.Context, cloudact.OpenAccountInput) (cloudact.ResolveCloudResult, error) {
	return cloudact.ResolveCloudResult{Account: "acct", Capabilities: fakeProvider{}.Capabilities(), Timing: wire.DefaultTiming()}, nil
}

func (s *slots) RollbackNode(_ context.Context, in talosact.RebootInput) error {
	if s.other.Talos == "" {
		return fault.New(fault.Unsafe, "roll back", "the other slot is empty")
	}
	return s.act("rollback", in.Target, func(n *fakeNode) {
		if n.BootID != in.BootID {
			return
		}
		n.BootID += "+"
		if !s.falls {
			n.Talos, n.Schematic = s.other.Talos, s.other.Schematic
		}
	})
}

func (s *slots) WaitBooted(_ context.Context, in talosact.WaitBootedInput) (upgradeplan.UpgradeNode, error) {
	var out upgradeplan.UpgradeNode
	err := s.act("boot", in.Target, func(n *fakeNode) { out = n.UpgradeNode })
	if out.BootID == in.BootID {
		return out, fault.New(fault.NotYet, "wait for the node", "it has not booted anew")
	}
	return out, err
}

func (s *slots) run(t *testing.T, in api.RollbackInput, acts map[time.Duration]act) (api.RollbackResult, error) {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := repairEnv(t, s.fakeFleet, repair.RollbackNode)
		env.RegisterWorkflow(upgrade.UpgradeNode)
		for name, fn := range map[string]any{
			"GetRecord": s.GetRecord, "OpenAccount": s.OpenAccount, "RollbackNode": s.RollbackNode, "WaitBooted": s.WaitBooted,
			"WaitEtcdGate": s.WaitEtcdGate, "CheckRollback": s.CheckRollback,
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
		}
		for at, do := range acts {
			env.RegisterDelayedCallback(func() { do(env) }, at)
		}
		env.ExecuteWorkflow(repair.RollbackNode, in)
		return env
	})
	out, err := came[api.RollbackResult](t, env)
	s.wantReleased(t)
	return out, err
}

// repairEnv is an environment in which groups report the fleet's nodes.
func repairEnv(t *testing.T, f *fakeFleet, wf any) *testsuite.TestWorkflowEnvironment {
	t.Helper()
	var suite testsuite.WorkflowTestSuite
	env := suite.NewTestWorkflowEnvironment()
	env.SetTestTimeout(time.Minute)
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
	env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: cluster.LifecycleID("demo"), TaskQueue: api.TaskQueue})
	env.RegisterWorkflow(wf)
	f.register(env)
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalAsk, mock.Anything).Return(
		func(_, id, _, _ string, _ any) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			r := f.members(runbook.GroupOf(id))
			env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, r) }, 0)
			return nil
		})
	return env
}

var v13before = plan.Versions{Talos: v13.Talos, Schematic: v13.Schematic}

// The node boots its other slot once, after the checks of etcd and the drain. The result has its new
// versions.
func TestRollback(t *testing.T) {
	for _, node := range []string{"demo-cp-00", "worker01"} {
		s := &slots{fakeFleet: newFleet(3, 2, v14, v14), other: v13before}
		out, err := s.run(t, api.RollbackInput{Cluster: "demo", Node: node}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if out.Runs.Talos != v13.Talos || out.From.Talos != v14.Talos || !strings.Contains(out.Message, "runs Talos "+v13.Talos) {
			t.Errorf("%s: %+v", node, out)
		}
		if s.counts["rollback "+out.Node] != 1 || s.index("drain "+out.Node) > s.index("rollback "+out.Node) || s.index("hold "+out.Node) < 0 {
			t.Errorf("%s: %v", node, s.log)
		}
		if slices.ContainsFunc(s.log, func(e string) bool { return !strings.HasSuffix(e, out.Node) }) {
			t.Errorf("others were touched: %v", s.log)
		}
	}
}

// Only upgrades check their strategy. A rollback uses the defaults for times that make no sense.
func TestRollbackWithNegativeTimes(t *testing.T) {
	s := &slots{fakeFleet: newFleet(3, 1, v14, v14), other: v13before}
	strategy := upgradeplan.UpgradeStrategy{DrainTimeout: cluster.Duration(-time.Minute), Stable: cluster.Duration(-time.Second)}
	if _, err := s.run(t, api.RollbackInput{Cluster: "demo", Node: "worker00", Strategy: strategy}, nil); err != nil {
		t.Error(err)
	}
}

// A refused rollback gives the reason and does not change the node.
func TestRollbackRefused(t *testing.T) {
	for _, c := range []struct {
		name, node, want string
		kind             fault.Kind
		prepare          func(*slots)
	}{
		{"unknown", "demo-cp-99", "has no node", fault.NotFound, nil},
		{"no other slot", "demo-worker-00", "other slot is empty", fault.Unsafe, func(s *slots) { s.other = plan.Versions{} }},
		{"the same comes up", "demo-worker-00", "did not start", fault.Unsafe, func(s *slots) { s.falls = true }},
		{"no answer", "demo-cp-01", "ichor replace demo demo-cp-01", fault.Unavailable, func(s *slots) { s.out["demo-cp-01"] = true }},
		{"no cluster", "demo-cp-01", "is deleting", fault.Conflict, func(s *slots) { s.record.Phase = cluster.PhaseDeleting }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &slots{fakeFleet: newFleet(3, 1, v14, v14), other: v13before}
			if c.prepare != nil {
				c.prepare(s)
			}
			_, err := s.run(t, api.RollbackInput{Cluster: "demo", Node: c.node}, nil)
			if err == nil || runbook.KindOf(err) != c.kind || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v", err)
			}
		})
	}
}

// A control plane is not rolled back if its other system cannot read etcd's data.
func TestRollbackAsksEtcd(t *testing.T) {
	for other, want := range map[string]int{"": 0, "v1.14.0": 1} {
		s := &slots{fakeFleet: newFleet(3, 1, v14, v14), other: v13before, older: true}
		_, err := s.run(t, api.RollbackInput{Cluster: "demo", Node: "demo-cp-01", OtherSlot: other}, nil)
		if s.counts["rollback demo-cp-01"] != want || s.counts["drain demo-cp-01"] != want || (runbook.KindOf(err) == fault.Unsafe) != (want == 0) {
			t.Errorf("other slot %q: %v, %v", other, err, s.log)
		}
	}
}

// A drain that a PodDisruptionBudget prevents blocks the run until resume. A cancellation leaves the node
// unchanged.
func TestRollbackBlocksAtADrain(t *testing.T) {
	for _, resume := range []bool{true, false} {
		s := &slots{fakeFleet: newFleet(1, 1, v14, v14), other: v13before}
		s.refuse = func(action, _ string, n int) error {
			if action == "drain" && n == 1 {
				return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
			}
			return nil
		}
		_, err := s.run(t, api.RollbackInput{Cluster: "demo", Node: "demo-worker-00"}, map[time.Duration]act{
			time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				if p := progress(t, env); !strings.Contains(p.Blocked, "pdb web") {
					t.Errorf("blocked: %q", p.Blocked)
				}
				if resume {
					env.SignalWorkflow(api.SignalResume, nil)
				} else {
					env.CancelWorkflow()
				}
			},
		})
		if want := map[bool]int{true: 1, false: 0}[resume]; s.counts["rollback demo-worker-00"] != want || (err == nil) != resume {
			t.Errorf("resumed %t: %v, %v", resume, err, s.log)
		}
	}
}

func progress(t *testing.T, env *testsuite.TestWorkflowEnvironment) api.Progress {
	t.Helper()
	v, err := env.QueryWorkflow(api.QueryProgress)
	if err != nil {
		t.Fatal(err)
	}
	var p api.Progress
	if err := v.Get(&p); err != nil {
		t.Fatal(err)
	}
	return p
}
