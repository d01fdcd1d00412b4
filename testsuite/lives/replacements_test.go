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
		l.disturb()
		l.floor[workers] = 0
		zero := func(f file) string { return strings.Replace(f.String(), "min: 1", "min: 0", 1) }
		volumes{life: l}.with(zero(first), 0, "apply -f - --yes")
		l.ichor("scale", demo+"/"+workers, "--to", "0")
		l.await("the group is empty", func() bool { return len(l.machines(workers)) == 0 })
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.awaitThirdWorker()
		l.file = other
		volumes{life: l}.with(zero(other), 0, "apply -f - --yes")
		if how := l.unhealthy(); how != "" {
			l.t.Fatal("the file is said to be applied, but " + how)
		}
	})

	afterCreation(t, "the file is applied again while the last old machine drains", first, func(l *life) {
		l.deliver(other)
		old := func() []world.Machine {
			return slices.DeleteFunc(l.machines(workers), func(m world.Machine) bool { return m.Flavor == flavors[other.flavor] })
		}
		for len(old()) > 1 {
			time.Sleep(time.Second)
		}
		lasting(world.BudgetBlocks)(l)
		l.await("the last one drains", func() bool { return old()[0].Cordoned })
		l.cancel()
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		l.pass(3 * time.Minute)
		if out := l.run("status", demo).out; !l.busy() || !strings.Contains(out, "wait for machines that join or leave") {
			l.t.Fatalf("the change does not wait for %s:\n%s", old()[0].Name, out)
		}
		l.cancel()
		l.heal()
		l.applyForGood(other)
	})
}
