package validate

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func TestRepair(t *testing.T) {
	for _, c := range []struct {
		// recorded is the default of the cluster, spec the setting of the group.
		recorded, spec string
		after          time.Duration
		on, invalid    bool
	}{
		{"", "", 0, false, false},
		{cluster.RepairAuto, "", 0, true, false},
		{"", cluster.RepairAuto, 0, true, false},
		{cluster.RepairAuto, cluster.RepairNever, 0, false, false},
		{cluster.RepairAuto, "20m", 20 * time.Minute, true, false},
		{"", "1h30m", 90 * time.Minute, true, false},
		{cluster.RepairAuto, "4m59s", 4*time.Minute + 59*time.Second, true, true},
		{cluster.RepairAuto, "-10m", -10 * time.Minute, true, true},
		{cluster.RepairAuto, "always", 0, false, true},
	} {
		r := cluster.Record{Repair: c.recorded, Spec: cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "w", Repair: c.spec}}}}
		if after, on := cluster.RepairAfter(r.RepairOf("w")); after != c.after || on != c.on {
			t.Errorf("%q, %q: after %s, %v", c.recorded, c.spec, after, on)
		}
		var p input.Problems
		if checkRepair("repair", c.spec, cluster.RoleWorker, &p); len(p) > 0 != c.invalid {
			t.Errorf("%q: problems %v", c.spec, p)
		}
	}
	r := cluster.Record{Repair: cluster.RepairAuto}
	if r.RepairOf(cluster.ControlPlaneGroup) != cluster.RepairNever || r.RepairOf("gone") != cluster.RepairNever {
		t.Error("control planes, or a group without a spec, are repaired by default")
	}
	r.Spec.ControlPlane.Repair = cluster.RepairAuto
	if r.RepairOf(cluster.ControlPlaneGroup) != cluster.RepairAuto {
		t.Error("the setting of the control planes is ignored")
	}
}

func TestOnlyWorkerNodesAreRebootedByRepair(t *testing.T) {
	for role, want := range map[cluster.Role]int{cluster.RoleWorker: 0, cluster.RoleControlPlane: 1} {
		var p input.Problems
		if checkRepair("repair", cluster.RepairReboot, role, &p); len(p) != want {
			t.Errorf("%s: %v", role, p)
		}
	}
}
