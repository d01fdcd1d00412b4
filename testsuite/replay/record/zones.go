package main

import (
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/workflows/api"
)

// zones records a cluster in several zones. The answer to the first launch of its group is lost,
// and the repeated launch finds no capacity, so the group must find the machine before it tries the
// next zone. Then the group grows by several machines at once, and members are leased and released
// one after another.
func (r *recorder) zones(ctx context.Context) error {
	const name = "elsewhere"
	if len(r.home.Zones) < 2 {
		return fmt.Errorf("clusters of %s are in one zone: ICHOR_TEST_CLOUD names a cloud with more", r.home.Name)
	}
	c, err := r.spec(name)
	if err != nil {
		return err
	}
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max = 0, 6
	groupID := cluster.GroupID(name, ng.Name)
	for _, f := range []map[string]any{
		{"nth": 1, "effect": faults.DropBeforeCommit},
		{"nth": 2, "effect": faults.OutOfStock, "count": 1},
	} {
		f["route"], f["contains"] = r.home.Routes.Machine, "-"+ng.Name+"-"
		if _, err := r.Fault(ctx, f); err != nil {
			return err
		}
	}
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.saving("provision", cluster.LifecycleID(name)),
		r.ClearFaults,
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "scale", name+"/"+ng.Name, "--to", "4", "--wait")
		},
		func(ctx context.Context) error {
			return r.groupIs(ctx, groupID, func(s api.GroupStatus) bool { return phases(s)[api.MemberReady] == 4 })
		},
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "upgrade", name, "--talos", "v1.13.9", "--single-control-plane")
		},
		r.saving("upgrade", cluster.LifecycleID(name)),
		r.deleting(name),
		r.saving("delete", cluster.LifecycleID(name)),
		r.saving("group", groupID),
		r.saving("group-control-plane", cluster.GroupID(name, cluster.ControlPlaneGroup)),
	)
}
