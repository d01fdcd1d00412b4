package main

import (
	"context"
	"fmt"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const applied = "apply"

// apply records a cluster that ApplyCluster creates, leaves as it is, changes and revives, with a plan during the change. Then
// its control plane is replaced.
func (r *recorder) apply(ctx context.Context) error {
	c, err := r.spec(applied)
	if err != nil {
		return err
	}
	one := 1
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 3, &one
	c.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: 1}
	changed := c
	changed.Spec.Talos.Version = "v1.14.1"
	changed.Spec.NodeGroups = append(slices.Clone(c.Spec.NodeGroups), c.Spec.NodeGroups[0])
	changed.Spec.NodeGroups[1].Name = "more"
	resized := changed
	resized.Spec.ControlPlane.DiskGiB = 80
	id := cluster.LifecycleID(applied)
	return all(ctx,
		r.applying(codeOK, c),
		r.saving("apply-created", id),
		r.applying(codeOK, c),
		r.saving("apply-unchanged", id),
		r.applying(codeOK, changed, "--approve", "stage", "--detach"),
		func(ctx context.Context) error {
			return r.upgradeIs(ctx, id, func(s api.UpgradeStatus) bool { return s.PendingApproval != "" })
		},
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "upgrade", applied, "--dry-run") },
		func(ctx context.Context) error { return r.keepLatest(ctx, "plan", api.TypePlanCluster) },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "approve", applied) },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "watch", applied) },
		r.saving("apply-changed", id),
		func(ctx context.Context) error {
			return r.temporal.TerminateWorkflow(ctx, cluster.GroupID(applied, "more"), "", "recording")
		},
		r.applying(codeOK, changed),
		r.saving("apply-revived", id),
		r.applying(codeOK, resized),
		r.saving("apply-replaced-control-plane", id),
		r.refusedApply,
		r.deleting(applied),
	)
}

func (r *runner) applying(code int, c cluster.Cluster, more ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		file, err := r.WriteSpec(c)
		if err != nil {
			return err
		}
		return r.ichor(ctx, code, append([]string{"apply", "-f", file, "--yes"}, more...)...)
	}
}

// refusedApply starts ApplyCluster with an input that has no spec.
func (r *recorder) refusedApply(ctx context.Context) error {
	run, err := r.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: "wrong-apply", TaskQueue: api.TaskQueue}, api.TypeApplyCluster,
		map[string]any{"apiVersion": cluster.APIVersion, "kind": cluster.Kind, "metadata": map[string]string{"name": applied}})
	if err != nil {
		return err
	}
	if err := run.Get(ctx, nil); err == nil {
		return fmt.Errorf("%s under a wrong id succeeded", api.TypeApplyCluster)
	}
	r.keeps = append(r.keeps, kept{"apply-refused", run.GetID(), run.GetRunID()})
	return nil
}
