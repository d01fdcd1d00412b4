package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// whatUpdate is the scenario in which the current worker replaces that of -programs.
	whatUpdate = "update"
	updated    = "updated"
)

// update records an idle, paused group of a released commit that continues as new on the current worker, and its next run.
func (r *recorder) update(ctx context.Context) error {
	c, err := r.spec(updated)
	if err != nil {
		return err
	}
	id := cluster.GroupID(updated, c.Spec.NodeGroups[0].Name)
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(ctx context.Context) error {
			return r.temporal.SignalWorkflow(ctx, id, "", api.SignalPause, api.ScaleRequest{Origin: api.OriginPerson, Reason: "an update"})
		},
		func(ctx context.Context) error {
			return r.groupIs(ctx, id, func(s api.GroupStatus) bool { return s.Paused != nil })
		},
		r.saving("group-older", id),
		func(context.Context) error { return r.worker.Stop() },
		func(ctx context.Context) error { r.Use(""); _, err := r.StartWorker(ctx); return err },
		func(ctx context.Context) error {
			return r.groupIs(ctx, id, func(s api.GroupStatus) bool {
				d, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
				return err == nil && !runbook.FollowsOlderRelease(d.GetWorkflowExecutionInfo().GetSearchAttributes()) && s.Paused != nil
			})
		},
		r.saving("group-next", id),
		r.deleting(updated),
		r.saving("delete", cluster.LifecycleID(updated)),
	)
}
