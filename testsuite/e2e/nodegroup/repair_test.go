//go:build systems

package nodegroup

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// repaired is the cluster of TestRepair.
const repaired = "repair"

// TestRepair repairs nodes of a cluster with three control planes as an operator would: a
// deleted machine, and one that must return to its former system.
func TestRepair(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings, OwnAPIServers: true})
	spec := s.Upgradable(repaired, 1)
	spec.Spec.ControlPlane.Replicas = 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	stack.Step(t, "no other slot", func(t *testing.T) { noOtherSlot(s.On(t)) })
	stack.Step(t, "control plane deleted", func(t *testing.T) { replacePlane(s.On(t)) })
	stack.Step(t, "roll back", func(t *testing.T) { rollBack(s.On(t)) })
	stack.Step(t, "no quorum", func(t *testing.T) { withoutQuorum(s.On(t)) })
	s.Ichor(e2e.OK, nil, "delete", "--yes", repaired)
	s.WantEmpty()
}

// noOtherSlot rolls back a node that was never upgraded.
func noOtherSlot(s *e2e.System) {
	worker := s.NodesOf(repaired, "general")[0]
	s.Ichor(e2e.Conflict, []string{"slot"}, "rollback", repaired, worker)
	s.Ichor(e2e.NotFound, []string{"has no node"}, "rollback", repaired, "repair-general-none")
	s.WantReleased(repaired)
}

// replacePlane deletes the machine of a control plane and replaces it. The same command again
// changes nothing.
func replacePlane(s *e2e.System) {
	before := s.NodesOf(repaired, cluster.ControlPlaneGroup)
	old := before[0]
	s.ByHand(repaired, old, stack.Delete)
	s.Ichor(e2e.OK, []string{"replaces " + old}, "replace", repaired, old)
	after := s.NodesOf(repaired, cluster.ControlPlaneGroup)
	if len(after) != 3 || slices.Contains(after, old) {
		promise.NoSurplus.If(len(after) > 3).Fatalf(s.T, "control planes before %v, now %v", before, after)
	}
	s.WantPlanes(repaired, after)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "replace", repaired, old)
	s.WantPlanes(repaired, after)
}

// rollBack returns an upgraded worker to its former system. For a control plane this is
// refused, because its former etcd cannot read the data of the upgraded members.
func rollBack(s *e2e.System) {
	_, err := s.Upgrade(repaired, api.UpgradeInput{
		UpgradeChange: wire.UpgradeChange{TalosVersion: e2e.NewTalos}, Strategy: upgradeplan.UpgradeStrategy{Stable: e2e.Briefly},
	})
	if err != nil {
		s.T.Fatal(err)
	}
	worker, plane := s.NodesOf(repaired, "general")[0], s.NodesOf(repaired, cluster.ControlPlaneGroup)[1]
	s.Ichor(e2e.Conflict, []string{plane + " would lose its etcd", "ichor replace " + repaired + " " + plane}, "rollback", repaired, plane)
	s.Ichor(e2e.OK, []string{worker + " runs Talos " + e2e.OldTalos}, "rollback", repaired, worker)
	for node, want := range map[string]string{plane: e2e.NewTalos, worker: e2e.OldTalos} {
		boots := s.AllBoots(repaired)[node]
		if boots[len(boots)-1] != want {
			s.T.Errorf("%s booted %v", node, boots)
		}
	}
	s.WantReleased(repaired)
	s.Ichor(e2e.OK, nil, "upgrade", repaired)
	s.WantVersions(repaired, e2e.NewTalos, e2e.OldKubernetes)
}

// withoutQuorum turns off two of three control planes. A replacement is refused, and the
// error names the command that helps.
func withoutQuorum(s *e2e.System) {
	planes := s.NodesOf(repaired, cluster.ControlPlaneGroup)
	s.ByHand(repaired, planes[0], stack.PowerOff)
	s.ByHand(repaired, planes[1], stack.PowerOff)
	s.Ichor(e2e.Conflict, []string{"quorum"}, "replace", repaired, planes[0])
	if got := s.NodesOf(repaired, cluster.ControlPlaneGroup); !slices.Equal(got, planes) {
		s.T.Errorf("machines were touched: %s", strings.Join(got, ", "))
	}
}
