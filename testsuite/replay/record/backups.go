package main

import (
	"context"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// backups records a backup by schedule and one by request, a snapshot, a check of the account, the deletion of expired backups, and a
// deleted cluster that returns.
func (r *recorder) backups(ctx context.Context) error {
	const name = "saved"
	c, err := r.spec(name)
	if err != nil {
		return err
	}
	trigger := func(id string) func(context.Context) error {
		return func(ctx context.Context) error {
			return r.temporal.ScheduleClient().GetHandle(ctx, id).Trigger(ctx, client.ScheduleTriggerOptions{})
		}
	}
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		trigger(cluster.SnapshotID(name)),
		func(ctx context.Context) error { return r.keepLatest(ctx, "backup-scheduled", api.TypeBackupCluster) },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "backup", name) },
		r.saving("backup-asked", cluster.SnapshotID(name)),
		r.executing("snapshot", cluster.SnapshotID(name), api.TypeSnapshotCluster, api.SnapshotClusterInput{Cluster: name}),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "doctor") },
		func(ctx context.Context) error { return r.keepLatest(ctx, "account-checked", api.TypeCheckAccount) },
		trigger(api.ExpireBackupsID),
		func(ctx context.Context) error { return r.keepLatest(ctx, "backups-expired", api.TypeExpireBackups) },
		r.deleting(name),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "recover", name, "--yes") },
		r.saving("recovered", cluster.LifecycleID(name)),
		r.deleting(name),
	)
}

// executing runs a workflow to its end, and keeps the run.
func (r *recorder) executing(file, id, kind string, in any) func(context.Context) error {
	return func(ctx context.Context) error {
		run, err := r.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind, in)
		if err != nil {
			return err
		}
		r.keeps = append(r.keeps, kept{file, id, run.GetRunID()})
		return run.Get(ctx, nil)
	}
}
