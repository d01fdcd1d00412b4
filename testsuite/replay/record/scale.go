package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// scale records a group with all kinds of requests: growth, a deletion after the cloud has refused a machine, a
// pause, a drain, and a new run.
func (r *recorder) scale(ctx context.Context) error {
	c, err := r.spec("scale")
	if err != nil {
		return err
	}
	one := 1
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 5, &one
	group := "scale/" + ng.Name
	id := cluster.GroupID("scale", ng.Name)
	signal := func(op string, req api.ScaleRequest) func(context.Context) error {
		return func(ctx context.Context) error { return r.temporal.SignalWorkflow(ctx, id, "", op, req) }
	}
	cli := func(args ...string) func(context.Context) error {
		return func(ctx context.Context) error { return r.ichor(ctx, codeOK, args...) }
	}
	failed := api.PlaceholderInstance("scale", ng.Name, "refused", 0)
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		cli("scale", group, "--to", "3", "--wait"),
		func(ctx context.Context) error { return r.full(ctx, "-"+ng.Name+"-") },
		signal(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "refused", Delta: 1, Origin: api.OriginAutoscaler}),
		func(ctx context.Context) error {
			return r.groupIs(ctx, id, func(s api.GroupStatus) bool { return phases(s)[api.MemberFailed] == 1 })
		},
		signal(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "given-up", Nodes: []string{failed}, Origin: api.OriginAutoscaler}),
		r.ClearFaults,
		cli("pause", group, "--reason", "recording"),
		cli("resume", group),
		cli("scale", group, "--to", "1", "--wait"),
		func(ctx context.Context) error { return r.toNextRun(ctx, "group-continued", id) },
		cli("scale", group, "--to", "2", "--wait"),
		r.deleting("scale"),
		r.saving("group-scaled", id),
	)
}

func phases(s api.GroupStatus) map[api.MemberPhase]int {
	out := map[api.MemberPhase]int{}
	for _, m := range s.Members {
		out[m.Phase]++
	}
	return out
}

// toNextRun sends signals until the current run has continued as new, and keeps that run.
func (r *recorder) toNextRun(ctx context.Context, file, id string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	d, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return err
	}
	run := d.GetWorkflowExecutionInfo().GetExecution().GetRunId()
	for {
		now, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
		if err != nil {
			return err
		}
		if now.GetWorkflowExecutionInfo().GetExecution().GetRunId() != run {
			r.keeps = append(r.keeps, kept{file, id, run})
			return nil
		}
		if err := r.temporal.SignalWorkflow(ctx, id, "", api.SignalResume, nil); err != nil {
			return err
		}
	}
}
