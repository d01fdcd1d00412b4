package activitytest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// restarts are the activities that end a boot, by the methods that they call.
var restarts = map[string]struct {
	set change
	run func(context.Context, *scene, string) error
}{
	"Reboot": {asIs, func(ctx context.Context, c *scene, boot string) error {
		return c.RebootNode(ctx, talosact.RebootInput{NodeWorkInput: on(w1), BootID: boot})
	}},
	"Rollback": {upgraded, func(ctx context.Context, c *scene, boot string) error {
		return c.RollbackNode(ctx, talosact.RebootInput{NodeWorkInput: on(w1), BootID: boot})
	}},
	"UpgradeWhole": {func(c *scene) { c.SetTalos("v1.12.5") }, func(ctx context.Context, c *scene, boot string) error {
		return c.UpgradeTalosWhole(ctx, talosact.WholeUpgradeInput{NodeWorkInput: on(w1), Image: c.installer(talosVersion), BootID: boot})
	}},
}

func (c *scene) installer(version string) string {
	return strings.TrimSuffix(c.Record().Pinned.InstallerImage, talosVersion) + version
}

func (c *scene) bootID(t wire.UpgradeTarget) string {
	return fmt.Sprint(t.Node.MachineID, "-boot-", c.machine(t).Boots)
}

func rebooted(c *scene) {
	c.Crash(w1.Node.Name)
	time.Sleep(time.Minute)
}

// upgraded gives the first worker node Talos v1.13.9.
func upgraded(c *scene) {
	act(c, c.InstallTalos, talosact.InstallInput{NodeWorkInput: on(w1), Image: c.installer("v1.13.9")})
	rebooted(c)
}

// The node reboots once, whatever becomes of the call, and a later attempt finds that it has.
func TestRestartsAreDoneOnce(t *testing.T) {
	busy, away := failure(fault.Conflict), failure(fault.Unavailable)
	for method, r := range restarts {
		for name, tc := range map[string]struct {
			set          change
			want         outcome
			calls, boots int
		}{
			"once":                   {asIs, ok, 1, 1},
			"another boot since":     {rebooted, ok, 0, 1},
			"lost after the effect":  {func(c *scene) { c.lose(method, fault.Ambiguous) }, ok, 1, 1},
			"lost before the effect": {func(c *scene) { c.answer(method, failure(fault.Ambiguous)) }, ok, 2, 1},
			"busy at first":          {func(c *scene) { c.answer(method, busy, busy) }, ok, 3, 1},
			"on its way down":        {facts(func(f *live.NodeFacts) { f.Stage = "rebooting" }), ok, 0, 0},
			"silent, then back":      {both(rebooted, func(c *scene) { c.answer("Facts", away, away, away) }), ok, 0, 1},
			"silent for ever":        {killed(w1), unavailable("does not answer"), 0, 0},
			"not allowed":            {refusing(w1), unauthorized(), 0, 0},
		} {
			small.run(t, method+"/"+name, func(c *scene) {
				r.set(c)
				c.EmptyNode(w1.Node.Name)
				boot, before := c.bootID(w1), c.machine(w1).Boots
				run := func(ctx context.Context, boot string) error { return r.run(ctx, c, boot) }
				do(c, run, "", internal())
				tc.set(c)
				for range 2 {
					do(c, run, boot, tc.want)
				}
				time.Sleep(time.Minute)
				equal(c, []int{tc.calls, tc.boots}, []int{c.sent(method), c.machine(w1).Boots - before})
			})
		}
	}
}

func TestRebootAtEveryMoment(t *testing.T) {
	small.everyMoment(t, moments{
		func(c *scene) { c.EmptyNode(w1.Node.Name) },
		func(ctx context.Context, c *scene) error { return restarts["Reboot"].run(ctx, c, "a-boot-1") },
		func(c *scene) { equal(c, 1, c.happened(world.Rebooted)) },
	})
}

func TestRollbackIntoAnEmptySlot(t *testing.T) {
	small.test(t, func(c *scene) {
		do(c, c.RollbackNode, talosact.RebootInput{NodeWorkInput: on(cp1), BootID: c.bootID(cp1)}, unsafe("the other slot is empty"))
	})
}

// late shows the effect of a call some time after it has got it, as Talos does.
type late struct {
	world.Talos
	delay  time.Duration
	answer error
	calls  int
}

func (l *late) later(effect func(context.Context, secrets.Value, string) error, bundle secrets.Value, address string) error {
	l.calls++
	time.AfterFunc(l.delay, func() { _ = effect(context.Background(), bundle, address) })
	return l.answer
}

func (l *late) Bootstrap(_ context.Context, bundle secrets.Value, address string) error {
	return l.later(l.Talos.Bootstrap, bundle, address)
}

func (l *late) Rollback(_ context.Context, bundle secrets.Value, address string) error {
	return l.later(l.Talos.Rollback, bundle, address)
}

// attempts runs an activity under a workflow. The worker is lost at the end of all attempts but the last.
func (c *scene) attempts(n int32, f func(context.Context) error) {
	c.T.Helper()
	env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment().SetTestTimeout(time.Hour)
	run := func(ctx context.Context) error {
		if err := f(ctx); activity.GetInfo(ctx).Attempt == n {
			return err
		}
		return failure(fault.Unavailable)
	}
	env.RegisterActivity(run)
	env.ExecuteWorkflow(func(ctx workflow.Context) error {
		options := workflow.ActivityOptions{StartToCloseTimeout: 15 * time.Minute, RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: n}}
		return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, options), run).Get(ctx, nil)
	})
	c.must(env.GetWorkflowError())
	time.Sleep(2 * time.Minute)
}

// A second bootstrap stops an etcd that starts. Talos switches the boot loader at each rollback, and then waits up to a minute for another sequence.
func TestSlowCallsAreNotRepeated(t *testing.T) {
	for name, tc := range map[string]struct {
		bootstrap, rollback error
		attempts            int32
	}{
		"the answer is lost": {failure(fault.Unavailable), failure(fault.Ambiguous), 1},
		"the worker is lost": {nil, nil, 2},
	} {
		Setup{Planes: 1, WithoutEtcd: true}.run(t, "Bootstrap/"+name, func(c *scene) {
			node := &late{Talos: c.nodes.Talos, delay: 10 * time.Second, answer: tc.bootstrap}
			c.nodes.Talos = node
			c.attempts(tc.attempts, func(ctx context.Context) error {
				return c.BootstrapEtcd(ctx, etcdact.BootstrapEtcdInput{Ref: ref, Node: cp1.Node})
			})
			c.want(node.calls == 1 && c.Quorum(ref.Name), node.calls)
		})
		small.run(t, "Rollback/"+name, func(c *scene) {
			upgraded(c)
			c.EmptyNode(w1.Node.Name)
			node := &late{Talos: c.nodes.Talos, delay: time.Minute, answer: tc.rollback}
			c.nodes.Talos = node
			c.attempts(tc.attempts, func(ctx context.Context) error { return restarts["Rollback"].run(ctx, c, "a-boot-2") })
			c.want(node.calls == 1 && c.machine(w1).Talos == talosVersion, node.calls)
		})
	}
}

// A worker is suspended after it has read the boot id, and another one does its work meanwhile.
func TestSuspendedWorkerEndsNoLaterBoot(t *testing.T) {
	for _, method := range []string{"Reboot", "Rollback"} {
		small.run(t, method, func(c *scene) {
			upgraded(c)
			suspend := sync.OnceFunc(func() {
				rebooted(c)
				time.Sleep(time.Minute)
			})
			facts(func(*live.NodeFacts) { suspend() })(c)
			c.attempts(1, func(ctx context.Context) error { return restarts[method].run(ctx, c, "a-boot-2") })
			equal(c, 3, c.machine(w1).Boots)
		})
	}
}

func isOff(m world.Machine) bool { return !m.Alive }

func TestStopControlPlanesAtEveryMoment(t *testing.T) {
	running.everyMoment(t, moments{
		func(c *scene) { c.unjudged = true },
		func(ctx context.Context, c *scene) error {
			return c.StopControlPlanes(ctx, talosact.StopControlPlanesInput{Ref: ref, Nodes: planes})
		},
		func(c *scene) { equal(c, names(planes), c.where(isOff)) },
	})
}

func TestStopControlPlanes(t *testing.T) {
	successor := cp4
	successor.Node.Address = cp1.Node.Address
	goesDown := func(stage string) change {
		return func(c *scene) { facts(func(f *live.NodeFacts) { f.Stage = stage; c.Kill("demo-cp-1") }, cp1)(c) }
	}
	moved := func(c *scene) { c.SwapAddresses("demo-cp-1", "demo-worker-a") }
	for name, tc := range map[string]struct {
		set   change
		want  outcome
		calls int // of the first control plane
		off   targets
	}{
		// A node that reboots is silent for a while, and then runs etcd again. So it gets the call, too.
		"it reboots":    {goesDown("rebooting"), ok, 1, planes},
		"it upgrades":   {goesDown("upgrading"), ok, 1, planes},
		"it shuts down": {goesDown("shutting down"), ok, 0, planes},

		"a new one has its address":      {both(vanished(cp1), func(c *scene) { c.add(successor) }), ok, 0, planes[1:]},
		"it has another address":         {moved, ok, 1, planes},
		"it is off, with another one":    {both(moved, off(cp1)), ok, 0, planes},
		"the account may be another one": {otherAccount, unauthorized("may be another account"), 0, nil},
		"it does not trust this worker":  {refusing(planes...), unauthorized(), 0, nil},
		"the cloud is silent":            {set(world.CloudAway), unavailable("connection refused"), 0, nil},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			c.unjudged = true
			do(c, c.StopControlPlanes, talosact.StopControlPlanesInput{Ref: ref, Nodes: planes}, tc.want)
			equal(c, names(tc.off), c.where(isOff))
			equal(c, tc.calls, c.sent("Shutdown", cp1))
		})
	}
}

func TestNothingIsSentToAnUnidentifiedNode(t *testing.T) {
	for hostname, cause := range map[string]string{
		"node2": "node2 answers at 192.0.2.111, the address of demo-worker-a", "": "its host name yet", "talos-abc-def": "its host name yet",
	} {
		small.run(t, hostname, func(c *scene) {
			facts(func(f *live.NodeFacts) { f.Hostname = hostname })(c)
			for _, r := range restarts {
				do(c, func(ctx context.Context, boot string) error { return r.run(ctx, c, boot) }, c.bootID(w1), unavailable(cause))
			}
			act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(w1), Components: newerKubelet}, unavailable(cause))
			act(c, c.InstallTalos, talosact.InstallInput{NodeWorkInput: on(w1), Image: c.installer("v1.13.9")}, unavailable(cause))
			do(c, c.StopControlPlanes, talosact.StopControlPlanesInput{Ref: ref, Nodes: workers[:1]}, unavailable(cause))
			n := c.observe(w1).Nodes[0]
			c.want(n.Silent && n.BootID == "" && strings.Contains(n.Problem, cause), n)
			c.want(c.sent("") == 0 && len(c.asked("Pull")) == 0, c.asked(""))
		})
	}
	small.run(t, "both are named after Talos", func(c *scene) {
		in := talosact.RebootInput{NodeWorkInput: on(w1), BootID: c.bootID(w1)}
		in.Target.Node.Name = "talos-w1"
		facts(func(f *live.NodeFacts) { f.Hostname = "talos-w2" })(c)
		do(c, c.RebootNode, in, unavailable("talos-w2 answers at"))
	})
}
