package operations

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A lower min lets people remove a dead node, and repair replaces it. Neither change needs that node.
func TestDeadNodeLetsItsCuresPass(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		dead, own := o.nodes[0], &o.spec.NodeGroups[0]
		o.dies(dead)
		own.Min = 1
		o.applied()
		own.Repair = "auto"
		o.applied()
		o.Await("it is replaced", func() bool { return slices.Contains(o.got(world.Deleted), dead) })
		o.settles(2)
	}, func(s *cluster.Spec) { s.NodeGroups[0].Min = 2 })
}
