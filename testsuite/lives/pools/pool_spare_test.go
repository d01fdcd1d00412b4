package pools

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

// The only spare of each group is in the rack of the node whose name comes first. Each replacement frees the machine for the next one.
func TestRolloutWithOneSpareLeavesRacksEven(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 4}, lives.Boxes(7), func(p *lives.Pool) {
		for i, rack := range []string{"r1", "r2", "r3", "r1", "r1", "r2", "r1"} {
			p.Spec.Machines[i].Zone = rack
		}
		p.Cluster.Planes = 3
		for _, patch := range []string{"", limitedEphemeral} {
			p.Cluster.MorePlanes, p.Cluster.Datastore = ", zones: [r1, r2, r3]"+patch, fixedWorkers(2, ", zones: [r1, r2]"+patch)
			p.Does(lives.ApplyFile)
			for group, want := range map[string][]string{lives.Planes: {"r1", "r2", "r3"}, lives.Workers: {"r1", "r2"}} {
				var racks []string
				for _, m := range p.Machines(group) {
					racks = append(racks, p.Entry(m.Name).Zone)
				}
				if slices.Sort(racks); !slices.Equal(racks, want) {
					p.T.Errorf("group %s is in the racks %v", group, racks)
				}
			}
		}
		p.Does("plan -f -", "No changes")
	})
}
