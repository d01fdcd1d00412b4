package lives

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// smallPool has three control planes, two worker nodes and no spare machine. Each has an encrypted volume on a second disk.
type smallPool struct {
	cluster.Pool
	// parts counts the machines, disks and mainboards that people have bought.
	parts int
	// scrapped are the machines that are dead for good.
	scrapped map[string]bool
	// counts has how often each fault and each kind of advice has come, in all lives.
	counts map[string]int
}

// volumeKeys outlast less and less.
var volumeKeys = []string{
	"{slot: 0, static: {passphrase: open}}", "{slot: 0, nodeID: {}}", "{slot: 0, static: {passphrase: open}, lockToState: true}", LockedKey,
}

// withSpares is a weight for what needs more machines than a small pool has.
func withSpares(weight int) func(*Life) int {
	return func(l *Life) int { return When(l.small == nil, weight) }
}

func (l *Life) provideSmallPool() {
	s := l.small
	s.Pool, s.scrapped = cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind}, map[string]bool{}
	l.File.Planes, l.File.Max, l.File.Batch, l.File.volumeKey = 3, 2, false, oneOf(l, volumeKeys...)
	if s.counts["small pool"]++; oneOf(l, true, true, false) {
		s.Spec.Network = &cluster.PoolNetwork{Gateway: "10.200.0.1", Nameservers: []string{"10.200.0.1"}}
		s.counts["fixed addresses"]++
	}
	l.Say("The pool has no spare machine. Its volumes have the key %s. Its addresses are fixed: %t.", l.File.volumeKey, s.Spec.Network != nil)
	for _, group := range []string{Planes, Planes, Planes, Workers, Workers} {
		l.buyMachine(group)
	}
	l.writePool(s.Pool)
}

// part returns the identifiers of new hardware.
func (s *smallPool) part() (mac, uuid, serial string) {
	s.parts++
	return fmt.Sprintf("02:00:00:00:00:%02x", s.parts), fmt.Sprintf("4c4c4544-0042-3510-8052-%012d", s.parts), fmt.Sprintf("SYSTEM-%d-A", s.parts)
}

// buyMachine boots one, and adds its entry.
func (l *Life) buyMachine(group string) {
	s := l.small
	mac, uuid, serial := s.part()
	m := cluster.PoolMachine{
		Name: fmt.Sprintf("box-%s-%d", group, s.parts), Address: fmt.Sprint("10.200.0.", 10+s.parts), MAC: mac, UUID: uuid,
		Flavor: map[string]string{Planes: Planes, Workers: Flavors[0]}[group], Disk: cluster.DiskBySerial + serial,
	}
	if s.Spec.Network != nil {
		m.StaticAddress = fmt.Sprint("10.200.0.", 100+s.parts)
	}
	s.Spec.Machines = append(s.Spec.Machines, m)
	l.World.AddBox(world.Box{
		Name: m.Name, Address: m.Address, MAC: mac, UUID: uuid, Talos: TalosVersions[0], Shuffles: true,
		Disks: []world.Disk{{Serial: fmt.Sprintf("DATA-%d-A", s.parts)}, {Serial: serial}},
	})
}

// entry is nil if the pool lacks a machine.
func (s *smallPool) entry(name string) *cluster.PoolMachine {
	if i := slices.IndexFunc(s.Spec.Machines, func(m cluster.PoolMachine) bool { return m.Name == name }); i >= 0 {
		return &s.Spec.Machines[i]
	}
	return nil
}

func (s *smallPool) isScrapped(name string) bool { return s != nil && s.scrapped[name] }

// unfit says how a node of a small pool differs from its entry, or that it lacks its volume; it is empty otherwise.
func (l *Life) unfit(m world.Machine) string {
	if l.small == nil {
		return ""
	}
	switch e, v := l.small.entry(m.Name), l.World.Volume(m.Name, DataVolume); {
	case e == nil || e.MAC != l.World.Box(m.Name).MAC:
		return m.Name + " has no entry with its MAC address"
	case e.StaticAddress != "" && e.StaticAddress != m.Private:
		return m.Name + " has the address " + m.Private
	case !v.Mounted || !v.Encrypted:
		return fmt.Sprintf("the volume of %s is %+v", m.Name, v)
	}
	return ""
}

// exchangeParts gives each dead machine of a small pool what it needs, or gives it up. From then on, people only do what Ichor advises.
func (l *Life) exchangeParts() {
	for _, name := range slices.Sorted(maps.Keys(l.Dead)) {
		mac, uuid, serial := l.small.part()
		hasDisk := slices.ContainsFunc(l.OwnMachines(), func(m world.Machine) bool { return m.Name == name })
		fault := oneOf(l, "dead machine", "new system disk", "new mainboard")
		if !l.isMember(name) { // a change has removed it, and mendDirty brings it back
			continue
		}
		l.Say("Machine %s: %s.", name, fault)
		l.small.counts[fault]++
		switch fault {
		case "dead machine":
			l.small.scrapped[name] = true
			continue
		case "new mainboard":
			l.World.NewMainboard(name, mac, uuid)
			l.seen.machines[name] = true
		}
		if fault == "new system disk" || !hasDisk {
			l.World.NewSystemDisk(name, serial, TalosVersions[0])
		}
	}
	l.Pass(2 * time.Minute)
	l.Await("the advice brings the dead nodes back, or others", func() bool {
		l.heed()
		maps.DeleteFunc(l.Dead, func(name string, _ bool) bool {
			return !l.isMember(name) || slices.ContainsFunc(l.OwnMachines(), func(m world.Machine) bool { return m.Name == name && m.Ready })
		})
		return len(l.Dead) == 0
	})
	maps.DeleteFunc(l.seen.machines, func(name string, _ bool) bool { return !l.isMember(name) })
}

// bootDeadPlanes gives a restore on a small pool its machines.
func (l *Life) bootDeadPlanes() {
	for _, name := range slices.Sorted(maps.Keys(l.Dead)) {
		if l.small != nil && GroupOf(name) == Planes {
			l.World.BootISO(name, TalosVersions[0], nil)
		}
	}
}
