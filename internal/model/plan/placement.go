package plan

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Place is a flavor in a zone. On a pool, a zone is whatever its file names so, such as a rack.
type Place struct {
	Flavor string `json:"flavor,omitempty"`
	Zone   string `json:"zone"`
}

// Spread is how the machines of one group are spread over zones. It decides where a new one goes, and from where one is removed.
type Spread struct {
	zones map[string]ZoneCount
	all   ZoneCount
}

// ZoneCount counts machines of one zone.
type ZoneCount struct {
	// Staying exist or are being created, and are neither being replaced nor removed.
	Staying int
	// Ready have a ready node. Broken have lost that, or were created lately and never had one.
	Ready, Broken int
}

func (c ZoneCount) plus(o ZoneCount) ZoneCount {
	return ZoneCount{Staying: c.Staying + o.Staying, Ready: c.Ready + o.Ready, Broken: c.Broken + o.Broken}
}

// Add counts machines of a zone.
func (s *Spread) Add(zone string, c ZoneCount) {
	if s.zones == nil {
		s.zones = map[string]ZoneCount{}
	}
	s.zones[zone], s.all = s.zones[zone].plus(c), s.all.plus(c)
}

// brokenInAnOutage is how many machines of a zone have to be broken before the zone gets the blame. One is a fault of that machine.
const brokenInAnOutage = 2

// isDown reports whether nothing works in a zone. A fault that the other zones have, too, is not the zone's.
func (s *Spread) isDown(zone string) bool {
	c := s.zones[zone]
	return c.Ready == 0 && c.Broken >= brokenInAnOutage && (s.all.Ready > 0 || s.all.Broken == c.Broken)
}

// compare is negative if fewer machines stay in zone a than in b.
func (s *Spread) compare(a, b string) int { return s.zones[a].Staying - s.zones[b].Staying }

// Place returns the place of a new machine; false if the cloud has refused all options. Zones that are down come last. Otherwise it takes the
// first option that is left, and of its zones the one with the fewest machines. Among equal zones it prefers near, which is that
// of the machine's predecessor and so of its pods' volumes, and then the first.
func (s *Spread) Place(options []cluster.Placement, refused []Place, near string) (Place, bool) {
	type candidate struct {
		Place
		option int
	}
	var left []candidate
	for i, o := range options {
		for _, zone := range o.Zones {
			if p := (Place{Flavor: o.Flavor, Zone: zone}); !slices.Contains(refused, p) {
				left = append(left, candidate{p, i})
			}
		}
	}
	if len(left) == 0 {
		return Place{}, false
	}
	return slices.MinFunc(left, func(a, b candidate) int {
		return cmp.Or(yes(s.isDown(a.Zone))-yes(s.isDown(b.Zone)), a.option-b.option, s.compare(a.Zone, b.Zone), yes(b.Zone == near)-yes(a.Zone == near))
	}).Place, true
}

func yes(b bool) int {
	if b {
		return 1
	}
	return 0
}
