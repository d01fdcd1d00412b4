package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// talos114 is the index of Talos 1.14 in talosVersions.
const talos114 = 2

// breakByTalos begins an upgrade to a Talos on which components exit, cancels it, and returns the control plane that it has broken.
func breakByTalos(l *lives.Life, talos int, exiting ...string) (node string) {
	var exits []components.Exit
	for _, c := range exiting {
		exits = append(exits, components.Exit{Component: c, Talos: lives.TalosVersions[talos]})
	}
	l.World.SetExits(exits...)
	f := l.File
	f.Talos = talos
	l.Deliver(f)
	l.Await("a control plane runs the new Talos", func() bool {
		i := slices.IndexFunc(l.Machines(lives.Planes), func(m world.Machine) bool { return m.Talos == lives.TalosVersions[talos] })
		if i >= 0 {
			node = l.Machines(lives.Planes)[i].Name
		}
		return i >= 0
	})
	l.Pass(2 * time.Minute)
	l.Cancel()
	return node
}

// wantBackOn wants that all nodes work with a version of Talos.
func wantBackOn(l *lives.Life, talos int) {
	l.T.Helper()
	l.File.Talos = talos
	if how := l.Unhealthy(); how != "" {
		l.T.Fatal(how)
	}
}

func TestRollbackOfABrokenNode(t *testing.T) {
	lives.AfterCreation(t, "the only control plane has neither etcd nor an API", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		node := breakByTalos(l, talos114, "etcd", "kubelet")
		since, began := len(l.World.Events()), time.Now()
		var a lives.Answer
		l.LosingResults([]string{"CheckRollback", "RollbackNode"}, func() { a = l.Tell("rollback", lives.Demo, node, "--single-control-plane=false") })
		if took := time.Since(began); a.Code != 0 || took > 10*time.Minute {
			l.T.Fatalf("after %s it exits with %d:\n%s%s", took, a.Code, a.Out, a.ErrOut)
		}
		l.WantTexts("the result", strings.Join(strings.Fields(a.Out), " "), "was not drained")
		l.WantEvents(since, world.RolledBack, 1)
		wantBackOn(l, 0)
	})

	lives.AfterCreation(t, "one of three is not drained against a budget", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		node := breakByTalos(l, talos114, "etcd", "kubelet")
		l.World.Set(world.BudgetBlocks, true)
		l.Ichor("rollback", lives.Demo, node)
		wantBackOn(l, 0)
	})

	lives.AfterCreation(t, "all three break after their upgrade", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		l.ApplyNow(lives.File{Planes: 3, Max: 3, Talos: 1})
		l.World.SetExits(components.Exit{Component: "etcd", Talos: lives.TalosVersions[1]})
		all := l.Names(lives.Planes)
		l.Disturb()
		for _, name := range all {
			l.World.Crash(name)
		}
		l.Pass(2 * time.Minute)
		said := l.Tell("rollback", lives.Demo, all[0]).Out
		for range all[1:] {
			_, next, found := strings.Cut(strings.Join(strings.Fields(said), " "), "go on with: ")
			if !found {
				l.T.Fatalf("it does not name the next one:\n%s", said)
			}
			said = l.Tell(strings.Fields(next)[1:4]...).Out
		}
		for _, m := range l.Machines(lives.Planes) {
			if !m.Ready || m.Talos != lives.TalosVersions[0] {
				l.T.Errorf("%s runs %s, and is ready: %t", m.Name, m.Talos, m.Ready)
			}
		}
	})
}

func TestRollbackWithAConfigOfTheNewerTalos(t *testing.T) {
	lives.AfterCreation(t, "a document and a field", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		plain := lives.File{Planes: 1, Max: 3, Talos: talos114}
		l.ApplyNow(plain)
		for i, c := range []struct{ patch, named string }{
			{"{apiVersion: v1alpha1, kind: FilesystemTrimConfig, interval: 168h0m0s}", "document FilesystemTrimConfig"},
			{"{apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {useNTS: false}}", "field ntp.useNTS of TimeSyncConfig"},
		} {
			with, node := plain, l.Machines(lives.Workers)[i].Name
			with.Network = c.patch
			l.ApplyNow(with)
			since := len(l.World.Events())
			p := l.Consenting("rollback", lives.Demo, node)
			sees := p.Sees
			p.Sees = func() string { return strings.Join(strings.Fields(sees()), " ") }
			p.Types = func([]string) string {
				l.WantUntouched(since)
				l.ApplyNow(plain)
				return ""
			}
			advice.Follow(l.T, p, "Talos 1.13 cannot read the "+c.named, remedy.RemoveSettings())
			if m := l.Machines(lives.Workers)[i]; !m.Ready || m.Talos != lives.TalosVersions[0] {
				l.T.Fatalf("%s runs %s, and is ready: %t", m.Name, m.Talos, m.Ready)
			}
		}
	})

	lives.AfterCreation(t, "a cluster that never ran the older one needs no flag", lives.File{Planes: 1, Max: 3, Talos: talos114}, func(l *lives.Life) {
		l.Ichor("upgrade", lives.Demo, "--extensions", "siderolabs/qemu-guest-agent", "--yes")
		since := len(l.World.Events())
		l.Ichor("rollback", lives.Demo, l.Names(lives.Workers)[0])
		l.Ichor("rollback", lives.Demo, l.Names(lives.Planes)[0])
		l.WantEvents(since, world.RolledBack, 2)
	})

	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Network = "{apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {useNTS: false}}"
		l.Answers(f, lives.ExitInvalid, "ntp.useNTS", "validate")
	})
}

func TestImportedClusterIsWarnedOfNTS(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 1, Patch: lives.PlainPatch}, 2, lives.OlderTalos, func(f *lives.Foreign) {
		f.Does(f.First(lives.Demo))
		f.Does(f.Second())
		p := f.Person(func() string {
			return "upgrade demo --single-control-plane --dry-run --talos " + lives.TalosVersions[talos114]
		})
		sees := p.Sees
		p.Sees = func() string { return strings.Join(strings.Fields(sees()), " ") }
		p.Types = func(words []string) string {
			patch := strings.Join(words[slices.Index(words, "patch")+1:], " ")
			f.Edit("patches/all.yaml", "machine:\n", patch+"\n---\nmachine:\n")
			f.Does("apply --yes --single-control-plane -f " + f.File())
			return ""
		}
		advice.Follow(f.T, p, "TCP port 4460", remedy.NameTimeServer())
	})
}
