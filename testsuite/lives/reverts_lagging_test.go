package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// breakControlPlane applies a file with a patch that breaks the only one, and cancels that change.
func (l *life) breakControlPlane(f file) {
	f.breaks = planes
	l.deliver(f)
	l.await("the control plane is broken", func() bool { return strings.Contains(l.machines(planes)[0].Config, world.Broken) })
	l.cancel()
}

// wantCureFirst plans and applies a file, which has to cure the control plane before it changes a node with older versions.
func (l *life) wantCureFirst(f file) {
	l.t.Helper()
	l.file = f
	planned := l.plan()
	l.applyNow(f)
	events := l.world.Events()[planned.events:]
	if first := events[slices.IndexFunc(events, func(e world.Event) bool { return e.By.WorkflowID != "" })]; first.Kind != world.Applied ||
		groupOf(first.Machine) != planes {
		l.t.Errorf("it begins with %s", first)
	}
	if planned.refused() {
		l.t.Errorf("the plan exits with %d", planned.code)
	}
	l.checkLimits(planned)
}

func TestCureComesBeforeOlderNodesAreUpgraded(t *testing.T) {
	afterCreation(t, "a group whose removal is taken back has missed Kubernetes", file{planes: 1, max: 3, batch: true}, func(l *life) {
		f := l.file
		l.removeUntilDrain()
		l.cancel()
		l.heal()
		f.batch, f.kubernetes = false, 1
		l.breakControlPlane(f)
		if got := l.machines(batch)[0].Kubelet; got != kubernetesVersions[0] {
			l.t.Fatalf("the group has not been left out: %s", got)
		}
		f.batch = true
		l.wantCureFirst(f)
	})
	afterCreation(t, "the broken control plane and a worker node are rolled back", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.talos = 1
		l.breakControlPlane(f)
		l.ichor("rollback", demo, l.names(workers)[0])
		l.try("rollback", demo, l.names(planes)[0]) // it does not get ready
		if got := l.machines(planes)[0].Talos; got != talosVersions[0] {
			l.t.Fatalf("the control plane runs %s", got)
		}
		l.wantCureFirst(f)
	})
}
