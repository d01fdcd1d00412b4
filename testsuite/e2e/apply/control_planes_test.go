//go:build systems

package apply

import (
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// planeOfAnotherFlavor replaces the only control plane.
func planeOfAnotherFlavor(e *e2e.Edited) {
	old, flavor := e.MachinesOf(changed), e.Upgradable(changed, 1).Spec.NodeGroups[0].Flavor
	e.ResetQuorum()
	e.Edit(func(s *cluster.Spec) { s.ControlPlane.Flavor = flavor })
	e.Apply([]string{"spec.controlPlane.flavor: ", " -> " + flavor})
	e.WantQuorumOf(1)
	for name, m := range e.MachinesOf(changed) {
		if _, stays := old[name]; m.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup && (stays || m.Detail != flavor) {
			e.T.Errorf("%s has the flavor %s, want a new machine with %s", name, m.Detail, flavor)
		}
	}
	e.WantNothingToDo()
}

// threeToOne removes two of three control planes.
func threeToOne(e *e2e.Edited) {
	e.ResetQuorum()
	e.Edit(func(s *cluster.Spec) { s.ControlPlane.Replicas = 1 })
	e.Apply(nil)
	e.WantQuorumOf(1)
	e.WantNothingToDo()
}

// planeInAnotherZone moves the only control plane to a zone in which the cluster has no subnet, and its load balancer no interface.
func planeInAnotherZone(e *e2e.Edited) {
	zone := e.Provider.Region + "c"
	e.ResetQuorum()
	e.Edit(func(s *cluster.Spec) { s.ControlPlane.Zone, s.ControlPlane.Zones = "", []string{zone} })
	e.Apply([]string{"spec.controlPlane.zones is " + zone})
	e.WantQuorumOf(1)
	if now := e.ZonesOf(changed, cluster.ControlPlaneGroup); now[zone] != 1 {
		e.T.Errorf("control planes by zone: %v, want one in %s", now, zone)
	}
	e.WantNothingToDo()
}
