package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// talos114 is the index of Talos 1.14 in talosVersions.
const talos114 = 2

// breakByTalos begins an upgrade to a Talos on which components exit, cancels it, and returns the control plane that it has broken.
func (l *life) breakByTalos(talos int, exiting ...string) (node string) {
	var exits []components.Exit
	for _, c := range exiting {
		exits = append(exits, components.Exit{Component: c, Talos: talosVersions[talos]})
	}
	l.world.SetExits(exits...)
	f := l.file
	f.talos = talos
	l.deliver(f)
	l.await("a control plane runs the new Talos", func() bool {
		i := slices.IndexFunc(l.machines(planes), func(m world.Machine) bool { return m.Talos == talosVersions[talos] })
		if i >= 0 {
			node = l.machines(planes)[i].Name
		}
		return i >= 0
	})
	l.pass(2 * time.Minute)
	l.cancel()
	return node
}

// wantBackOn wants that all nodes work with a version of Talos.
func (l *life) wantBackOn(talos int) {
	l.t.Helper()
	l.file.talos = talos
	if how := l.unhealthy(); how != "" {
		l.t.Fatal(how)
	}
}

func TestRollbackOfABrokenNode(t *testing.T) {
	afterCreation(t, "the only control plane has neither etcd nor an API", file{planes: 1, max: 3}, func(l *life) {
		node := l.breakByTalos(talos114, "etcd", "kubelet")
		since, began := len(l.world.Events()), time.Now()
		var a answer
		l.losingResults([]string{"CheckRollback", "RollbackNode"}, func() { a = l.tell("rollback", demo, node, "--single-control-plane=false") })
		if took := time.Since(began); a.code != 0 || took > 10*time.Minute {
			l.t.Fatalf("after %s it exits with %d:\n%s%s", took, a.code, a.out, a.errOut)
		}
		l.wantTexts("the result", strings.Join(strings.Fields(a.out), " "), "was not drained")
		l.wantEvents(since, world.RolledBack, 1)
		l.wantBackOn(0)
	})

	afterCreation(t, "one of three is not drained against a budget", file{planes: 3, max: 3}, func(l *life) {
		node := l.breakByTalos(talos114, "etcd", "kubelet")
		l.world.Set(world.BudgetBlocks, true)
		l.ichor("rollback", demo, node)
		l.wantBackOn(0)
	})

	afterCreation(t, "all three break after their upgrade", file{planes: 3, max: 3}, func(l *life) {
		l.applyNow(file{planes: 3, max: 3, talos: 1})
		l.world.SetExits(components.Exit{Component: "etcd", Talos: talosVersions[1]})
		all := l.names(planes)
		l.disturb()
		for _, name := range all {
			l.world.Crash(name)
		}
		l.pass(2 * time.Minute)
		said := l.tell("rollback", demo, all[0]).out
		for range all[1:] {
			_, next, found := strings.Cut(strings.Join(strings.Fields(said), " "), "go on with: ")
			if !found {
				l.t.Fatalf("it does not name the next one:\n%s", said)
			}
			said = l.tell(strings.Fields(next)[1:4]...).out
		}
		for _, m := range l.machines(planes) {
			if !m.Ready || m.Talos != talosVersions[0] {
				l.t.Errorf("%s runs %s, and is ready: %t", m.Name, m.Talos, m.Ready)
			}
		}
	})
}

func TestRollbackWithAConfigOfTheNewerTalos(t *testing.T) {
	afterCreation(t, "a document and a field", file{planes: 1, max: 3}, func(l *life) {
		plain := file{planes: 1, max: 3, talos: talos114}
		l.applyNow(plain)
		for i, c := range []struct{ patch, named string }{
			{"{apiVersion: v1alpha1, kind: FilesystemTrimConfig, interval: 168h0m0s}", "document FilesystemTrimConfig"},
			{"{apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {useNTS: false}}", "field ntp.useNTS of TimeSyncConfig"},
		} {
			with, node := plain, l.names(workers)[i]
			with.network = c.patch
			l.applyNow(with)
			since := len(l.world.Events())
			p := l.consenting("rollback", demo, node)
			sees := p.Sees
			p.Sees = func() string { return strings.Join(strings.Fields(sees()), " ") }
			p.Types = func([]string) string {
				l.wantUntouched(since)
				l.applyNow(plain)
				return ""
			}
			advice.Follow(l.t, p, "Talos 1.13 cannot read the "+c.named, remedy.RemoveSettings())
			if m := l.machines(workers)[i]; !m.Ready || m.Talos != talosVersions[0] {
				l.t.Fatalf("%s runs %s, and is ready: %t", m.Name, m.Talos, m.Ready)
			}
		}
	})

	afterCreation(t, "a cluster that never ran the older one needs no flag", file{planes: 1, max: 3, talos: talos114}, func(l *life) {
		l.ichor("upgrade", demo, "--extensions", "siderolabs/qemu-guest-agent", "--yes")
		since := len(l.world.Events())
		l.ichor("rollback", demo, l.names(workers)[0])
		l.ichor("rollback", demo, l.names(planes)[0])
		l.wantEvents(since, world.RolledBack, 2)
	})

	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.network = "{apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {useNTS: false}}"
		l.answers(f, exitInvalid, "ntp.useNTS", "validate")
	})
}

func TestImportedClusterIsWarnedOfNTS(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 1, Patch: plainPatch}, 2, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		f.does(f.second())
		p := f.person(func() string {
			return "upgrade demo --single-control-plane --dry-run --talos " + talosVersions[talos114]
		})
		sees := p.Sees
		p.Sees = func() string { return strings.Join(strings.Fields(sees()), " ") }
		p.Types = func(words []string) string {
			patch := strings.Join(words[slices.Index(words, "patch")+1:], " ")
			f.edit("patches/all.yaml", "machine:\n", patch+"\n---\nmachine:\n")
			f.does("apply --yes --single-control-plane -f " + f.file())
			return ""
		}
		advice.Follow(f.t, p, "TCP port 4460", remedy.NameTimeServer())
	})
}
