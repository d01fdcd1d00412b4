package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func namesItsAddress(m world.Machine) bool { return strings.Contains(m.Config, "- "+m.Public+"\n") }

// The world refuses a connection to a translated address unless the node's config names it.
func TestTranslatedAddresses(t *testing.T) {
	var whole export
	folder := t.TempDir()
	byHand(t, file{planes: 3, max: 3, translated: true}, func(l *life) {
		wantNamed := func(after string, count int) {
			l.t.Helper()
			all := l.world.Machines()
			if len(all) != count {
				l.t.Errorf("after %s there are %d machines, want %d", after, len(all), count)
			}
			for _, m := range all {
				if !m.Ready || !namesItsAddress(m) {
					l.t.Errorf("after %s, %s is ready: %t, and names its address: %t", after, m.Name, m.Ready, namesItsAddress(m))
				}
			}
			l.ichor("status", demo, "--drift")
		}
		wantNamed("the creation", 5)

		f := l.file
		f.sysctl, f.env, f.network = 1, 1, "machine: {certSANs: [nodes.example.com]}"
		l.applyNow(f)
		wantNamed("a change of patches", 5)

		f.talos, f.kubernetes, f.flavor, f.network = 2, 1, 1, ""
		l.applyNow(f)
		wantNamed("an upgrade with new machines", 5)

		l.ichor("rotate", demo, "talos-ca", "--yes")
		wantNamed("a rotation", 5)

		whole = l.export(folder, map[string]int{"confirmed": 5})

		l.ichor("backup", demo)
		l.delete()
		l.ichor("recover", demo, "--yes")
		wantNamed("the recovery", 5)

		silent := l.world.Machines()[4]
		l.world.Kill(silent.Name)
		e := l.export(l.t.TempDir()+"/some", map[string]int{"confirmed": 4, "unknown": 1})
		if !strings.Contains(e.read(l.t, "nodes/"+silent.Name+".yaml"), "- "+silent.Public+"\n") {
			l.t.Errorf("the exported config of a node that does not answer lacks its address %s", silent.Public)
		}
		l.delete()
	})
	if !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { whole.wantRegenerated(t, 7) }) // with a new node of each group
	}
}

// Machines need only the address of the endpoint, and boot while the cloud makes the rest of the load balancer.
func TestMachinesBesideTheLoadBalancer(t *testing.T) {
	begin := func(l *life) {
		l.world.Set(world.SlowListener, true)
		l.file = file{planes: 3, max: 3, translated: true}
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		time.Sleep(3 * time.Minute)
		if n := len(l.world.Machines()); n != 5 || !l.busy() {
			l.t.Fatalf("%d machines without the listener; the run goes on: %t", n, l.busy())
		}
	}
	beforeCreation(t, "it becomes ready", func(l *life) {
		begin(l)
		l.world.Set(world.SlowListener, false)
		l.await("the run ends", func() bool { return !l.busy() })
		l.wantWhole()
	})
	beforeCreation(t, "it fails", func(l *life) {
		l.world.SetExits(components.Exit{Component: upgradeplan.ComponentAPIServer}) // a cluster that serves on its nodes is kept
		begin(l)
		l.world.Set(world.FailedListener, true)
		l.await("the run ends", func() bool { return !l.busy() })
		if why := l.failure(l.latest()); !strings.Contains(why, "given it up") || len(l.world.Machines())+len(l.world.Resources()) > 0 {
			l.t.Errorf("after %q the cloud has %v and %v", why, l.world.Machines(), l.world.Resources())
		}
	})
}

// On such a cloud, machines may also have their public addresses on an interface.
func TestAddressesThatNeedNoName(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, translated: true}, func(l *life) {
		l.world.Set(world.SharedPublicNetwork, true)
		f := l.file
		f.flavor, f.sysctl = 1, 1
		l.applyNow(f)
		l.ichor("status", demo, "--drift")
		l.export(l.t.TempDir()+"/all", map[string]int{"confirmed": 3})
		for _, m := range l.world.Machines() {
			want := m.Group == planes // the others are new
			if got := namesItsAddress(m); got != want {
				l.t.Errorf("the config of %s names its address: %t, want %t", m.Name, got, want)
			}
		}
		l.delete()
	})
}
