package main

import (
	"context"
	"fmt"
	"net/http"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	// whatSilent is the scenario with machines that hang in their first boot. It writes into the folder of update.
	whatSilent = "silent"
	// silentPrefix begins the names of its histories.
	silentPrefix = "silent-"
)

// silent records a creation whose first control plane never boots and is replaced. The second one and the worker node come after a restart.
func (r *recorder) silent(ctx context.Context) error {
	const name, restart = "silent", "RestartSilentMachine"
	c, err := r.spec(name)
	if err != nil {
		return err
	}
	workers := c.Spec.NodeGroups[0].Name
	next := func(group, fault string) func(context.Context) error {
		defect := map[string]any{"name": cluster.MachineName(name, group, ""), "count": 1, "faults": map[string]bool{fault: true}}
		return func(ctx context.Context) error {
			return r.Cloud(ctx, http.MethodPost, "_devcloud/guests/defects", defect, nil)
		}
	}
	return all(ctx,
		next(cluster.ControlPlaneGroup, "neverBoots"),
		next(cluster.ControlPlaneGroup, "hangsAtFirstBoot"),
		next(workers, "hangsAtFirstBoot"),
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.savingWith(silentPrefix+"provision", cluster.LifecycleID(name), "ReplaceMember"),
		r.deleting(name),
		r.savingWith(silentPrefix+"group-control-plane", cluster.GroupID(name, cluster.ControlPlaneGroup), restart),
		r.savingWith(silentPrefix+"group-workers", cluster.GroupID(name, workers), restart),
	)
}

// savingWith is saving for a run that must have scheduled an activity. A recording without it would replay as well.
func (r *recorder) savingWith(file, id, activity string) func(context.Context) error {
	return func(ctx context.Context) error {
		for it := r.temporal.GetWorkflowHistory(ctx, id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
			e, err := it.Next()
			if err != nil {
				return fmt.Errorf("history of %s: %w", id, err)
			}
			if e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName() == activity {
				return r.keepRun(ctx, file, id)
			}
		}
		return fmt.Errorf("%s has not scheduled %s", id, activity)
	}
}
