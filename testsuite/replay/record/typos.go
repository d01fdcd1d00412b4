package main

import (
	"context"
	"encoding/json"
	"errors"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// whatTypos is the scenario with messages that are not understood, or that lack the right uid.
	whatTypos = "typos"
	mistyped  = "typo"
)

// typos records what becomes of such messages. Released programs take most of them, and record it too, so the scenario requires
// no outcome; TestTyposAreRecorded does.
func (r *recorder) typos(ctx context.Context) error {
	c, err := r.spec(mistyped)
	if err != nil {
		return err
	}
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max = 0, 2
	g := fullGroup{r.runner, cluster.GroupID(mistyped, ng.Name)}
	settled := func(ctx context.Context) error { _, err := g.settled(ctx); return err }
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(context.Context) error { return r.worker.Stop() }, // so that the signals arrive together
		g.typed(api.SignalSetTarget, `{"requestID":"a","target":"2"}`),
		g.typed(api.SignalSetTarget, `{"requestID":"b"}`),
		g.typed("set_target", `{"target":2}`),
		func(ctx context.Context) error { _, err := r.StartWorker(ctx); return err },
		settled,
		g.typed(api.SignalIncreaseSize, `{"delta":1,"planOnly":true}`),
		settled,
		g.typed(api.SignalEnd, ""),
		r.deletingWith("delete-unknown-field", `{"name":"`+mistyped+`","planOnly":true}`),
		r.deletingWith("delete-other-uid", `{"name":"`+mistyped+`","uid":"000000000000"}`),
		r.deleting(mistyped),
		r.saving("group-typos", g.id),
	)
}

// typed sends a signal as the command temporal does: with JSON, or without any payload.
func (g fullGroup) typed(name, text string) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		req := &workflowservice.SignalWorkflowExecutionRequest{
			Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: g.id}, SignalName: name,
		}
		if text != "" {
			if req.Input, err = converter.GetDefaultDataConverter().ToPayloads(json.RawMessage(text)); err != nil {
				return err
			}
		}
		_, err = g.temporal.WorkflowService().SignalWorkflowExecution(ctx, req)
		return err
	}
}

// deletingWith records a deletion with an input, which may fail.
func (r *recorder) deletingWith(file, input string) func(context.Context) error {
	return func(ctx context.Context) error {
		options := client.StartWorkflowOptions{ID: cluster.LifecycleID(mistyped), TaskQueue: api.TaskQueue}
		run, err := r.temporal.ExecuteWorkflow(ctx, options, api.TypeDeleteCluster, json.RawMessage(input))
		if err != nil {
			return err
		}
		r.keeps = append(r.keeps, kept{file, run.GetID(), run.GetRunID()})
		err = run.Get(ctx, nil)
		if _, failed := errors.AsType[*temporal.WorkflowExecutionError](err); failed {
			return nil
		}
		return err
	}
}
