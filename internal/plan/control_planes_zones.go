package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
)

// WithdrawnSpread is the entry of Withdrawn for control planes that get other zones: each zone has another share of them.
const WithdrawnSpread = cluster.ControlPlaneGroup + "/spread"

// spreads reports whether a change between normalised specs spreads control planes anew. A pool may have no machines for that.
func spreads(was, want cluster.Spec) bool {
	had, has := was.ControlPlane, want.ControlPlane
	same := slices.Equal(SortedSet(zonesOf(asGroup(had))), SortedSet(zonesOf(asGroup(has))))
	return !same && !catalog.Of(want.Cloud).NoPlacement && min(had.Replicas, has.Replicas, len(has.Zones)) > 1
}

// Crowded takes the zones of control planes, and returns the indexes of those beyond an even share of their zone. Earlier ones stay.
func Crowded(cp cluster.ControlPlane, zones []string) (out []int) {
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

// spreadDrift compares the zones of all control planes with an even spread. It is tolerated, since a zone may have had no capacity.
func spreadDrift(cp cluster.ControlPlane, zones []string) []Difference {
	if len(zones) != cp.Replicas || len(Crowded(cp, zones)) == 0 {
		return nil
	}
	in := map[string]int{}
	for _, z := range zones {
		in[z]++
	}
	var counts []string
	for _, z := range cp.Zones {
		counts = append(counts, fmt.Sprintf("%d in %s", in[z], z))
	}
	emptiest := slices.MinFunc(cp.Zones, func(a, b string) int { return in[a] - in[b] })
	others := slices.DeleteFunc(slices.Clone(cp.Zones), func(z string) bool { return z == emptiest })
	return []Difference{{
		Where: "group " + cluster.ControlPlaneGroup, What: "is not spread evenly: " + strings.Join(counts, ", "),
		Remedy: remedy.RenewControlPlanes(zonesSetting(others)), Check: CheckSpread, Group: cluster.ControlPlaneGroup, Tolerated: true,
	}}
}

func zonesSetting(zones []string) string { return "zones: [" + strings.Join(zones, ", ") + "]" }
