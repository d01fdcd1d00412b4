package upgrades

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// blockedBy waits until the change is blocked, with a text.
func blockedBy(l *lives.Life, text string) {
	l.T.Helper()
	l.Slowly("it is blocked", func() bool { return l.Idle() || l.Progress().Blocked != "" })
	l.WantTexts("the block", l.Progress().Blocked, text)
}

// endsUnblocked waits until the change has succeeded.
func endsUnblocked(l *lives.Life) {
	l.T.Helper()
	time.Sleep(time.Minute)
	l.Slowly("it ends", func() bool { return l.Idle() || l.Progress().Blocked != "" })
	if l.Busy() {
		l.T.Fatal("it is blocked: " + l.Progress().Blocked)
	}
	l.Succeeds()
}

// firstWith waits for an event of a kind, and returns its machine.
func firstWith(l *lives.Life, since int, kind world.Kind) string {
	l.T.Helper()
	at := -1
	l.Soon("a machine has its turn", func() bool {
		at = slices.IndexFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == kind })
		return at >= 0
	})
	return l.World.Events()[since+at].Machine
}

// No kubelet may be newer than an API server, so that the node cannot be skipped.
func TestFaultOfAControlPlaneCanBeAccepted(t *testing.T) {
	f := lives.File{Planes: 1, Max: 3, Network: "machine: {network: {interfaces: [{interface: eth1, dhcp: true}]}}"}
	lives.AfterCreation(t, "before Kubernetes", f, func(l *lives.Life) {
		plane, since := l.Names(lives.Planes)[0], len(l.World.Events())
		l.World.SetLinks(plane, live.Link{Name: "eth1"})
		l.File.Talos++
		l.File.Kubernetes++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		firstWith(l, since, world.Rebooted)
		l.World.SetLinks(plane, live.Link{Name: "eth1", Down: true})
		blockedBy(l, "its link eth1 is down")
		if a := l.Run("skip-node", lives.Demo, plane); a.Code == 0 {
			l.T.Fatal("its API server would stay behind: " + a.Out)
		}
		l.Cancel()

		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedBy(l, "its link eth1 is down")
		l.Says("is accepted as it is", "skip-node", lives.Demo, plane)
		endsUnblocked(l)
		if how := l.Differs(); how != "" {
			l.T.Fatal(how)
		}
	})
}
