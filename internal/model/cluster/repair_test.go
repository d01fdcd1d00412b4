package cluster

import (
	"testing"
	"time"
)

func TestRepair(t *testing.T) {
	for _, c := range []struct {
		// recorded is the default of the cluster, spec the setting of the group.
		recorded, spec string
		after          time.Duration
		on, invalid    bool
	}{
		{"", "", 0, false, false},
		{RepairAuto, "", 0, true, false},
		{"", RepairAuto, 0, true, false},
		{RepairAuto, RepairNever, 0, false, false},
		{RepairAuto, "20m", 20 * time.Minute, true, false},
		{"", "1h30m", 90 * time.Minute, true, false},
		{RepairAuto, "4m59s", 4*time.Minute + 59*time.Second, true, true},
		{RepairAuto, "-10m", -10 * time.Minute, true, true},
		{RepairAuto, "always", 0, false, true},
	} {
		r := Record{Repair: c.recorded, Spec: Spec{NodeGroups: []NodeGroup{{Name: "w", Repair: c.spec}}}}
		if after, on := RepairAfter(r.RepairOf("w")); after != c.after || on != c.on {
			t.Errorf("%q, %q: after %s, %v", c.recorded, c.spec, after, on)
		}
		var p Problems
		if validateRepair("repair", c.spec, RoleWorker, &p); len(p) > 0 != c.invalid {
			t.Errorf("%q: problems %v", c.spec, p)
		}
	}
	r := Record{Repair: RepairAuto}
	if r.RepairOf(ControlPlaneGroup) != RepairNever || r.RepairOf("gone") != RepairNever {
		t.Error("control planes, or a group without a spec, are repaired by default")
	}
	r.Spec.ControlPlane.Repair = RepairAuto
	if r.RepairOf(ControlPlaneGroup) != RepairAuto {
		t.Error("the setting of the control planes is ignored")
	}
}
