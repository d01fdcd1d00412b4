package runbook

import (
	"cmp"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// NodesPerCall limits the nodes that one activity reads or checks, so that its input and its result do not grow with the cluster.
// Temporal refuses a payload of more than 2 MB.
const NodesPerCall = 100

// batches splits a list for several calls. An empty list is one batch.
func batches[T any](all []T) (out [][]T) {
	for len(all) > NodesPerCall {
		out, all = append(out, all[:NodesPerCall]), all[NodesPerCall:]
	}
	return append(out, all)
}

// ObserveNodes calls that activity for any number of nodes, one batch after the other. Unseen may concern only some of them.
func (d *Caller) ObserveNodes(ctx workflow.Context, opts workflow.ActivityOptions, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
	var all talosact.ObserveNodesResult
	for _, in.Nodes = range batches(in.Nodes) {
		out, err := Call(ctx, d, opts, A.Talos.ObserveNodes, in)
		if err != nil {
			return talosact.ObserveNodesResult{}, err
		}
		all.Nodes, all.Missing, all.Unseen = append(all.Nodes, out.Nodes...), append(all.Missing, out.Missing...), cmp.Or(all.Unseen, out.Unseen)
	}
	return all, nil
}

// CheckUpgrade calls that activity for any number of nodes. The first batch has the control planes, and the checks of the whole cluster.
func (d *Caller) CheckUpgrade(ctx workflow.Context, opts workflow.ActivityOptions, in preflight.CheckUpgradeInput) (preflight.CheckUpgradeResult, error) {
	nodes, drained := batches(controlPlanesFirst(in.Nodes)), batches(slices.Compact(slices.Sorted(slices.Values(in.Drained))))
	calls := max(len(nodes), len(drained))
	if calls == 1 {
		return Call(ctx, d, opts, A.Preflight.CheckUpgrade, in)
	}
	var all preflight.CheckUpgradeResult
	for i := range calls {
		in.Nodes, in.Drained, in.OnlyNodes = batchAt(nodes, i), batchAt(drained, i), i > 0
		out, err := Call(ctx, d, opts, A.Preflight.CheckUpgrade, in)
		if err != nil {
			return preflight.CheckUpgradeResult{}, err
		}
		in.Early, all.Early, all.Corrects = out.Early, out.Early, all.Corrects || out.Corrects
		all.Problems, all.Warnings = append(all.Problems, without(out.Problems, all.Problems)...), append(all.Warnings, without(out.Warnings, all.Warnings)...)
	}
	all.Warnings = without(all.Warnings, all.Problems) // a budget is a warning for the batches whose drains it does not hold
	return all, nil
}

func controlPlanesFirst(nodes []wire.UpgradeTarget) []wire.UpgradeTarget {
	var planes, others []wire.UpgradeTarget
	for _, t := range nodes {
		if t.Role == cluster.RoleControlPlane {
			planes = append(planes, t)
		} else {
			others = append(others, t)
		}
	}
	return append(planes, others...)
}

// batchAt is empty after the last batch, but never nil, which would mean that all nodes are drained.
func batchAt[T any](all [][]T, i int) []T {
	if i >= len(all) || all[i] == nil {
		return []T{}
	}
	return all[i]
}

func without(some, known []plan.Refusal) []plan.Refusal {
	return slices.DeleteFunc(some, func(r plan.Refusal) bool { return slices.Contains(known, r) })
}
