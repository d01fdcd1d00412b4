package lives

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// racksOf are the zones of the groups of a File with Zones on a pool. On a cloud all groups have CloudZones.
var (
	racksOf    = map[string][]string{Planes: {"r1", "r2", "r3"}, Workers: {"r1", "r2"}}
	CloudZones = []string{"eu-central-1a", "eu-central-1b", "eu-central-1c"}
)

// flavorsOnAWS stand for Flavors.
var flavorsOnAWS = []string{"t3.medium", "t3.large"}

// onAWS says so of a file with zones on a cloud: private networks of cloudscale.ch do not span zones.
func (f File) onAWS() bool { return f.Zones && !f.Pool }

// flavorOf returns that of a group on a cloud, and of the worker nodes on a pool.
func (f File) flavorOf(group string) string {
	i := When(group == Workers, f.Flavor)
	if f.onAWS() {
		return flavorsOnAWS[i]
	}
	return Flavors[i]
}

func (f File) zonesOf(group string) []string {
	if f.Pool {
		return racksOf[group]
	}
	return CloudZones
}

// inZones turns the text of a file into that with zones.
func (f File) inZones(text string) string {
	for _, g := range groups {
		begin := map[bool]string{true: "controlPlane: {", false: "{name: " + g + ", "}[g == Planes]
		if zones := f.zonesOf(g); zones != nil {
			text = strings.Replace(text, begin, begin+"zones: ["+strings.Join(zones, ", ")+"], ", 1)
		}
	}
	if f.Pool {
		return text
	}
	return strings.NewReplacer("provider: cloudscale, zone: lpg1", "provider: aws, zone: "+CloudZones[0], "10.200.0.0/24", "10.200.0.0/16",
		Flavors[0], flavorsOnAWS[0], Flavors[1], flavorsOnAWS[1]).Replace(text)
}

// intoRacks puts the machines of a pool into the racks of their groups, in turn.
func intoRacks(pool []cluster.PoolMachine) {
	for i, m := range pool {
		if all := racksOf[GroupOf(m.Name)]; all != nil {
			pool[i].Zone = all[i%len(all)]
		}
	}
}

// zones judges the spread of a life by where its machines stand.
type zones struct {
	// pool is nil on a cloud.
	pool []cluster.PoolMachine
	// of has the zone of each machine that was seen.
	of map[string]string
	// groups have what has happened since each was last at rest.
	groups map[string]*spread
	events int
}

type spread struct {
	// size and used, which counts the machines of each zone, are those at rest.
	size int
	used map[string]int
	// unwell are the machines that were last seen without a ready node.
	unwell map[string]bool
	// excused are the zones that have lacked capacity, or may have seemed to be down.
	excused map[string]bool
	// pinned says that a node has had a local volume, so that another had to go.
	pinned bool
}

func newSpread(size int, used map[string]int) *spread {
	return &spread{size: size, used: used, unwell: map[string]bool{}, excused: map[string]bool{}}
}

func newZones(pool []cluster.PoolMachine) *zones {
	z := &zones{pool: pool, of: map[string]string{}, groups: map[string]*spread{Planes: newSpread(0, nil), Workers: newSpread(0, nil)}}
	for _, m := range pool {
		z.of[m.Name] = m.Zone
	}
	return z
}

// check demands that the zones of a group at rest are even, or no less even than before, apart from those that are excused.
func (z *zones) check(l *Life) {
	if z == nil {
		return
	}
	events := l.ownEvents()
	for _, e := range events[z.events:] {
		if s := z.groups[GroupOf(e.Machine)]; e.Kind == world.Deleted && !e.Alive && s != nil {
			s.unwell[e.Machine] = true
		}
	}
	z.events = len(events)
	for _, group := range []string{Planes, Workers} {
		s, all, used := z.groups[group], l.Machines(group), map[string]int{}
		rests := l.Idle() && len(all) <= l.File.most(group) && len(all) == len(l.Names(group))
		for _, m := range all {
			if z.pool == nil {
				z.of[m.Name] = m.Zone
			}
			if delete(s.unwell, m.Name); !m.Ready {
				s.unwell[m.Name] = true
			}
			used[z.of[m.Name]]++
			rests = rests && m.Ready && !m.Cordoned
		}
		s.pinned = s.pinned || len(l.pinned) > 0
		for _, zone := range l.File.zonesOf(group) {
			s.excused[zone] = s.excused[zone] || l.Poisoned || z.lacksCapacity(l, group, zone)
		}
		if !rests {
			continue
		}
		if uneven := z.judge(l, group, len(all), used); uneven == "" {
			z.groups[group] = newSpread(len(all), used)
		} else if group != Workers || len(all) <= l.WorkerGroup().Target { // a pause keeps a replaced machine beside its successor
			l.T.Fatal(uneven)
		}
	}
}

// judge says what is wrong with the machines of each zone at rest. Two broken machines may mean that their zone is down, and a group that
// shrinks takes broken ones first.
func (z *zones) judge(l *Life, group string, size int, used map[string]int) string {
	s := z.groups[group]
	broken := map[string]int{}
	for name := range s.unwell {
		broken[z.of[name]]++
	}
	judged := slices.DeleteFunc(slices.Clone(l.File.zonesOf(group)), func(zone string) bool { return s.excused[zone] || broken[zone] >= 2 })
	allowed := max(1, skew(s.used, judged)) + When(s.pinned || len(broken) > 0, max(0, s.size-size))
	if skew(used, judged) <= allowed {
		return ""
	}
	return fmt.Sprintf("group %s has its machines in %v, after %v, although %v had capacity; %v were not ready",
		group, used, s.used, judged, slices.Sorted(maps.Keys(s.unwell)))
}

// skew is the difference between the fullest and the emptiest of some zones.
func skew(used map[string]int, zones []string) (most int) {
	for _, a := range zones {
		for _, b := range zones {
			most = max(most, used[a]-used[b])
		}
	}
	return most
}

// lacksCapacity reports whether a zone may refuse a machine of a group now. A cloud's capacity can return between two zones' answers.
// On a pool, one rack without a spare holds up the others' turns.
func (z *zones) lacksCapacity(l *Life, group, zone string) bool {
	if z.pool == nil {
		return l.soldOut == zone || l.soldOut == l.File.flavorOf(group) || l.faults[world.NoCapacity]
	}
	all, racks := l.Machines(group), racksOf[group]
	flavor := map[string]string{Planes: Planes, Workers: l.File.flavorOf(Workers)}[group]
	return slices.ContainsFunc(racks, func(rack string) bool {
		working := 0
		for _, e := range z.pool {
			alive := slices.ContainsFunc(all, func(m world.Machine) bool { return m.Name == e.Name && m.Alive })
			working += When(e.Zone == rack && e.Flavor == flavor && (alive || l.World.Box(e.Name).Maintenance), 1)
		}
		return working <= (min(len(all), l.File.most(group))+len(racks)-1)/len(racks)
	})
}

// WatchZones makes the spread of a cluster on a cloud an invariant.
func (l *Life) WatchZones() { l.zones = newZones(nil) }

// SellOut leaves one flavor or zone without capacity; empty for none.
func (l *Life) SellOut(what string) {
	l.zones.check(l)
	if l.soldOut = what; what != "" {
		l.Say("%s is sold out.", what)
		l.Disturb()
	}
	l.World.SellOut(what)
}

// ZoneGoesDown lets the machines of a zone hang for good, and the cloud refuse new ones there.
func (l *Life) ZoneGoesDown(zone string) {
	l.SellOut(zone)
	for _, m := range l.OwnMachines() {
		if m.Zone == zone && !l.Dead[m.Name] {
			l.Suffers(m.Name, Hangs)
		}
	}
}
