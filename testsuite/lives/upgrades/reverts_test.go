package upgrades

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestFixAfterALaterSuccess(t *testing.T) {
	for name, sysctl := range map[string]int{"the patch is reverted": 0, "with another edit": 1} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
			f := l.File
			f.Breaks = lives.Planes
			l.Deliver(f)
			l.Await("the control plane is broken", func() bool { return !l.Machines(lives.Planes)[0].Ready })
			l.Cancel()
			f.Batch = false
			l.Deliver(f)
			l.Succeeds()
			f.Breaks, f.Sysctl = "", sysctl
			l.ApplyNow(f)
		})
	}
}

func TestFixComesBeforeMoreControlPlanes(t *testing.T) {
	for name, tc := range map[string]struct {
		grown  bool
		planes int
	}{
		"the revert asks for three":                  {planes: 3},
		"a second has failed, and three are wanted":  {grown: true, planes: 3},
		"a second has failed, and one is wanted too": {grown: true, planes: 1},
	} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			f := l.File
			f.Breaks = lives.Planes
			l.Deliver(f)
			l.Await("the control plane is broken", func() bool { return !l.Machines(lives.Planes)[0].Ready })
			l.Cancel()
			if tc.grown {
				f.Planes = 3
				l.Deliver(f)
				l.Await("a second one votes", func() bool { return len(l.Machines(lives.Planes)) == 2 && l.Machines(lives.Planes)[1].EtcdMember })
				l.Cancel()
			}
			f.Breaks, f.Planes = "", tc.planes
			l.ApplyNow(f)
		})
	}
}
