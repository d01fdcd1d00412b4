package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// whatLaunches is the scenario with instances that EC2 terminates during their launch.
const whatLaunches = "launches"

// launches records a creation in which the first control plane and the first worker node are accepted, and then find no capacity.
func (r *recorder) launches(ctx context.Context) error {
	c, err := r.spec(whatLaunches)
	if err != nil {
		return err
	}
	workers := c.Spec.NodeGroups[0].Name
	for _, group := range []string{cluster.ControlPlaneGroup, workers} {
		if _, err := r.Fault(ctx, map[string]any{
			"route": r.home.Routes.Machine, "contains": cluster.MachineName(whatLaunches, group, ""),
			"effect": faults.ErrorState, "state": "Server.InsufficientInstanceCapacity",
		}); err != nil {
			return err
		}
	}
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.saving("provision", cluster.LifecycleID(whatLaunches)),
		r.deleting(whatLaunches),
		r.saving("group-control-plane", cluster.GroupID(whatLaunches, cluster.ControlPlaneGroup)),
		r.saving("group-workers", cluster.GroupID(whatLaunches, workers)),
	)
}
