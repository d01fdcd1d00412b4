package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// spreads reports whether a change between normalised specs spreads control planes anew. A pool may have no machines for that.
func spreads(was, want cluster.Spec) bool {
	had, has := was.ControlPlane, want.ControlPlane
	same := slices.Equal(SortedSet(ZonesOf(AsGroup(had))), SortedSet(ZonesOf(AsGroup(has))))
	return !same && !catalog.Of(want.Cloud).NoPlacement && min(had.Replicas, has.Replicas, len(has.Zones)) > 1
}

// ExcessInZones takes the zones of control planes, and returns the indexes of those beyond an even share of their zone. Earlier ones stay.
func ExcessInZones(cp cluster.ControlPlane, zones []string) (out []int) {
	if len(cp.Zones) < 2 {
		return nil
	}
	share, extra, stay := cp.Replicas/len(cp.Zones), cp.Replicas%len(cp.Zones), map[string]int{}
	for i, z := range zones {
		switch {
		case !slices.Contains(cp.Zones, z):
		case stay[z] < share:
			stay[z]++
		case stay[z] == share && extra > 0:
			stay[z]++
			extra--
		default:
			out = append(out, i)
		}
	}
	return out
}
