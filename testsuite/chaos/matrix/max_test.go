//go:build systems

package matrix

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// TestKillMatrixBeyondMax replaces members that the autoscaler has requested beyond a max of one, each after the group's
// machine was deleted. The worker is killed when the replacement is requested, created and watched, at one moment for each
// member. The replacement counts towards max across the kills, so the group never has two machines.
func TestKillMatrixBeyondMax(t *testing.T) {
	t.Parallel()
	p := &plan{}
	h := harness.Start(t, harness.Options{Hook: p.hook, SharedAPIServers: true})
	h.Spec = stack.Small(h.Spec)
	spec := &h.Spec.Spec.NodeGroups[0]
	spec.Min, spec.Max = 0, 1
	h.MustProvision(t)

	g, all := fullGroup{h, spec.Name}, temporalproxy.Moments()
	g.signal(t, api.SignalIncreaseSize, api.ScaleRequest{Delta: len(all) + 1})
	for i, moment := range all {
		ready, beyond := g.members(t, 1, len(all)+1-i)
		g.refuses(t, beyond[0])
		g.signal(t, api.SignalDeleteNodes, api.ScaleRequest{Nodes: ready})
		g.members(t, 0, len(beyond))
		g.replaceWithKills(t, p, moment, beyond[0], beyond[1])
	}
	g.members(t, 1, 1)

	births, err := h.Births(t.Context(), cluster.MachineName(harness.Cluster, g.name, ""))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(stack.Births{Created: 1 + len(all), Deleted: len(all), Peak: 1}, births); diff != "" {
		promise.NoSurplus.If(births.Peak > 1 || births.Created > 1+len(all)).Errorf(t, "machines of the group (-want +got):\n%s", diff)
	}
	if err := h.CheckComplete(t.Context()); err != nil {
		promise.Of(err).Errorf(t, "%v\n%s", err, h.Explain(t.Context()))
	}
	h.MustDelete(t)
}

// fullGroup is a node group with more members than its max.
type fullGroup struct {
	*harness.Harness
	name string
}

// replaceWithKills replaces a member that has room. The cloud creates no machine until a worker that has replayed the
// request has refused to replace another member.
func (g fullGroup) replaceWithKills(t *testing.T, p *plan, moment temporalproxy.Moment, member, other string) {
	t.Helper()
	if err := g.AddFaults(t.Context(), faults.Fault{Route: g.Home.Routes.Machine, Effect: faults.JSON429, Count: -1}); err != nil {
		t.Fatal(err)
	}
	const requested = "ReplaceMember"
	rows := []string{requested, "EnsureMachine", "WatchGroup"}
	p.begin(moment, rows)
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	run, err := g.Temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: cluster.LifecycleID(harness.Cluster), TaskQueue: api.TaskQueue},
		api.TypeReplaceNode, api.ReplaceNodeInput{Cluster: harness.Cluster, Node: member})
	if err != nil {
		t.Fatal(err)
	}
	stack.Until(t, "the worker is killed, and the group has a replacement", func() bool {
		s, err := g.GroupStatus(ctx, g.name)
		return err == nil && p.hasFired(requested) && slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.For == member })
	})
	if err := g.KillWorker(ctx); err != nil {
		t.Fatal(err)
	}
	g.refuses(t, other)

	if err := g.ClearFaults(ctx); err != nil {
		t.Fatal(err)
	}
	var out api.ReplaceNodeResult
	if err := run.Get(ctx, &out); err != nil {
		t.Fatalf("killed %s: %v\n%s", moment, err, g.Explain(t.Context()))
	}
	for _, row := range rows {
		if !p.hasFired(row) {
			t.Errorf("the row %q did not fire %s", row, moment)
		}
	}
	t.Logf("killed %s, %d kills so far: %s", moment, g.Kills(), out.Message)
}

// signal sends a request as the autoscaler, whose members beyond max get no machine by themselves.
func (g fullGroup) signal(t *testing.T, op string, req api.ScaleRequest) {
	t.Helper()
	req.Origin = api.OriginAutoscaler
	if err := g.Temporal.SignalWorkflow(t.Context(), cluster.GroupID(harness.Cluster, g.name), "", op, req); err != nil {
		t.Fatal(err)
	}
}

// members waits until the group has so many ready members, so many beyond max, and no other. It returns their ids.
func (g fullGroup) members(t *testing.T, wantReady, wantBeyond int) (ready, beyond []string) {
	t.Helper()
	stack.Eventually(t, fmt.Sprintf("%d members are ready and %d beyond max", wantReady, wantBeyond), func(ctx context.Context) error {
		s, err := g.GroupStatus(ctx, g.name)
		if err != nil {
			return err
		}
		ready, beyond = nil, nil
		for _, m := range s.Members {
			switch {
			case m.Phase == api.MemberReady:
				ready = append(ready, m.ID)
			case m.Failure != nil && m.Failure.Reason == fault.BeyondMax:
				beyond = append(beyond, m.ID)
			case m.Phase != api.MemberGone:
				return fmt.Errorf("%s is %s: %s", m.Name, m.Phase, m.Note)
			}
		}
		if len(ready) != wantReady || len(beyond) != wantBeyond {
			return fmt.Errorf("ready are %v, beyond max %v", ready, beyond)
		}
		return nil
	})
	return ready, beyond
}

// refuses requires that the group has no room for the replacement of a member. It asks the group itself, since a
// ReplaceNode may hold the cluster's lock.
func (g fullGroup) refuses(t *testing.T, member string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stack.Patience)
	defer cancel()
	update, err := g.Temporal.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: cluster.GroupID(harness.Cluster, g.name), UpdateName: api.UpdateReplace, WaitForStage: client.WorkflowUpdateStageCompleted,
		Args: []any{temporalact.ReplaceInput{Group: g.name, Machine: member}},
	})
	if err == nil {
		err = update.Get(ctx, nil)
	}
	if runbook.KindOf(err) != fault.Invalid {
		t.Fatalf("the replacement of %s in a full group: %v, want a refusal\n%s", member, err, g.Explain(t.Context()))
	}
}
