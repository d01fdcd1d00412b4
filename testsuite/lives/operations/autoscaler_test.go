package operations

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Ichor does not drain a node that the autoscaler has drained, so its cordon takes it out of load balancers.
func TestNodeOfTheAutoscalerLeavesLoadBalancers(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		time.Sleep(3 * time.Minute) // the autoscaler knows the nodes
		for i, origin := range []api.Origin{api.OriginAutoscaler, api.OriginPerson} {
			o.World.EmptyNode(o.nodes[i])
			o.Signal(rig.Workers, api.SignalDeleteNodes, api.ScaleRequest{RequestID: o.nodes[i], Nodes: o.nodes[i : i+1], Origin: origin})
			o.settles(1 - i)
			o.equal(rig.Inputs[kubeact.CordonNodeInput](o.Rig, "CordonNode")[i].Drained, origin == api.OriginAutoscaler)
			o.equal(len(o.Calls("DrainNode")), i)
		}
		o.equal(o.got(world.Deleted), o.nodes)
	})
}
