package main

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// begun is a cluster whose provisioning waits for credentials, and undone one whose provisioning was
// rolled back.
const (
	begun  = "begun"
	undone = "undone"
)

// running records workflows that still run: an upgrade that is blocked at a node, a group that gets no
// machine, an idle group, and a provisioning that waits for credentials. A newer worker finds such
// runs in an installation.
func (r *recorder) running(ctx context.Context) error {
	c, err := r.spec(rolled)
	if err != nil {
		return err
	}
	one := 1
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 5, &one
	half, err := r.spec(begun)
	if err != nil {
		return err
	}
	gone, err := r.spec(undone)
	if err != nil {
		return err
	}
	strategy := upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: cluster.Duration(time.Millisecond)}
	upgrade := func(change wire.UpgradeChange) api.UpgradeInput {
		return api.UpgradeInput{UpgradeChange: change, Strategy: strategy}
	}
	group := cluster.GroupID(rolled, ng.Name)
	return all(ctx,
		func(ctx context.Context) error { return r.full(ctx, "-cp-") },
		func(ctx context.Context) error { return r.provision(ctx, codeFailed, gone) },
		r.ClearFaults,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.rolling("upgrade-before", upgrade(wire.UpgradeChange{Extensions: []string{"siderolabs/qemu-guest-agent"}}), ended),
		func(ctx context.Context) error { return r.breakInstaller(ctx, "-"+ng.Name+"-", 7) },
		r.rolling("upgrade-parked", upgrade(wire.UpgradeChange{TalosVersion: "v1.14.1"}), nil,
			r.rollIs(func(s api.UpgradeStatus) bool { return s.Blocked != "" })),
		func(ctx context.Context) error { return r.keepFailed(ctx, "upgrade-node-parked") },
		func(ctx context.Context) error { return r.full(ctx, "-"+ng.Name+"-") },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "scale", rolled+"/"+ng.Name, "--to", "2") },
		func(ctx context.Context) error {
			return r.groupIs(ctx, group, func(s api.GroupStatus) bool { return phases(s)[api.MemberFailed] == 1 })
		},
		r.saving("group-waiting", group),
		r.saving("group-idle", cluster.GroupID(rolled, cluster.ControlPlaneGroup)),
		func(ctx context.Context) error {
			_, err := r.Fault(ctx, r.home.Unauthorized(r.home.Routes.LoadBalancer))
			return err
		},
		func(ctx context.Context) error { return r.provision(ctx, codeOK, half, "--detach") },
		func(ctx context.Context) error {
			return r.until(ctx, begun, func(p api.Progress) bool { return p.Blocked != "" })
		},
		r.saving("provision-parked", cluster.LifecycleID(begun)),
	)
}
