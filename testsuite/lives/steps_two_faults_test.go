package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// hasTwoFaults says which lives draw two faults at once: five of thirteen, unless they have waves or a pool. A draw would change all other lives.
func hasTwoFaults(seed uint64) bool { return slices.Contains([]uint64{0, 1, 2, 10, 12}, seed%13) }

// hasZones says which lives have several: three of those five, and every third on a pool.
func hasZones(seed uint64, onPool bool) bool {
	if onPool {
		return seed%3 == 1
	}
	return seed%13 <= 2 && seed%wavesEvery != 0
}

func mayHaveTwoFaults(l *Life) int {
	return When(l.twoFaults && l.waves == nil && !l.OnPool, 15+When(l.Steady, 30))
}

// struckEdits are the changes that two faults may meet.
var struckEdits = []Edit{
	{"another sysctl", always(1), func(f *File) { f.Sysctl++ }},
	{"another environment of the worker nodes", always(2), func(f *File) { f.Env++ }},
	{"another flavor", always(2), func(f *File) { f.Flavor = 1 - f.Flavor }},
	{"1 control plane for 3, or 3 for 1", mayAddPlanes, func(f *File) { f.Planes = 4 - f.Planes }},
	{"a newer Talos", func(l *Life) int { return When(l.File.Talos+1 < len(TalosVersions), 2) }, func(f *File) { f.Talos++ }},
	{"a newer Kubernetes", func(l *Life) int { return When(l.File.Kubernetes == 0, 1) }, func(f *File) { f.Kubernetes++ }},
}

// twoFaultsStrike hits a cluster at rest or in a change. People notice at once or later, and do what Ichor says first.
func (l *Life) twoFaultsStrike() {
	if !l.Steady || l.File != l.lastGood() || l.ledger.paused() {
		l.PutRight()
	}
	l.Heal()
	l.Ichor("backup", Demo)
	if oneOf(l, true, false) {
		l.disrupt(l.edited(struckEdits))
		l.Pass(oneOf(l, 0, 20*time.Second, time.Minute))
	}
	l.machineFails()
	l.Pass(oneOf(l, 0, 0, 20*time.Second, 3*time.Minute))
	zone := oneOf(l, CloudZones...)
	switch second := oneOf(l, "machine", "machine", "machine", "flavor", "zone", "zone is down"); {
	case second == "flavor":
		l.SellOut(l.File.flavorOf(oneOf(l, Planes, Workers)))
	case second == "zone" && l.hasZones:
		l.SellOut(zone)
	case second == "zone is down" && l.hasZones:
		l.ZoneGoesDown(zone)
	default:
		l.machineFails()
	}
	l.Pass(oneOf(l, 5*time.Minute, 5*time.Minute, 17*time.Minute))
	l.FollowFirstAdvice()
	l.PutRight()
}

func (l *Life) machineFails() {
	if all := slices.DeleteFunc(l.OwnMachines(), func(m world.Machine) bool { return !m.Ready || l.Dead[m.Name] }); len(all) > 0 {
		l.Suffers(oneOf(l, all...).Name, oneOf(l, Hangs, Hangs, IsStopped, IsDeleted))
	}
}
