package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// PrepareReplacement finds out where the next machine of a node on a pool comes from.
func PrepareReplacement(ctx workflow.Context, c *Caller, ref cluster.Ref, group string, node cluster.NodeAddress) (cloudact.ReplacementSource, error) {
	return Call(ctx, c, c.Short("find a machine for "+node.Name), A.Cloud.PrepareReplacement,
		cloudact.PrepareReplacementInput{Ref: ref, Group: group, Machine: node.MachineID})
}

// NoReplacement is the error for a node that stays because of cloudact.ReplacementSource.Lacks.
func NoReplacement(group, node, lacks string) error {
	fewer := "lower min and max of group " + group
	if group == cluster.ControlPlaneGroup {
		fewer = "lower spec.controlPlane.replicas"
	}
	return Fail(fault.Capacity, "%s stays, since no machine can take its place: counting its own, the group %s. Repair that machine and correct its entry "+
		"in the pool, or add another machine; to go on without one, %s. After an edit, run: %s", node, lacks, fewer, remedy.ApplyEdited(remedy.File))
}
