package talosact_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// slowNode shows the effect of a call some time after it has got it, as Talos does.
type slowNode struct {
	activities.Machines // panics where a test expects no call
	delay               time.Duration
	answer              error
	// read is called after the node's state was read.
	read  func()
	mu    sync.Mutex
	calls []time.Time
}

func (n *slowNode) call(ctx context.Context) error {
	if ctx.Err() != nil {
		return fault.New(fault.Unavailable, "dial", "the deadline has passed")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.calls = append(n.calls, time.Now())
	return n.answer
}

func (n *slowNode) acted() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.calls) > 0 && time.Since(n.calls[0]) >= n.delay
}

func (n *slowNode) Bootstrap(ctx context.Context, _ secrets.Value, _ string) error {
	return n.call(ctx)
}

func (n *slowNode) EtcdHealth(context.Context, secrets.Value, string) (live.EtcdHealth, error) {
	return live.EtcdHealth{Running: n.acted(), Leader: 1}, nil
}

func (n *slowNode) Rollback(ctx context.Context, _ secrets.Value, _ string) error { return n.call(ctx) }

func (n *slowNode) Reboot(ctx context.Context, _ secrets.Value, _ string, _ live.RebootMode) error {
	return n.call(ctx)
}

func (n *slowNode) Facts(_ context.Context, _ secrets.Value, address string) (live.NodeFacts, error) {
	at := slices.IndexFunc(fixture.All, func(t wire.UpgradeTarget) bool { return t.Node.Address == address })
	f := live.NodeFacts{Hostname: fixture.All[at].Node.Name, BootID: "boot-0", Stage: "booting"}
	if n.acted() {
		f.BootID = "boot-1"
	}
	if n.read != nil {
		n.read()
	}
	return f, nil
}

// attempts runs an activity in simulated time. The worker is lost at the end of all attempts but the last.
func attempts(t *testing.T, n int32, f func(context.Context) error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var suite testsuite.WorkflowTestSuite
		env := suite.NewTestWorkflowEnvironment()
		env.SetTestTimeout(time.Hour)
		var made int32
		attempt := func(ctx context.Context) error {
			err := f(ctx)
			if made++; made < n {
				return fault.New(fault.Unavailable, "report", "the worker was killed")
			}
			return err
		}
		env.RegisterActivity(attempt)
		env.ExecuteWorkflow(func(ctx workflow.Context) error {
			options := workflow.ActivityOptions{StartToCloseTimeout: 15 * time.Minute, RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: n}}
			return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, options), attempt).Get(ctx, nil)
		})
		if err := env.GetWorkflowError(); err != nil {
			t.Error(err)
		}
	})
}

func TestBootstrapIsNotRepeatedWhileEtcdStarts(t *testing.T) {
	for name, tc := range map[string]struct {
		answer   error
		attempts int32
	}{
		"the answer is lost": {fault.New(fault.Unavailable, "bootstrap", "the connection broke"), 1},
		"the worker is lost": {nil, 2},
	} {
		s, n := fixture.New(), &slowNode{delay: 10 * time.Second, answer: tc.answer}
		s.Rec.BootstrapMachine = fixture.Planes[0].Node.MachineID
		etcd := &etcdact.Etcd{Store: fixture.Store{Cluster: s}, Machines: n, Timing: wire.DefaultTiming()}
		attempts(t, tc.attempts, func(ctx context.Context) error {
			return etcd.BootstrapEtcd(ctx, etcdact.BootstrapEtcdInput{Ref: fixture.Ref, Node: fixture.Planes[0].Node})
		})
		if len(n.calls) != 1 {
			t.Errorf("%s: called at %v", name, n.calls)
		}
	}
}

// Talos switches the boot loader at each call, and then waits up to a minute for the end of another sequence.
func TestRollbackIsNotRepeatedWhileTheNodeIsBusy(t *testing.T) {
	for name, tc := range map[string]struct {
		answer   error
		attempts int32
	}{
		"the answer is lost": {fault.New(fault.Ambiguous, "roll back", "the connection broke"), 1},
		"the worker is lost": {nil, 2},
	} {
		n := &slowNode{delay: time.Minute, answer: tc.answer}
		talos := &talosact.Talos{Store: fixture.Store{Cluster: fixture.New()}, Machines: n, Timing: wire.DefaultTiming()}
		attempts(t, tc.attempts, func(ctx context.Context) error {
			return talos.RollbackNode(ctx, talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0"})
		})
		if len(n.calls) != 1 {
			t.Errorf("%s: called at %v", name, n.calls)
		}
	}
}

// A worker is suspended after it has read the boot id, and another one does its work meanwhile.
func TestSuspendedWorkerEndsNoLaterBoot(t *testing.T) {
	for name, restart := range map[string]func(*talosact.Talos, context.Context, talosact.RebootInput) error{
		"reboot": (*talosact.Talos).RebootNode, "rollback": (*talosact.Talos).RollbackNode,
	} {
		n := &slowNode{}
		n.read = sync.OnceFunc(func() {
			n.calls = append(n.calls, time.Now())
			time.Sleep(2 * time.Minute)
		})
		talos := &talosact.Talos{Store: fixture.Store{Cluster: fixture.New()}, Machines: n, Timing: wire.DefaultTiming()}
		attempts(t, 1, func(ctx context.Context) error {
			return restart(talos, ctx, talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0"})
		})
		if len(n.calls) != 1 {
			t.Errorf("%s: called at %v", name, n.calls)
		}
	}
}
