package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// whatAhead is the scenario with versions that are given up.
const whatAhead = "ahead"

// ahead records a cluster that gives up a recorded Talos, and by a restore a newer API server. Its deletion gets a group's report
// before it has read the record. Released programs decide otherwise, so the scenario requires few outcomes; TestGatesAreRecorded does.
func (r *recorder) ahead(ctx context.Context) error {
	c, err := r.spec(rolled)
	if err != nil {
		return err
	}
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	to := func(talos, kubernetes, approve string) api.UpgradeInput {
		return api.UpgradeInput{
			UpgradeChange: wire.UpgradeChange{TalosVersion: talos, KubernetesVersion: kubernetes},
			Strategy:      upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: cluster.Duration(time.Millisecond), Approve: approve},
		}
	}
	var last api.UpgradeStatus
	asksAnew := func(ctx context.Context) error {
		before := last.Asks
		return r.rollIs(func(s api.UpgradeStatus) bool { last = s; return s.Asks != "" && s.Asks != before })(ctx)
	}
	cancel := func(ctx context.Context) error {
		return r.temporal.CancelWorkflow(ctx, cluster.LifecycleID(rolled), "")
	}
	anyhow := func(error) bool { return true }
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		// Talos is recorded at the turn of the first node, whose installer fails.
		func(ctx context.Context) error { return r.breakInstaller(ctx, "-cp-", 7) },
		r.rolling("talos-recorded", to("v1.14.1", "", ""), cancelled, r.rollIs(func(s api.UpgradeStatus) bool { return s.Blocked != "" }), cancel),
		func(ctx context.Context) error { return r.breakInstaller(ctx, "-cp-", 0) },
		r.rolling("talos-given-up", to("v1.13.9", "", ""), anyhow),
		r.rolling("kubernetes-older", to("", "v1.35.1", ""), anyhow),
		r.rolling("kubernetes-ahead", to("v1.13.9", "v1.36.3", upgradeplan.ApproveNode), cancelled, asksAnew, r.tell(api.SignalApprove), asksAnew, cancel),
		func(ctx context.Context) error { return r.restoreBefore(ctx, last) },
		r.saving("restore-older", cluster.LifecycleID(rolled)),
		func(ctx context.Context) error {
			return r.deleteWithReport(ctx, last.Cluster, c.Spec.NodeGroups[0].Name)
		},
		r.saving("delete-early-report", cluster.LifecycleID(rolled)),
	)
}

// restoreBefore deletes the control planes, and restores the snapshot that an upgrade has taken. That may fail.
func (r *recorder) restoreBefore(ctx context.Context, upgrade api.UpgradeStatus) error {
	if len(upgrade.State.Snapshots) == 0 {
		return errors.New("the upgrade has taken no snapshot")
	}
	a, err := r.Account(ctx)
	if err != nil {
		return err
	}
	for _, m := range a.Machines() {
		if strings.Contains(m.Name, "-cp-") {
			if err := r.ByHand(ctx, m, stack.Delete); err != nil {
				return err
			}
		}
	}
	_, err = r.Ichor(ctx, "restore", "--yes", rolled, "--snapshot", upgrade.State.Snapshots[0].Key)
	return err
}

// deleteWithReport runs a deletion whose first event is the report of a group.
func (r *recorder) deleteWithReport(ctx context.Context, ref cluster.Ref, group string) error {
	run, err := r.temporal.SignalWithStartWorkflow(ctx, cluster.LifecycleID(ref.Name), api.SignalReport, api.GroupReport{Cluster: ref, Group: group},
		client.StartWorkflowOptions{TaskQueue: api.TaskQueue}, api.TypeDeleteCluster, api.DeleteInput{Name: ref.Name})
	if err != nil {
		return err
	}
	return run.Get(ctx, nil)
}
