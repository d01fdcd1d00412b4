package lives

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// racksOf are the zones of the groups of a File with racks.
var racksOf = map[string][]string{Planes: {"r1", "r2", "r3"}, Workers: {"r1", "r2"}}

// racks judges the spread of a life on a pool by where its machines stand.
type racks struct {
	pool []cluster.PoolMachine
	// groups have what has happened since each was last at rest.
	groups map[string]*spread
	events int
}

type spread struct {
	// size and skew are those at rest. The skew is the difference between the fullest and the emptiest rack.
	size, skew int
	// unwell are the machines that were last seen without a ready node.
	unwell map[string]bool
	// forced says that a rack has had no spare, or that patches have broken nodes.
	forced bool
}

// newRacks puts the machines of a pool into the racks of their groups, in turn.
func newRacks(pool []cluster.PoolMachine) *racks {
	for i, m := range pool {
		if all := racksOf[GroupOf(m.Name)]; all != nil {
			pool[i].Zone = all[i%len(all)]
		}
	}
	return &racks{pool: pool, groups: map[string]*spread{Planes: {unwell: map[string]bool{}}, Workers: {unwell: map[string]bool{}}}}
}

// check demands that a group at rest is even, or no less even than before. People may name the machines by which it shrinks,
// and two broken machines may mean that a rack is down.
func (r *racks) check(l *Life) {
	if r == nil {
		return
	}
	events := l.ownEvents()
	for _, e := range events[r.events:] {
		if e.Kind == world.Deleted && !e.Alive && r.groups[GroupOf(e.Machine)] != nil {
			r.groups[GroupOf(e.Machine)].unwell[e.Machine] = true
		}
	}
	r.events = len(events)
	for _, group := range []string{Planes, Workers} {
		s, all := r.groups[group], l.Machines(group)
		rests := l.Idle() && len(all) <= l.File.most(group)
		for _, m := range all {
			if delete(s.unwell, m.Name); !m.Ready {
				s.unwell[m.Name] = true
			}
			rests = rests && m.Ready && !m.Cordoned
		}
		used, short := r.count(l, group, all)
		if s.forced = s.forced || short || l.Poisoned; !rests {
			continue
		}
		skew := slices.Max(used) - slices.Min(used)
		if skew > max(1, s.skew)+max(0, s.size-len(all)) && !s.forced && len(s.unwell) < 2 {
			l.T.Fatalf("group %s has %v machines in the racks %v, although each has a spare", group, used, racksOf[group])
		}
		*s = spread{size: len(all), skew: skew, unwell: map[string]bool{}}
	}
}

// count returns the number of a group's machines in each rack, and whether one has too few working machines for its share and a replacement.
func (r *racks) count(l *Life, group string, all []world.Machine) (used []int, short bool) {
	flavor, n := map[string]string{Planes: Planes, Workers: Flavors[l.File.Flavor]}[group], len(racksOf[group])
	for _, rack := range racksOf[group] {
		members, working := 0, 0
		for _, e := range r.pool {
			if i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == e.Name }); e.Zone == rack {
				members += When(i >= 0, 1)
				working += When(e.Flavor == flavor && (i >= 0 && all[i].Alive || l.World.Box(e.Name).Maintenance), 1)
			}
		}
		used, short = append(used, members), short || working <= (min(len(all), l.File.most(group))+n-1)/n
	}
	return used, short
}
