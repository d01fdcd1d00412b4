package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// takeBack applies a file whose plan has these texts. The cluster has to be healthy afterwards.
func takeBack(l *lives.Life, f lives.File, planned ...string) {
	l.T.Helper()
	l.Heal()
	l.File, l.Forecast = f, nil
	p := l.Run("plan", "-f", "-")
	for _, text := range planned {
		if p.Code != 0 || !strings.Contains(p.Out, text) {
			l.T.Errorf("ichor plan exits with %d, and is to say %q:\n%s%s", p.Code, text, p.Out, p.ErrOut)
		}
	}
	l.Ichor("apply", "-f", "-", "--yes")
	if why := l.Unhealthy(); why != "" {
		l.T.Fatal(why)
	}
	l.Ichor("status", lives.Demo, "--drift")
}

func TestRemovalOfGroupIsTakenBack(t *testing.T) {
	for name, tc := range map[string]struct {
		end                       func(*lives.Life)
		sysctl, talos, kubernetes int
	}{
		"cancelled":                         {end: (*lives.Life).Cancel},
		"terminated, with a patch for them": {end: (*lives.Life).Terminate, sysctl: 1},
		"with a patch and a newer Talos":    {end: (*lives.Life).Cancel, sysctl: 1, talos: 1},
		"with a newer Talos and Kubernetes": {end: (*lives.Life).Cancel, talos: 1, kubernetes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			lives.ByHand(t, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
				f, node := l.File, l.Machines(lives.Batch)[0].Name
				l.RemoveUntilDrain()
				tc.end(l)
				f.Sysctl, f.Talos, f.Kubernetes = tc.sysctl, tc.talos, tc.kubernetes
				takeBack(l, f, "its removal is canceled", "group batch: is paused for a removal")
				if l.IsPaused(lives.Batch) || l.Machines(lives.Batch)[0].Name != node {
					l.T.Errorf("the group is paused: %t, and has %s in place of %s", l.IsPaused(lives.Batch), l.Machines(lives.Batch)[0].Name, node)
				}
			})
		})
	}
}

func TestPauseOfPeopleOutlastsRemoval(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		f := l.File
		for _, first := range []bool{true, false} {
			if first {
				l.Ichor("pause", lives.Demo+"/"+lives.Batch)
			}
			l.RemoveUntilDrain()
			if !first {
				l.Ichor("pause", lives.Demo+"/"+lives.Batch)
			}
			l.Cancel()
			if takeBack(l, f); !l.IsPaused(lives.Batch) {
				l.T.Errorf("the pause has ended; it was there before the removal: %t", first)
			}
			l.Ichor("resume", lives.Demo+"/"+lives.Batch)
			l.Pass(time.Minute)
		}
	})
}

func TestGroupReturnsAfterItsEnd(t *testing.T) {
	for name, end := range map[string]func(*lives.Life){
		"it has deleted its machine": func(l *lives.Life) {
			l.Heal()
			l.Soon("the group ends", func() bool {
				return strings.Contains(l.Run("group", lives.Demo+"/"+lives.Batch, "-o", "json").Out, `"ending"`)
			})
			l.Terminate()
		},
		"it was terminated": func(l *lives.Life) {
			l.Terminate()
			l.Must(l.Temporal.Dial(l.Options).TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Batch), "", "by a person"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			lives.ByHand(t, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
				f := l.File
				l.RemoveUntilDrain()
				end(l)
				takeBack(l, f)
			})
		})
	}
}

// terminateShrinking begins to remove control planes, and terminates that when one has come so far.
func terminateShrinking(l *lives.Life, until func(world.Machine) bool) {
	l.Deliver(lives.File{Planes: 1, Max: 3})
	l.Soon("a control plane is being removed", func() bool { return slices.ContainsFunc(l.Machines(lives.Planes), until) })
	l.Terminate()
}

func TestRemovalOfControlPlaneIsTakenBack(t *testing.T) {
	f := lives.File{Planes: 3, Max: 3}
	lives.ByHand(t, f, func(l *lives.Life) {
		terminateShrinking(l, func(m world.Machine) bool { return m.Cordoned })
		l.File, l.Forecast = f, nil
		l.Says("is cordoned for a removal", "plan", "-f", "-")
		advice.Follow(l.T, l.Agreeing("status", lives.Demo), "is cordoned for a removal", remedy.ReleaseNodes(remedy.File))
		takeBack(l, f)
	})
}

func TestRemovalFromEtcdFailsTheFormerFile(t *testing.T) {
	f := lives.File{Planes: 3, Max: 3}
	lives.ByHand(t, f, func(l *lives.Life) {
		terminateShrinking(l, func(m world.Machine) bool { return !m.EtcdMember })
		l.File = f
		if a := l.Run("apply", "-f", "-", "--yes"); a.Code != 1 || !strings.Contains(a.Out, "ichor replace demo demo-cp-") {
			l.T.Fatalf("ichor apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		all := l.Machines(lives.Planes)
		left := all[slices.IndexFunc(all, func(m world.Machine) bool { return !m.EtcdMember })].Name
		advice.Follow(l.T, l.Consenting("status", lives.Demo, "--drift"), "has left etcd", remedy.ReplaceMember(lives.Demo, left))
		takeBack(l, f)
	})
}
