package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The record has the spec of a cancelled change, so only the nodes can say which of them still have to reboot.
func TestPlanNamesTheRebootsThatAreLeft(t *testing.T) {
	lives.AfterCreation(t, "after a cancelled change", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		v, before := lives.Volumes{Life: l}, len(l.World.Events())
		f := l.File
		f.Env++
		l.Deliver(f)
		l.Await("a node has rebooted", func() bool { return l.EffectsSince(before).Rebooted > 0 })
		l.Cancel()
		l.Await("the change has ended", l.Idle)
		done, left := l.Machines(lives.Workers)[0], l.Machines(lives.Workers)[1]
		if left.Boots > done.Boots { // the two were created at once, in either order
			done, left = left, done
		}
		reboots := "drains and reboots " + left.Name

		v.With(f.String(), 0, "plan -f -", "machine configs: "+reboots+"\n", left.Name+": another machine config; the recorded one needs a reboot")
		v.With(f.String(), 0, "plan -f - -o markdown", "deletes, replaces or reboots", reboots)
		more := f
		more.Sysctl++
		v.With(more.String(), 0, "plan -f -", reboots+"; changes "+l.Machines(lives.Planes)[0].Name)
		more = f
		more.Kubernetes++
		v.With(more.String(), 0, "plan -f -", reboots)
		more = f
		more.Env--
		v.With(more.String(), 0, "plan -f -", "machine configs: drains and reboots "+done.Name+"\n")

		before = len(l.World.Events())
		l.ApplyNow(f)
		if did := l.EffectsSince(before); did != (lives.Effects{Rebooted: 1}) {
			l.T.Errorf("the change did %+v", did)
		}
		f.Kubernetes, f.Sysctl = 1, 1
		if a := l.RunWith(f.String(), "plan", "-f", "-"); a.Code != 0 || strings.Contains(a.Out, "reboots") {
			l.T.Errorf("the plan of a change that needs no reboot exits with %d:\n%s", a.Code, a.Out)
		}
	})
}

func TestPreflightKnowsTheDrainsForConfigs(t *testing.T) {
	lives.AfterCreation(t, "with a stuck budget", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		v, first := lives.Volumes{Life: l}, l.File
		f := first
		f.Env++
		l.ApplyNow(f)
		l.World.Set(world.BudgetIsStuck, true)
		budget := ":\n  default/web: " + string(world.BudgetIsStuck)

		v.With(first.String(), 0, "plan -f -", "Warnings"+budget, "drains and reboots")
		f.Sysctl++
		v.With(f.String(), 0, "plan -f -", "Warnings"+budget)
		f.Env++
		v.With(f.String(), lives.ExitConflict, "plan -f -", "Problems"+budget)
	})
}
