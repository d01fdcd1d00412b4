package lives

import (
	"testing"
	"testing/synctest"
)

// afterCreation runs a fixed story on a cluster that people have created by hand.
func afterCreation(t *testing.T, name string, f file, story func(*life)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newLife(t, nil)
			defer func() {
				if t.Failed() {
					t.Log(l.story())
				}
			}()
			l.deliver(f)
			l.await("the cluster is ready", func() bool { return l.steady })
			story(l)
		})
	})
}

// applyNow applies a file. That has to end with exit code 0, and with a healthy cluster that is as the file says.
func (l *life) applyNow(f file) {
	l.t.Helper()
	l.disturb()
	l.file = f
	l.consent(f)
	l.ichor("apply", "-f", "-", "--yes")
	if how := l.unhealthy(); how != "" {
		l.t.Fatal("the file is said to be applied, but " + how)
	}
}

func TestCureAfterALaterSuccess(t *testing.T) {
	for name, sysctl := range map[string]int{"the patch is reverted": 0, "with another edit": 1} {
		afterCreation(t, name, file{planes: 1, max: 3, batch: true}, func(l *life) {
			f := l.file
			f.breaks = planes
			l.deliver(f)
			l.await("the control plane is broken", func() bool { return !l.machines(planes)[0].Ready })
			l.cancel()
			f.batch = false
			l.deliver(f)
			l.succeeds()
			f.breaks, f.sysctl = "", sysctl
			l.applyNow(f)
		})
	}
}

func TestCureComesBeforeMoreControlPlanes(t *testing.T) {
	for name, tc := range map[string]struct {
		grown  bool
		planes int
	}{
		"the revert asks for three":                  {planes: 3},
		"a second has failed, and three are wanted":  {grown: true, planes: 3},
		"a second has failed, and one is wanted too": {grown: true, planes: 1},
	} {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			f := l.file
			f.breaks = planes
			l.deliver(f)
			l.await("the control plane is broken", func() bool { return !l.machines(planes)[0].Ready })
			l.cancel()
			if tc.grown {
				f.planes = 3
				l.deliver(f)
				l.await("a second one votes", func() bool { return len(l.machines(planes)) == 2 && l.machines(planes)[1].EtcdMember })
				l.cancel()
			}
			f.breaks, f.planes = "", tc.planes
			l.applyNow(f)
		})
	}
}
