package lives

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The record has the spec of a cancelled change, so only the nodes can say which of them still have to reboot.
func TestPlanNamesTheRebootsThatAreLeft(t *testing.T) {
	afterCreation(t, "after a cancelled change", file{planes: 1, max: 3}, func(l *life) {
		v, before := volumes{life: l}, len(l.world.Events())
		f := l.file
		f.env++
		l.deliver(f)
		l.await("a node has rebooted", func() bool { return l.effectsSince(before).Rebooted > 0 })
		l.cancel()
		l.await("the change has ended", l.idle)
		done, left := l.machines(workers)[0], l.machines(workers)[1]
		if left.Boots > done.Boots { // the two were created at once, in either order
			done, left = left, done
		}
		reboots := "drains and reboots " + left.Name

		v.with(f.String(), 0, "plan -f -", "machine configs: "+reboots+"\n", left.Name+": another machine config; the recorded one needs a reboot")
		v.with(f.String(), 0, "plan -f - -o markdown", "deletes, replaces or reboots", reboots)
		more := f
		more.sysctl++
		v.with(more.String(), 0, "plan -f -", reboots+"; changes "+l.machines(planes)[0].Name)
		more = f
		more.kubernetes++
		v.with(more.String(), 0, "plan -f -", reboots)
		more = f
		more.env--
		v.with(more.String(), 0, "plan -f -", "machine configs: drains and reboots "+done.Name+"\n")

		before = len(l.world.Events())
		l.applyNow(f)
		if did := l.effectsSince(before); did != (effects{Rebooted: 1}) {
			l.t.Errorf("the change did %+v", did)
		}
		f.kubernetes, f.sysctl = 1, 1
		if a := l.runWith(f.String(), "plan", "-f", "-"); a.code != 0 || strings.Contains(a.out, "reboots") {
			l.t.Errorf("the plan of a change that needs no reboot exits with %d:\n%s", a.code, a.out)
		}
	})
}

func TestPreflightKnowsTheDrainsForConfigs(t *testing.T) {
	afterCreation(t, "with a stuck budget", file{planes: 1, max: 3}, func(l *life) {
		v, first := volumes{life: l}, l.file
		f := first
		f.env++
		l.applyNow(f)
		l.world.Set(world.BudgetIsStuck, true)
		budget := ":\n  default/web: " + string(world.BudgetIsStuck)

		v.with(first.String(), 0, "plan -f -", "Warnings"+budget, "drains and reboots")
		f.sysctl++
		v.with(f.String(), 0, "plan -f -", "Warnings"+budget)
		f.env++
		v.with(f.String(), exitConflict, "plan -f -", "Problems"+budget)
	})
}
