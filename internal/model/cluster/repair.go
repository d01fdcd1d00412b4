package cluster

import (
	"cmp"
	"slices"
	"time"
)

// Values of the setting repair. A time span, such as "20m", is RepairAuto with another time.
const (
	RepairAuto  = "auto"
	RepairNever = "never"
	// RepairReboot is RepairAuto without the replacement, for worker nodes.
	RepairReboot = "reboot"
)

// MinRepairAfter is the shortest time that a spec may give. A node that reboots for an update is not ready for some
// minutes.
const MinRepairAfter = 5 * time.Minute

// RepairOf returns the setting repair of a group. Clusters that were created before there was one have none in their
// record, and their nodes are repaired only if their spec says so.
func (r Record) RepairOf(group string) string {
	if r.Temporal.RepairOff {
		return RepairNever
	}
	if group == ControlPlaneGroup {
		return cmp.Or(r.Spec.ControlPlane.Repair, RepairNever)
	}
	if i := slices.IndexFunc(r.Spec.NodeGroups, func(g NodeGroup) bool { return g.Name == group }); i >= 0 {
		return cmp.Or(r.Spec.NodeGroups[i].Repair, r.Repair, RepairNever)
	}
	return RepairNever
}

// RepairAfter reads a setting repair: whether a repair may replace nodes, and after which time it begins. Zero is the worker's own time.
func RepairAfter(setting string) (after time.Duration, on bool) {
	switch setting {
	case "", RepairNever, RepairReboot:
		return 0, false
	case RepairAuto:
		return 0, true
	}
	after, err := time.ParseDuration(setting)
	return after, err == nil
}
