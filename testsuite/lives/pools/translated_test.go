package pools

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/tool"
)

func namesItsAddress(m world.Machine) bool { return strings.Contains(m.Config, "- "+m.Public+"\n") }

// The world refuses a connection to a translated address unless the node's config names it.
func TestTranslatedAddresses(t *testing.T) {
	var whole lives.Export
	folder := t.TempDir()
	lives.ByHand(t, lives.File{Planes: 3, Max: 3, Translated: true}, func(l *lives.Life) {
		wantNamed := func(after string, count int) {
			l.T.Helper()
			all := l.World.Machines()
			if len(all) != count {
				l.T.Errorf("after %s there are %d machines, want %d", after, len(all), count)
			}
			for _, m := range all {
				if !m.Ready || !namesItsAddress(m) {
					l.T.Errorf("after %s, %s is ready: %t, and names its address: %t", after, m.Name, m.Ready, namesItsAddress(m))
				}
			}
			l.Ichor("status", lives.Demo, "--drift")
		}
		wantNamed("the creation", 5)

		f := l.File
		f.Sysctl, f.Env, f.Network = 1, 1, "machine: {certSANs: [nodes.example.com]}"
		l.ApplyNow(f)
		wantNamed("a change of patches", 5)

		f.Talos, f.Kubernetes, f.Flavor, f.Network = 2, 1, 1, ""
		l.ApplyNow(f)
		wantNamed("an upgrade with new machines", 5)

		l.Ichor("rotate", lives.Demo, "talos-ca", "--yes")
		wantNamed("a rotation", 5)

		whole = l.Export(folder, map[string]int{"confirmed": 5})

		l.Ichor("backup", lives.Demo)
		l.Delete()
		l.Ichor("recover", lives.Demo, "--yes")
		wantNamed("the recovery", 5)

		silent := l.World.Machines()[4]
		l.World.Kill(silent.Name)
		e := l.Export(l.T.TempDir()+"/some", map[string]int{"confirmed": 4, "unknown": 1})
		if !strings.Contains(e.Read(l.T, "nodes/"+silent.Name+".yaml"), "- "+silent.Public+"\n") {
			l.T.Errorf("the exported config of a node that does not answer lacks its address %s", silent.Public)
		}
		l.Delete()
	})
	if tool.Talosctl && !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { whole.WantRegenerated(t, 7) }) // with a new node of each group
	}
}

// Machines need only the address of the endpoint, and boot while the cloud makes the rest of the load balancer.
func TestMachinesBesideTheLoadBalancer(t *testing.T) {
	begin := func(l *lives.Life) {
		l.World.Set(world.SlowListener, true)
		l.File = lives.File{Planes: 3, Max: 3, Translated: true}
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		time.Sleep(3 * time.Minute)
		if n := len(l.World.Machines()); n != 5 || !l.Busy() {
			l.T.Fatalf("%d machines without the listener; the run goes on: %t", n, l.Busy())
		}
	}
	lives.BeforeCreation(t, "it becomes ready", func(l *lives.Life) {
		begin(l)
		l.World.Set(world.SlowListener, false)
		l.Await("the run ends", func() bool { return !l.Busy() })
		l.WantWhole()
	})
	lives.BeforeCreation(t, "it fails", func(l *lives.Life) {
		l.World.SetExits(components.Exit{Component: upgradeplan.ComponentAPIServer}) // a cluster that serves on its nodes is kept
		begin(l)
		l.World.Set(world.FailedListener, true)
		l.Await("the run ends", func() bool { return !l.Busy() })
		if why := l.Failure(l.Latest()); !strings.Contains(why, "given it up") || len(l.World.Machines())+len(l.World.Resources()) > 0 {
			l.T.Errorf("after %q the cloud has %v and %v", why, l.World.Machines(), l.World.Resources())
		}
	})
}

// On such a cloud, machines may also have their public addresses on an interface.
func TestAddressesThatNeedNoName(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Translated: true}, func(l *lives.Life) {
		l.World.Set(world.SharedPublicNetwork, true)
		f := l.File
		f.Flavor, f.Sysctl = 1, 1
		l.ApplyNow(f)
		l.Ichor("status", lives.Demo, "--drift")
		l.Export(l.T.TempDir()+"/all", map[string]int{"confirmed": 3})
		for _, m := range l.World.Machines() {
			want := m.Group == lives.Planes // the others are new
			if got := namesItsAddress(m); got != want {
				l.T.Errorf("the config of %s names its address: %t, want %t", m.Name, got, want)
			}
		}
		l.Delete()
	})
}
