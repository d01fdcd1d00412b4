package lives

import (
	"testing"
	"time"
)

// Each story has two faults at once, after which the first advice has to lead to a whole cluster.
func TestFirstAdviceAfterTwoFaults(t *testing.T) {
	three, upgraded := File{Planes: 3, Max: 3}, func(l *Life) {
		f := l.File
		f.Talos++
		l.Deliver(f)
		l.Pass(20 * time.Second)
	}
	for _, c := range []struct {
		name   string
		file   File
		strike func(l *Life, planes []string)
	}{
		{"one control plane is deleted and one hangs", three, func(l *Life, planes []string) {
			l.Suffers(planes[0], IsDeleted)
			l.Suffers(planes[1], Hangs)
		}},
		{"one control plane is deleted and one is stopped", three, func(l *Life, planes []string) {
			l.Suffers(planes[0], IsDeleted)
			l.Suffers(planes[1], IsStopped)
		}},
		{"a zone goes down in an upgrade", File{Planes: 3, Max: 3, Zones: true}, func(l *Life, _ []string) {
			l.WatchZones()
			upgraded(l)
			l.ZoneGoesDown(CloudZones[0])
		}},
		{"repair finds the flavor of a control plane sold out", File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *Life, planes []string) {
			l.Suffers(planes[0], Hangs)
			l.SellOut(l.File.flavorOf(Planes))
			l.Pass(15 * time.Minute)
		}},
	} {
		AfterCreation(t, c.name, c.file, func(l *Life) {
			l.Ichor("backup", Demo)
			c.strike(l, l.Names(Planes))
			l.Pass(5 * time.Minute)
			l.FollowFirstAdvice()
			l.WantWhole()
		})
	}
}
