package cluster

import "testing"

func TestOnlyWorkerNodesAreRebootedByRepair(t *testing.T) {
	for role, want := range map[Role]int{RoleWorker: 0, RoleControlPlane: 1} {
		var p Problems
		if validateRepair("repair", RepairReboot, role, &p); len(p) != want {
			t.Errorf("%s: %v", role, p)
		}
	}
}
