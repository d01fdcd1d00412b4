package lives

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// isSmall says which lives on a pool have a small one: three of five. A draw would change the others.
func isSmall(seed uint64) bool { return seed%5%2 == 0 }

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
	"{slot: 0, static: {passphrase: open}}", "{slot: 0, nodeID: {}}", "{slot: 0, static: {passphrase: open}, lockToState: true}", lockedKey,
}

// withSpares is a weight for what needs more machines than a small pool has.
func withSpares(weight int) func(*life) int {
	return func(l *life) int { return when(l.small == nil, weight) }
}

func (l *life) provideSmallPool() {
	s := l.small
	s.Pool, s.scrapped = cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind}, map[string]bool{}
	l.file.planes, l.file.max, l.file.batch, l.file.volumeKey = 3, 2, false, oneOf(l, volumeKeys...)
	if s.counts["small pool"]++; oneOf(l, true, true, false) {
		s.Spec.Network = &cluster.PoolNetwork{Gateway: "10.200.0.1", Nameservers: []string{"10.200.0.1"}}
		s.counts["fixed addresses"]++
	}
	l.say("The pool has no spare machine. Its volumes have the key %s. Its addresses are fixed: %t.", l.file.volumeKey, s.Spec.Network != nil)
	for _, group := range []string{planes, planes, planes, workers, workers} {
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
func (l *life) buyMachine(group string) {
	s := l.small
	mac, uuid, serial := s.part()
	m := cluster.PoolMachine{
		Name: fmt.Sprintf("box-%s-%d", group, s.parts), Address: fmt.Sprint("10.200.0.", 10+s.parts), MAC: mac, UUID: uuid,
		Flavor: map[string]string{planes: planes, workers: flavors[0]}[group], Disk: cluster.DiskBySerial + serial,
	}
	if s.Spec.Network != nil {
		m.StaticAddress = fmt.Sprint("10.200.0.", 100+s.parts)
	}
	s.Spec.Machines = append(s.Spec.Machines, m)
	l.world.AddBox(world.Box{
		Name: m.Name, Address: m.Address, MAC: mac, UUID: uuid, Talos: talosVersions[0], Shuffles: true,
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
func (l *life) unfit(m world.Machine) string {
	if l.small == nil {
		return ""
	}
	switch e, v := l.small.entry(m.Name), l.world.Volume(m.Name, dataVolume); {
	case e == nil || e.MAC != l.world.Box(m.Name).MAC:
		return m.Name + " has no entry with its MAC address"
	case e.StaticAddress != "" && e.StaticAddress != m.Private:
		return m.Name + " has the address " + m.Private
	case !v.Mounted || !v.Encrypted:
		return fmt.Sprintf("the volume of %s is %+v", m.Name, v)
	}
	return ""
}
