package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// pinVolume gives a node a local volume until people put things right. The world sees to it that its machine is not deleted.
func (l *Life) pinVolume() {
	serving := slices.DeleteFunc(l.OwnMachines(), func(m world.Machine) bool { return !m.Ready || m.Cordoned })
	if len(serving) == 0 {
		return
	}
	name := oneOf(l, serving...).Name
	l.Say("Node %s gets a local volume.", name)
	l.Disturb()
	l.Forecast, l.pinned = nil, append(l.pinned, name)
	l.World.PinVolume(name, Claim)
}

func (l *Life) outage() {
	f, d := oneOf(l, world.StoreAway, world.CloudAway, world.GitAway, world.CreatesUnanswered), oneOf(l, time.Minute, 12*time.Minute)
	l.Say("For %s %s.", d, f)
	l.World.Set(f, true)
	if l.Without(d); f != world.StoreAway { // without the store, commands report nothing and no server starts
		l.checkPagesInOutage()
	}
	l.World.Set(f, false)
}

func (l *Life) workerNodeDies() { l.oneDies(Workers, 2) }

func (l *Life) controlPlaneDies() { l.oneDies(Planes, 3) }

// oneDies kills a machine of a group that has so many ready ones.
func (l *Life) oneDies(group string, least int) {
	var ready []string
	for _, m := range l.Machines(group) {
		if m.Ready {
			ready = append(ready, m.Name)
		}
	}
	if len(ready) < least {
		return
	}
	name, strike := oneOf(l, ready...), l.World.Kill
	text := "hangs"
	if oneOf(l, true, false) {
		text, strike = "is deleted in the cloud's panel", l.World.Vanish
	}
	l.Say("Machine %s %s.", name, text)
	l.Dies(name, strike)
}
