package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// WorkflowTimeout limits one workflow. It is many times what a run with all kills takes on a
// busy machine.
const WorkflowTimeout = 20 * time.Minute

// Finish runs a workflow to its end.
func (h *Harness) Finish(t *testing.T, id, kind string, in, out any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WorkflowTimeout)
	defer cancel()
	run, err := h.Temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind, in)
	if err == nil {
		err = run.Get(ctx, out)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.TrimSuffix(kind, "Cluster"), err, h.Explain(t.Context()))
	}
}

// GroupStatus queries the workflow of a group.
func (h *Harness) GroupStatus(ctx context.Context, group string) (g api.GroupStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	v, err := h.Temporal.QueryWorkflow(ctx, cluster.GroupID(Cluster, group), "", api.QueryGroup)
	if err == nil {
		err = v.Get(&g)
	}
	return g, err
}

// Eventually waits until f returns no error, and fails the test when ctx ends.
func (h *Harness) Eventually(ctx context.Context, t *testing.T, what string, f func() error) {
	t.Helper()
	for {
		err := f()
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			promise.Of(err).Fatalf(t, "%s: %v\n%s", what, err, h.Explain(t.Context()))
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// MustProvision provisions the cluster and checks the account.
func (h *Harness) MustProvision(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WorkflowTimeout)
	defer cancel()
	before, err := h.Created(ctx)
	if err != nil {
		t.Fatal(err)
	}
	started := time.Now()
	out, err := h.Provision(ctx)
	if err != nil {
		t.Fatalf("provision: %v\n%s", err, h.Explain(t.Context()))
	}
	took := time.Since(started)
	if err := h.CheckComplete(t.Context()); err != nil {
		promise.Of(err).Fatalf(t, "after provisioning: %v\n%s", err, h.Explain(t.Context()))
	}
	extra, err := h.ExtraCreates(t.Context(), before)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("provisioned %d nodes in %s, %d kills so far, created twice for a moment: %s", out.Nodes, took.Round(100*time.Millisecond), h.Kills(), extra)
}

// MustDelete deletes the cluster and checks that no resource is left.
func (h *Harness) MustDelete(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WorkflowTimeout)
	defer cancel()
	started := time.Now()
	out, err := h.Delete(ctx)
	if err != nil {
		t.Fatalf("delete: %v\n%s", err, h.Explain(t.Context()))
	}
	if err := errors.Join(h.CheckEmpty(t.Context()), h.CheckNoWorkflows(t.Context()), h.CheckNoDuplicates(t.Context())); err != nil {
		promise.Of(err).Fatalf(t, "after deletion: %v\n%s", err, h.Explain(t.Context()))
	}
	t.Logf("deleted %d machines and %d resources in %s, %d kills so far", out.Machines, out.Resources, time.Since(started).Round(100*time.Millisecond),
		h.Kills())
}

// Provision runs ProvisionCluster to its end.
func (h *Harness) Provision(ctx context.Context) (api.ProvisionResult, error) {
	var out api.ProvisionResult
	err := h.run(ctx, api.TypeProvisionCluster, api.ProvisionInput{Cluster: h.Spec}, &out)
	return out, err
}

// Delete runs DeleteCluster to its end.
func (h *Harness) Delete(ctx context.Context) (api.DeleteResult, error) {
	var out api.DeleteResult
	err := h.run(ctx, api.TypeDeleteCluster, api.DeleteInput{Name: Cluster}, &out)
	return out, err
}

// ErrStuck is returned when a workflow does not end in time.
var ErrStuck = errors.New("the workflow did not end in time")

func (h *Harness) run(ctx context.Context, kind string, in, out any) error {
	id := cluster.LifecycleID(Cluster)
	run, err := h.Temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind, in)
	if err != nil {
		return fmt.Errorf("start %s: %w", kind, err)
	}
	done := make(chan error, 1)
	go func() {
		for {
			err := run.Get(ctx, out)
			if err == nil || ctx.Err() != nil || h.ended(ctx, id, run.GetRunID()) {
				done <- err
				return
			}
			time.Sleep(200 * time.Millisecond) // Temporal itself may be away for a moment
		}
	}()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			if ctx.Err() != nil {
				return fmt.Errorf("%s: %w", kind, ErrStuck)
			}
			return err
		case <-tick.C:
			if _, crash := h.supervisor.state(); crash != nil {
				return crash
			}
		}
	}
}

// ended says whether a run is closed.
func (h *Harness) ended(ctx context.Context, id, run string) bool {
	d, err := h.Temporal.DescribeWorkflowExecution(ctx, id, run)
	return err == nil && d.GetWorkflowExecutionInfo().GetCloseTime() != nil
}
