package rig

import (
	"context"
	"encoding/json"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// The ids of the operations of demo, and of the workflows of its groups.
var (
	Lock    = cluster.LifecycleID("demo")
	Planes  = cluster.GroupID("demo", cluster.ControlPlaneGroup)
	Workers = cluster.GroupID("demo", "worker")
)

// Start starts a workflow, as a person does.
func (r *Rig) Start(id, kind string, in any) client.WorkflowRun {
	r.T.Helper()
	options := client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true}
	run, err := r.Client.ExecuteWorkflow(r.T.Context(), options, kind, in)
	r.Must(err)
	return run
}

const parentType = "Parent"

type child struct {
	ID, Kind string
	Input    json.RawMessage
}

func parent(ctx workflow.Context, c child) (started workflow.Execution, err error) {
	ctx = workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{WorkflowID: c.ID, ParentClosePolicy: enumspb.PARENT_CLOSE_POLICY_ABANDON})
	err = workflow.ExecuteChildWorkflow(ctx, c.Kind, c.Input).GetChildWorkflowExecution().Get(ctx, &started)
	return started, err
}

// StartChild starts a workflow as the child of one with the id of, so that it believes its input.
func (r *Rig) StartChild(of, id, kind string, in any) client.WorkflowRun {
	r.T.Helper()
	input, err := json.Marshal(in)
	r.Must(err)
	var started workflow.Execution
	r.Must(r.Wait(r.Start(of, parentType, child{id, kind, input}), &started))
	return r.Client.GetWorkflow(r.T.Context(), id, started.RunID)
}

// Wait returns the error with which a run ends, and decodes its result into out unless that is nil.
func (r *Rig) Wait(run client.WorkflowRun, out any) error {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.T.Context(), Patience)
	defer cancel()
	err := run.Get(ctx, out)
	if ctx.Err() != nil {
		r.T.Fatalf("%s has not ended after %s", run.GetID(), Patience)
	}
	return err
}

// Run starts a workflow, and waits for its end.
func Run[Out any](r *Rig, id, kind string, in any) (out Out, err error) {
	r.T.Helper()
	err = r.Wait(r.Start(id, kind, in), &out)
	return out, err
}

// Signal sends one, and returns when the workflow has done all that takes no time.
func (r *Rig) Signal(id, name string, message any) {
	r.T.Helper()
	r.Must(r.Client.SignalWorkflow(r.T.Context(), id, "", name, message))
	time.Sleep(200 * time.Millisecond) // the SDK pauses between polls, so after synctest.Wait the next message could share its task
}

// Update sends one, and waits for its result.
func Update[Out any](r *Rig, id, name string, message any) (out Out, err error) {
	h, err := r.Client.UpdateWorkflow(r.T.Context(), client.UpdateWorkflowOptions{
		WorkflowID: id, UpdateName: name, Args: []any{message}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(r.T.Context(), &out)
	}
	return out, err
}

// Query asks the latest run with an id.
func Query[Out any](r *Rig, id, name string) (out Out) {
	r.T.Helper()
	v, err := r.Client.QueryWorkflow(r.T.Context(), id, "", name)
	r.Must(err)
	r.Must(v.Get(&out))
	return out
}

// Progress is that of the latest operation.
func (r *Rig) Progress() api.Progress {
	r.T.Helper()
	return Query[api.Progress](r, Lock, api.QueryProgress)
}

// Runs reports whether a workflow with an id is open.
func (r *Rig) Runs(id string) bool {
	d, err := r.Client.DescribeWorkflowExecution(r.T.Context(), id, "")
	return err == nil && api.Running(d.GetWorkflowExecutionInfo().GetStatus())
}
