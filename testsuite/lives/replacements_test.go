package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// awaitThirdWorker returns as soon as the cloud has a third machine for the worker nodes.
func (l *life) awaitThirdWorker() {
	for end := time.Now().Add(patience); len(l.machines(workers)) < 3; time.Sleep(time.Second) {
		if time.Now().After(end) {
			l.t.Fatal("no machine is created")
		}
	}
}

// applyForGood is applyNow, after which the cluster has to stay as it is.
func (l *life) applyForGood(f file) {
	l.t.Helper()
	l.applyNow(f)
	before := len(l.world.Events())
	l.pass(15 * time.Minute)
	if did := l.effectsSince(before); did != (effects{}) {
		l.t.Fatalf("after the file was applied: %+v", did)
	}
}

func withMinZero(text string) string { return strings.Replace(text, "min: 1", "min: 0", 1) }

// bootAll returns when the worker nodes are three machines that boot.
func (l *life) bootAll() {
	l.disturb()
	l.floor[workers] = 0
	volumes{life: l}.with(withMinZero(l.file.String()), 0, "apply -f - --yes")
	l.ichor("scale", demo+"/"+workers, "--to", "0")
	l.await("the group is empty", func() bool { return len(l.machines(workers)) == 0 })
	l.ichor("scale", demo+"/"+workers, "--to", "3")
	l.awaitThirdWorker()
}

// cancelAtLastDrain changes the flavor, and cancels that when a budget blocks the last old machine, whose name it returns.
func (l *life) cancelAtLastDrain(f file) string {
	l.deliver(f)
	old := func() []world.Machine {
		return slices.DeleteFunc(l.machines(workers), func(m world.Machine) bool { return m.Flavor == flavors[f.flavor] })
	}
	l.soon("one old machine is left", func() bool { return len(old()) == 1 })
	lasting(world.BudgetBlocks)(l)
	l.await("the last one drains", func() bool { return old()[0].Cordoned })
	l.cancel()
	return old()[0].Name
}

// awaitStep returns when the status of the running change shows a step.
func (l *life) awaitStep(step string) {
	l.t.Helper()
	if !l.within(5*time.Minute, func() bool { return l.busy() && strings.Contains(l.run("status", demo).out, step) }) {
		l.t.Fatal("the change does not " + step)
	}
}

// skipEnds skips a machine, after which the change has to succeed soon.
func (l *life) skipEnds(name string) {
	l.t.Helper()
	l.ichor("skip-node", demo, name)
	if !l.within(10*time.Minute, l.idle) {
		l.t.Fatal("the change still waits")
	}
	l.succeeds()
}

func TestFileMeetsAMachineInProgress(t *testing.T) {
	first := file{planes: 1, max: 3}
	other := first
	other.flavor = 1

	afterCreation(t, "a flavor is reverted while the surge machine boots", first, func(l *life) {
		l.hasty = true
		l.deliver(other)
		l.awaitThirdWorker()
		l.cancel()
		l.applyForGood(first)
	})

	afterCreation(t, "a flavor is changed while all machines of a group boot", first, func(l *life) {
		l.bootAll()
		l.file = other
		volumes{life: l}.with(withMinZero(other.String()), 0, "apply -f - --yes")
		if how := l.unhealthy(); how != "" {
			l.t.Fatal("the file is said to be applied, but " + how)
		}
	})

	afterCreation(t, "a patch needs new machines while all machines of a group boot", first, func(l *life) {
		l.bootAll()
		before := l.machines(workers)
		const patch = "{inline: 'machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}'}, "
		text := strings.Replace(withMinZero(first.String()), "count: 2, patches: [", "count: 2, patches: ["+patch, 1)
		volumes{life: l}.with(text, 0, "apply -f - --yes")
		for _, m := range l.machines(workers) {
			if !encrypts(m.Config) || slices.ContainsFunc(before, func(o world.Machine) bool { return o.Name == m.Name }) {
				l.t.Errorf("%s was made without the patch", m.Name)
			}
		}
	})
}

func TestFileMeetsAMachineThatDrains(t *testing.T) {
	first, other := file{planes: 1, max: 3}, file{planes: 1, max: 3, flavor: 1}

	afterCreation(t, "it prunes, and then waits", first, func(l *life) {
		l.cancelAtLastDrain(other)
		volumes{life: l}.with(strings.ReplaceAll(other.String(), "name: settings", "name: others"), 0, "apply -f - --yes --prune --detach")
		l.awaitStep("wait for machines that leave")
		if _, left := l.world.Objects(demo)["ConfigMap default/settings"]; left {
			l.t.Error("the change waits before it has pruned")
		}
		l.heal()
		l.succeeds()
		if n := len(l.machines(workers)); n != 2 {
			l.t.Errorf("the change has ended with %d machines", n)
		}
	})

	afterCreation(t, "the machine is skipped", first, func(l *life) {
		name := l.cancelAtLastDrain(other)
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		l.awaitStep("wait for machines that leave")
		l.skipEnds(name)
	})

	afterCreation(t, "its group is paused", first, func(l *life) {
		name := l.cancelAtLastDrain(other)
		l.ichor("pause", demo+"/"+workers)
		volumes{life: l}.with(other.String(), 0, "apply -f - --yes", "has not deleted "+name, "ichor resume demo/worker")
	})
}
