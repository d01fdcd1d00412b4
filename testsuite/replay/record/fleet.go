package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/replay"
	"github.com/ichor-project/ichor/workflows/api"
)

const whatFleet = "fleet"

// batches records a source with waves, and with more clusters than one ReportSource takes. Their locks are taken, so none is created.
func (r *recorder) batches(ctx context.Context) (err error) {
	git, err := gitserver.Start(ctx, filepath.Join(r.dir, "git"), replay.PlantedSecrets["a secret from the environment"])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, git.Close()) }()
	files := map[string]string{"waves.yaml": "{apiVersion: " + cluster.APIVersion + ", kind: Waves, waves: [{name: first, labels: {env: test}}, {name: rest}]}"}
	c, allowed, err := r.gitSpec(whatFleet)
	if err != nil {
		return err
	}
	for i := range 51 {
		c.Metadata.Name = fmt.Sprintf("c%d", i)
		body, err := json.Marshal(c)
		if err != nil {
			return err
		}
		files["clusters/"+c.Metadata.Name+".yaml"] = string(body)
		lock := client.StartWorkflowOptions{ID: cluster.LifecycleID(c.Metadata.Name), TaskQueue: "without-workers"}
		if _, err := r.temporal.ExecuteWorkflow(ctx, lock, api.TypeApplyCluster); err != nil {
			return err
		}
	}
	if _, err := git.Push(ctx, files); err != nil {
		return err
	}
	return all(ctx,
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "source", "add", "fleet", "--repository", git.URL, "--login", "env:CANARY_ENV",
				"--folder", "clusters", "--waves", "waves.yaml", "--allow", allowed, "--every", "1m")
		},
		r.following("source-batches", 1),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "source", "remove", "fleet") },
	)
}

// zonedWindow records an upgrade in a window with a time zone, and then its input with labels, as a person gives it to Temporal.
func (r *recorder) zonedWindow(ctx context.Context) error {
	c, err := r.spec(whatFleet)
	if err != nil {
		return err
	}
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version, c.Spec.NodeGroups = "v1.13.9", "v1.35.2", nil
	c.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: 1, Windows: []cluster.Window{
		{Start: "00:00", Length: cluster.Duration(18 * time.Hour), TimeZone: "Europe/Zurich"},
		{Start: "12:00", Length: cluster.Duration(18 * time.Hour), TimeZone: "Europe/Zurich"},
	}}
	changed, id := c, cluster.LifecycleID(whatFleet)
	changed.Spec.Talos.Version = "v1.14.1"
	return all(ctx,
		r.applying(codeOK, c),
		r.applying(codeOK, changed),
		r.saving("apply-in-zoned-window", id),
		func(ctx context.Context) error { return r.applyWithLabels(ctx, id) },
		r.saving("apply-labels", id),
	)
}

// applyWithLabels starts the latest run of ApplyCluster again, with labels in its input.
func (r *recorder) applyWithLabels(ctx context.Context, id string) error {
	events := r.temporal.GetWorkflowHistory(ctx, id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return fmt.Errorf("%s has no history", id)
	}
	started, err := events.Next()
	if err != nil {
		return err
	}
	var last api.ApplyInput
	if err := converter.GetDefaultDataConverter().FromPayloads(started.GetWorkflowExecutionStartedEventAttributes().GetInput(), &last); err != nil {
		return err
	}
	in := api.ApplyInput{Cluster: last.Cluster}
	in.Metadata.Labels = map[string]string{"env": "test"}
	run, err := r.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, api.TypeApplyCluster, in)
	if err != nil {
		return err
	}
	return run.Get(ctx, nil)
}
