package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// says runs a command whose output has to contain a text.
func (l *life) says(text string, args ...string) {
	l.t.Helper()
	if a := l.run(args...); !strings.Contains(a.out+a.errOut, text) {
		l.t.Fatalf("ichor %s does not say %q:\n%s%s", strings.Join(args, " "), text, a.out, a.errOut)
	}
}

// blockDrain changes the worker nodes until the drain of one is blocked, after so many have been changed. It returns that one and the other.
func (l *life) blockDrain(changed int) (draining, other string) {
	f := l.file
	f.env++
	if changed == 0 {
		lasting(world.BudgetBlocks)(l)
	}
	l.hasty = true
	l.deliver(f)
	has := func(m world.Machine) bool { return strings.Contains(m.Config, f.settings(workers)[1]) }
	for end := time.Now().Add(patience); changed > 0 && !slices.ContainsFunc(l.machines(workers), has) && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	lasting(world.BudgetBlocks)(l)
	l.await("a drain is blocked", func() bool { return l.progress().Blocked != "" })
	all := l.machines(workers)
	if all[1].Cordoned {
		slices.Reverse(all)
	}
	return all[0].Name, all[1].Name
}

func (l *life) exists(name string) bool {
	return slices.ContainsFunc(l.world.Machines(), func(m world.Machine) bool { return m.Name == name })
}

func TestRepairWhileAChangeWaits(t *testing.T) {
	afterCreation(t, "a worker node dies while the drain of another is blocked", file{planes: 1, max: 3}, func(l *life) {
		draining, other := l.blockDrain(0)
		l.dies(other, l.world.Kill)
		l.await("the dead node is replaced", func() bool { return !l.exists(other) })
		if !l.exists(draining) || l.progress().Blocked == "" {
			l.t.Fatal("the repair has ended the blocked drain")
		}
		l.heal()
		l.ichor("resume", demo)
		l.succeeds()
		if how := l.unhealthy(); how != "" {
			l.t.Fatal(how)
		}
	})

	afterCreation(t, "that node has got the change", file{planes: 1, max: 3}, func(l *life) {
		_, other := l.blockDrain(1)
		l.dies(other, l.world.Kill)
		l.pass(30 * time.Minute)
		l.says("has changed it, which may be the cause", "status", demo)
		l.cancel()
		l.ichor("replace", demo, other)
	})
}

func TestHigherMaxBesideAChangeThatWaits(t *testing.T) {
	afterCreation(t, "it is applied alone", file{planes: 1, max: 2}, func(l *life) {
		alone := l.file
		alone.max = 3
		both := alone
		both.sysctl, both.waits = 1, forApproval
		l.deliver(both)
		l.says("together with the node changes", "plan", "-f", "-")
		l.await("the change asks", func() bool { return l.progress().Asks != "" })
		l.cancel()
		l.file = alone
		l.says("at once", "plan", "-f", "-")
		l.applyNow(alone)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
	})
}
