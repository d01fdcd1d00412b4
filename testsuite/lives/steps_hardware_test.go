package lives

import (
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// hardwareFails stops a machine of a small pool, at rest or in the middle of a change.
func (l *life) hardwareFails() {
	if l.file.planes == 3 && oneOf(l, true, false) {
		l.controlPlaneDies()
	} else {
		l.oneDies(workers, 1)
	}
	l.pass(oneOf(l, time.Minute, 15*time.Minute))
	l.putRight()
}

// exchangeParts gives each dead machine of a small pool what it needs, or gives it up. From then on, people only do what Ichor advises.
func (l *life) exchangeParts() {
	for _, name := range slices.Sorted(maps.Keys(l.dead)) {
		mac, uuid, serial := l.small.part()
		hasDisk := slices.ContainsFunc(l.ownMachines(), func(m world.Machine) bool { return m.Name == name })
		fault := oneOf(l, "dead machine", "new system disk", "new mainboard")
		if !l.isMember(name) { // a change has removed it, and mendDirty brings it back
			continue
		}
		l.say("Machine %s: %s.", name, fault)
		l.small.counts[fault]++
		switch fault {
		case "dead machine":
			l.small.scrapped[name] = true
			continue
		case "new mainboard":
			l.world.NewMainboard(name, mac, uuid)
			l.seen.machines[name] = true
		}
		if fault == "new system disk" || !hasDisk {
			l.world.NewSystemDisk(name, serial, talosVersions[0])
		}
	}
	l.pass(2 * time.Minute)
	l.await("the advice brings the dead nodes back, or others", func() bool {
		l.heed()
		maps.DeleteFunc(l.dead, func(name string, _ bool) bool {
			return !l.isMember(name) || slices.ContainsFunc(l.ownMachines(), func(m world.Machine) bool { return m.Name == name && m.Ready })
		})
		return len(l.dead) == 0
	})
	maps.DeleteFunc(l.seen.machines, func(name string, _ bool) bool { return !l.isMember(name) })
}

// bootDeadPlanes gives a restore on a small pool its machines.
func (l *life) bootDeadPlanes() {
	for _, name := range slices.Sorted(maps.Keys(l.dead)) {
		if l.small != nil && groupOf(name) == planes {
			l.world.BootISO(name, talosVersions[0], nil)
		}
	}
}

// mayReinstall wants a small pool at rest, on which a change needs no help.
func mayReinstall(l *life) int {
	return when(l.small != nil && l.steady && !l.file.limits.waits() && !l.ledger.paused(), 12)
}

// reinstall gives one node a new machine by a command, or all of a group by a setting. The group may lack one at a time.
func (l *life) reinstall() {
	l.heal()
	group := workers
	if l.file.planes == 3 {
		group = oneOf(l, planes, workers)
	}
	l.disturb()
	l.floor[group]--
	if oneOf(l, true, false) {
		l.say("A node is reinstalled.")
		l.small.counts["reinstalled by a command"]++
		l.ichor("replace", demo, l.present(oneOf(l, l.names(group)...)), "--detach")
		oneOf(l, func() {}, l.killWorker)()
		l.succeeds()
	} else {
		l.say("The file is edited: another size of EPHEMERAL for group %s.", group)
		l.small.counts["reinstalled by a setting"]++
		for _, name := range l.names(group) {
			l.ledger.of(name).named = true
		}
		f := l.file
		f.ephemeral[slices.Index(groups, group)]++
		l.disrupt(f)
		l.forecast = nil
		l.pass(oneOf(l, time.Minute, 3*time.Minute))
		oneOf(l, func() {}, l.killWorker)()
	}
	l.putRight()
}
