package main

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// whatNodes is the scenario in which nodes are repaired.
	whatNodes = "nodes"
	sick      = "sick"
	// repairTimeout limits a repair, with the time for which it remembers the node.
	repairTimeout = 5 * time.Minute
)

// nodes records the repair of a node whose kubelet hangs, by a reboot, and that of one that hangs as a whole, by another
// machine.
func (r *recorder) nodes(ctx context.Context) error {
	c, err := r.spec(sick)
	if err != nil {
		return err
	}
	two := 2
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 3, &two
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(ctx context.Context) error { return r.breakOne(ctx, ng.Name, "kubeletHangs") },
		r.repaired(sick, "nodes-rebooted"),
		func(ctx context.Context) error { return r.breakOne(ctx, ng.Name, "hangs") },
		r.repaired(sick, "nodes-replaced"),
		r.deleting(sick),
		r.saving("group-with-repairs", cluster.GroupID(sick, ng.Name)),
		func(ctx context.Context) error { return r.keepLatest(ctx, "monitor-ended", api.TypeMonitorNodes) },
	)
}

// breakOne has a machine of a group fail.
func (r *runner) breakOne(ctx context.Context, group, fault string) error {
	a, err := r.Account(ctx)
	if err != nil {
		return err
	}
	for _, m := range a.Machines() {
		if m.Tags[cluster.TagClusterName] == sick && m.Tags[cluster.TagGroup] == group {
			return r.Break(ctx, m, map[string]any{fault: true})
		}
	}
	return fmt.Errorf("group %s has no machine", group)
}

// repaired waits for the beginning and for the end of RepairNodes, and keeps its run.
func (r *recorder) repaired(name, file string) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, repairTimeout)
		defer cancel()
		id := cluster.RepairID(name)
		var run client.WorkflowRun
		for run == nil {
			d, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
			switch info := d.GetWorkflowExecutionInfo(); {
			case ctx.Err() != nil:
				return fmt.Errorf("no repair has begun: %w", ctx.Err())
			case err == nil && api.Running(info.GetStatus()):
				run = r.temporal.GetWorkflow(ctx, id, info.GetExecution().GetRunId())
			default:
				time.Sleep(100 * time.Millisecond)
			}
		}
		if err := run.Get(ctx, nil); err != nil {
			return err
		}
		return r.keepRun(ctx, file, id)
	}
}
