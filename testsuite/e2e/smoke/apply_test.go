//go:build systems

package smoke

import (
	"maps"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestLifeByApply creates and changes a cluster with ichor apply only. Its file has the consent that an upgrade of
// its only control plane needs.
func TestLifeByApply(t *testing.T) {
	t.Parallel()
	const name = "applied"
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})
	spec := s.Upgradable(name, 1)
	spec.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
	general := spec.Spec.NodeGroups[0].Name
	file := s.Write(spec)
	names := func(m map[string]stack.Resource) []string { return slices.Sorted(maps.Keys(m)) }
	same := func(why string) {
		t.Helper()
		before := s.MachinesOf(name)
		s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file)
		if after := s.MachinesOf(name); !slices.Equal(names(after), names(before)) {
			promise.NoDuplicate.If(len(after) > len(before)).Errorf(t, "%s: machines %v, before %v", why, names(after), names(before))
		}
	}

	// Two at once: one makes the cluster, the other names it.
	winner, loser := s.CreateTwice("apply", "-f", file, "--yes")
	s.CheckResult(winner, e2e.OK, []string{`Cluster "` + name + `" is ready: 2 nodes`}, "the first")
	s.CheckResult(loser, e2e.Conflict, []string{"ApplyCluster", "holds the lock"}, "the second")
	s.WantNodes(name, 2)
	same("applied again")

	one := 1
	db := spec.Spec.NodeGroups[0]
	db.Name, db.Min, db.Max, db.Count = "db", 1, 2, &one
	spec = e2e.Copied(spec)
	spec.Spec.NodeGroups = append(spec.Spec.NodeGroups, db)
	file = s.Write(spec)
	s.Ichor(e2e.OK, []string{"creates 1 machine", "spec.nodeGroups[db] is new"}, "apply", "-f", file, "--yes")
	s.WantReady(name, map[string]int{cluster.ControlPlaneGroup: 1, general: 1, "db": 1})
	same("with a group more")

	// A group whose workflow was terminated comes back with its machines.
	if err := s.Temporal.TerminateWorkflow(t.Context(), cluster.GroupID(name, "db"), "", "tested"); err != nil {
		t.Fatal(err)
	}
	machines := names(s.MachinesOf(name))
	s.Ichor(e2e.OK, []string{"groups that did not run were started again: db"}, "apply", "-f", file)
	if now := names(s.MachinesOf(name)); !slices.Equal(now, machines) {
		promise.NoSurplus.If(len(now) > len(machines)).Errorf(t, "machines %v, before %v", now, machines)
	}

	// Plans answer while an upgrade waits, and are not in its way.
	spec.Spec.Talos.Version = e2e.NewTalos
	file = s.Write(spec)
	s.Ichor(e2e.OK, []string{"Started"}, "apply", "-f", file, "--yes", "--approve", "stage", "--detach")
	s.UntilAsked(name, "Talos")
	s.Ichor(e2e.OK, []string{"ApplyCluster has been running since"}, "plan", "-f", file)
	s.Ichor(e2e.OK, []string{"Talos " + e2e.OldTalos + " to " + e2e.NewTalos, "Nothing was changed"}, "upgrade", name, "-f", file, "--dry-run")
	s.Ichor(e2e.OK, []string{"ApplyCluster has been running since"}, "status", name, "--drift")
	s.Ichor(e2e.OK, []string{"paused"}, "pause", name)
	s.Ichor(e2e.OK, []string{"ready, upgrading", "upgrade: paused"}, "status", name)
	s.Ichor(e2e.OK, []string{"Unchanged: " + name + "-cp-"}, "upgrade", name, "--dry-run")
	s.Ichor(e2e.OK, nil, "approve", name)
	s.Ichor(e2e.OK, nil, "resume", name)
	s.Ichor(e2e.OK, []string{"3 nodes were upgraded"}, "watch", name)
	s.WantVersions(name, e2e.NewTalos, e2e.OldKubernetes)
	same("after an upgrade")
	if p, ok := s.Progress(name); !ok || p.Kind != api.TypeRollingUpgrade {
		t.Errorf("the run was %+v", p)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}
