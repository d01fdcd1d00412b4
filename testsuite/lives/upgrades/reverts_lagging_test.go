package upgrades

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// breakControlPlane applies a file with a patch that breaks the only one, and cancels that change.
func breakControlPlane(l *lives.Life, f lives.File) {
	f.Breaks = lives.Planes
	l.Deliver(f)
	l.Await("the control plane is broken", func() bool { return strings.Contains(l.Machines(lives.Planes)[0].Config, world.Broken) })
	l.Cancel()
}

// wantFixFirst plans and applies a file, which has to fix the control plane before it changes a node with older versions.
func wantFixFirst(l *lives.Life, f lives.File) {
	l.T.Helper()
	l.File = f
	planned := l.Plan()
	l.ApplyNow(f)
	events := l.World.Events()[planned.Events:]
	if first := events[slices.IndexFunc(events, func(e world.Event) bool { return e.By.WorkflowID != "" })]; first.Kind != world.Applied ||
		lives.GroupOf(first.Machine) != lives.Planes {
		l.T.Errorf("it begins with %s", first)
	}
	if planned.Refused() {
		l.T.Errorf("the plan exits with %d", planned.Code)
	}
	l.CheckLimits(planned)
}

func TestFixComesBeforeOlderNodesAreUpgraded(t *testing.T) {
	lives.AfterCreation(t, "a group whose removal is taken back has missed Kubernetes", lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		f := l.File
		l.RemoveUntilDrain()
		l.Cancel()
		l.Heal()
		f.Batch, f.Kubernetes = false, 1
		breakControlPlane(l, f)
		if got := l.Machines(lives.Batch)[0].Kubelet; got != lives.KubernetesVersions[0] {
			l.T.Fatalf("the group has not been left out: %s", got)
		}
		f.Batch = true
		wantFixFirst(l, f)
	})
	lives.AfterCreation(t, "the broken control plane and a worker node are rolled back", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Talos = 1
		breakControlPlane(l, f)
		l.Ichor("rollback", lives.Demo, l.Names(lives.Workers)[0])
		l.Try("rollback", lives.Demo, l.Names(lives.Planes)[0]) // it does not get ready
		if got := l.Machines(lives.Planes)[0].Talos; got != lives.TalosVersions[0] {
			l.T.Fatalf("the control plane runs %s", got)
		}
		wantFixFirst(l, f)
	})
}
