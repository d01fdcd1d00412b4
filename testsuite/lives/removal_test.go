package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// byHand tells a fixed story about a cluster that people have created from a file.
func byHand(t *testing.T, f file, story func(*life)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		defer func() {
			if t.Failed() || testing.Verbose() {
				t.Log(l.story())
			}
		}()
		l.deliver(f)
		l.await("the cluster is ready", func() bool { return l.steady })
		story(l)
	})
}

// soon waits for a moment that may last only an instant.
func (l *life) soon(what string, now func() bool) {
	l.t.Helper()
	for end := time.Now().Add(time.Hour); !now(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			l.t.Fatal("not after an hour: " + what)
		}
	}
}

// removeUntilDrain applies a file without the group batch, and returns when a budget blocks the drain.
func (l *life) removeUntilDrain() {
	f := l.file
	f.batch = false
	l.world.Set(world.BudgetBlocks, true)
	l.deliver(f)
	l.await("the node is cordoned", func() bool { return l.machines(batch)[0].Cordoned })
	l.pass(time.Minute)
}

// takeBack applies a file whose plan has these texts. The cluster has to be healthy afterwards.
func (l *life) takeBack(f file, planned ...string) {
	l.t.Helper()
	l.heal()
	l.file, l.forecast = f, nil
	p := l.run("plan", "-f", "-")
	for _, text := range planned {
		if p.code != 0 || !strings.Contains(p.out, text) {
			l.t.Errorf("ichor plan exits with %d, and is to say %q:\n%s%s", p.code, text, p.out, p.errOut)
		}
	}
	l.ichor("apply", "-f", "-", "--yes")
	if why := l.unhealthy(); why != "" {
		l.t.Fatal(why)
	}
	l.ichor("status", demo, "--drift")
}

func (l *life) isPaused(group string) bool {
	return strings.Contains(l.run("group", demo+"/"+group, "-o", "json").out, `"paused"`)
}

func TestRemovalOfGroupIsTakenBack(t *testing.T) {
	for name, tc := range map[string]struct {
		end                       func(*life)
		sysctl, talos, kubernetes int
	}{
		"cancelled":                         {end: (*life).cancel},
		"terminated, with a patch for them": {end: (*life).terminate, sysctl: 1},
		"with a patch and a newer Talos":    {end: (*life).cancel, sysctl: 1, talos: 1},
		"with a newer Talos and Kubernetes": {end: (*life).cancel, talos: 1, kubernetes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			byHand(t, file{planes: 1, max: 3, batch: true}, func(l *life) {
				f, node := l.file, l.machines(batch)[0].Name
				l.removeUntilDrain()
				tc.end(l)
				f.sysctl, f.talos, f.kubernetes = tc.sysctl, tc.talos, tc.kubernetes
				l.takeBack(f, "its removal is canceled", "group batch: is paused for a removal")
				if l.isPaused(batch) || l.machines(batch)[0].Name != node {
					l.t.Errorf("the group is paused: %t, and has %s in place of %s", l.isPaused(batch), l.machines(batch)[0].Name, node)
				}
			})
		})
	}
}

func TestPauseOfPeopleOutlastsRemoval(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, batch: true}, func(l *life) {
		f := l.file
		for _, first := range []bool{true, false} {
			if first {
				l.ichor("pause", demo+"/"+batch)
			}
			l.removeUntilDrain()
			if !first {
				l.ichor("pause", demo+"/"+batch)
			}
			l.cancel()
			if l.takeBack(f); !l.isPaused(batch) {
				l.t.Errorf("the pause has ended; it was there before the removal: %t", first)
			}
			l.ichor("resume", demo+"/"+batch)
			l.pass(time.Minute)
		}
	})
}

func TestGroupReturnsAfterItsEnd(t *testing.T) {
	for name, end := range map[string]func(*life){
		"it has deleted its machine": func(l *life) {
			l.heal()
			l.soon("the group ends", func() bool { return strings.Contains(l.run("group", demo+"/"+batch, "-o", "json").out, `"ending"`) })
			l.terminate()
		},
		"it was terminated": func(l *life) {
			l.terminate()
			l.must(l.temporal.Dial(l.options).TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, batch), "", "by a person"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			byHand(t, file{planes: 1, max: 3, batch: true}, func(l *life) {
				f := l.file
				l.removeUntilDrain()
				end(l)
				l.takeBack(f)
			})
		})
	}
}

// terminateShrinking begins to remove control planes, and terminates that when one has come so far.
func (l *life) terminateShrinking(until func(world.Machine) bool) {
	l.deliver(file{planes: 1, max: 3})
	l.soon("a control plane is being removed", func() bool { return slices.ContainsFunc(l.machines(planes), until) })
	l.terminate()
}

func TestRemovalOfControlPlaneIsTakenBack(t *testing.T) {
	f := file{planes: 3, max: 3}
	byHand(t, f, func(l *life) {
		l.terminateShrinking(func(m world.Machine) bool { return m.Cordoned })
		l.file, l.forecast = f, nil
		l.says("is cordoned for a removal", "plan", "-f", "-")
		advice.Follow(l.t, l.agreeing("status", demo), "is cordoned for a removal", remedy.ReleaseNodes(remedy.File))
		l.takeBack(f)
	})
}

func TestRemovalFromEtcdFailsTheFormerFile(t *testing.T) {
	f := file{planes: 3, max: 3}
	byHand(t, f, func(l *life) {
		l.terminateShrinking(func(m world.Machine) bool { return !m.EtcdMember })
		l.file = f
		if a := l.run("apply", "-f", "-", "--yes"); a.code != 1 || !strings.Contains(a.out, "ichor replace demo demo-cp-") {
			l.t.Fatalf("ichor apply exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		all := l.machines(planes)
		left := all[slices.IndexFunc(all, func(m world.Machine) bool { return !m.EtcdMember })].Name
		advice.Follow(l.t, l.consenting("status", demo, "--drift"), "has left etcd", remedy.ReplaceMember(demo, left))
		l.takeBack(f)
	})
}
