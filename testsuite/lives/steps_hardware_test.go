package lives

import (
	"slices"
	"time"
)

// hardwareFails stops a machine of a small pool, at rest or in the middle of a change.
func (l *Life) hardwareFails() {
	if l.File.Planes == 3 && oneOf(l, true, false) {
		l.controlPlaneDies()
	} else {
		l.oneDies(Workers, 1)
	}
	l.Pass(oneOf(l, time.Minute, 15*time.Minute))
	l.PutRight()
}

// mayReinstall wants a small pool at rest, on which a change needs no help.
func mayReinstall(l *Life) int {
	return When(l.small != nil && l.Steady && !l.File.Limits.waits() && !l.ledger.paused(), 12)
}

// reinstall gives one node a new machine by a command, or all of a group by a setting. The group may lack one at a time.
func (l *Life) reinstall() {
	l.Heal()
	group := Workers
	if l.File.Planes == 3 {
		group = oneOf(l, Planes, Workers)
	}
	l.Disturb()
	l.Floor[group]--
	if oneOf(l, true, false) {
		l.Say("A node is reinstalled.")
		l.small.counts["reinstalled by a command"]++
		l.Ichor("replace", Demo, l.present(oneOf(l, l.Names(group)...)), "--detach")
		oneOf(l, func() {}, l.killWorker)()
		l.Succeeds()
	} else {
		l.Say("The file is edited: another size of EPHEMERAL for group %s.", group)
		l.small.counts["reinstalled by a setting"]++
		for _, name := range l.Names(group) {
			l.ledger.of(name).named = true
		}
		f := l.File
		f.Ephemeral[slices.Index(groups, group)]++
		l.disrupt(f)
		l.Forecast = nil
		l.Pass(oneOf(l, time.Minute, 3*time.Minute))
		oneOf(l, func() {}, l.killWorker)()
	}
	l.PutRight()
}
