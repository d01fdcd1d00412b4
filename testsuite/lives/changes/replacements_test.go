package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// applyForGood is applyNow, after which the cluster has to stay as it is.
func applyForGood(l *lives.Life, f lives.File) {
	l.T.Helper()
	l.ApplyNow(f)
	before := len(l.World.Events())
	l.Pass(15 * time.Minute)
	if did := l.EffectsSince(before); did != (lives.Effects{}) {
		l.T.Fatalf("after the file was applied: %+v", did)
	}
}

func withMinZero(text string) string { return strings.Replace(text, "min: 1", "min: 0", 1) }

// bootAll returns when the worker nodes are three machines that boot.
func bootAll(l *lives.Life) {
	l.Disturb()
	l.Floor[lives.Workers] = 0
	lives.Volumes{Life: l}.With(withMinZero(l.File.String()), 0, "apply -f - --yes")
	l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "0")
	l.Await("the group is empty", func() bool { return len(l.Machines(lives.Workers)) == 0 })
	l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
	l.AwaitThirdWorker()
}

// cancelAtLastDrain changes the flavor, and cancels that when a budget blocks the last old machine, whose name it returns.
func cancelAtLastDrain(l *lives.Life, f lives.File) string {
	l.Deliver(f)
	old := func() []world.Machine {
		return slices.DeleteFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Flavor == lives.Flavors[f.Flavor] })
	}
	l.Soon("one old machine is left", func() bool { return len(old()) == 1 })
	lives.Lasting(world.BudgetBlocks)(l)
	l.Await("the last one drains", func() bool { return old()[0].Cordoned })
	l.Cancel()
	return old()[0].Name
}

// awaitStep returns when the status of the running change shows a step.
func awaitStep(l *lives.Life, step string) {
	l.T.Helper()
	if !l.Within(5*time.Minute, func() bool { return l.Busy() && strings.Contains(l.Run("status", lives.Demo).Out, step) }) {
		l.T.Fatal("the change does not " + step)
	}
}

// skipEnds skips a machine, after which the change has to succeed soon.
func skipEnds(l *lives.Life, name string) {
	l.T.Helper()
	l.Ichor("skip-node", lives.Demo, name)
	if !l.Within(10*time.Minute, l.Idle) {
		l.T.Fatal("the change still waits")
	}
	l.Succeeds()
}

func TestFileMeetsAMachineInProgress(t *testing.T) {
	first := lives.File{Planes: 1, Max: 3}
	other := first
	other.Flavor = 1

	lives.AfterCreation(t, "a flavor is reverted while the surge machine boots", first, func(l *lives.Life) {
		l.Hasty = true
		l.Deliver(other)
		l.AwaitThirdWorker()
		l.Cancel()
		applyForGood(l, first)
	})

	lives.AfterCreation(t, "a flavor is changed while all machines of a group boot", first, func(l *lives.Life) {
		bootAll(l)
		l.File = other
		lives.Volumes{Life: l}.With(withMinZero(other.String()), 0, "apply -f - --yes")
		if how := l.Unhealthy(); how != "" {
			l.T.Fatal("the file is said to be applied, but " + how)
		}
	})

	lives.AfterCreation(t, "a patch needs new machines while all machines of a group boot", first, func(l *lives.Life) {
		bootAll(l)
		before := l.Machines(lives.Workers)
		const patch = "{inline: 'machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}'}, "
		text := strings.Replace(withMinZero(first.String()), "count: 2, patches: [", "count: 2, patches: ["+patch, 1)
		lives.Volumes{Life: l}.With(text, 0, "apply -f - --yes")
		for _, m := range l.Machines(lives.Workers) {
			if !encrypts(m.Config) || slices.ContainsFunc(before, func(o world.Machine) bool { return o.Name == m.Name }) {
				l.T.Errorf("%s was made without the patch", m.Name)
			}
		}
	})
}

func TestFileMeetsAMachineThatDrains(t *testing.T) {
	first, other := lives.File{Planes: 1, Max: 3}, lives.File{Planes: 1, Max: 3, Flavor: 1}

	lives.AfterCreation(t, "it prunes, and then waits", first, func(l *lives.Life) {
		cancelAtLastDrain(l, other)
		lives.Volumes{Life: l}.With(strings.ReplaceAll(other.String(), "name: settings", "name: others"), 0, "apply -f - --yes --prune --detach")
		awaitStep(l, "wait for machines that leave")
		if _, left := l.World.Objects(lives.Demo)["ConfigMap default/settings"]; left {
			l.T.Error("the change waits before it has pruned")
		}
		l.Heal()
		l.Succeeds()
		if n := len(l.Machines(lives.Workers)); n != 2 {
			l.T.Errorf("the change has ended with %d machines", n)
		}
	})

	lives.AfterCreation(t, "the machine is skipped", first, func(l *lives.Life) {
		name := cancelAtLastDrain(l, other)
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		awaitStep(l, "wait for machines that leave")
		skipEnds(l, name)
	})

	lives.AfterCreation(t, "its group is paused", first, func(l *lives.Life) {
		name := cancelAtLastDrain(l, other)
		l.Ichor("pause", lives.Demo+"/"+lives.Workers)
		lives.Volumes{Life: l}.With(other.String(), 0, "apply -f - --yes", "has not deleted "+name, "ichor resume demo/worker")
	})
}
