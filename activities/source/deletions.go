package source

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// What is deleted beside whole node groups, as approvals name it: GROUP/max and addon/NAME.
const (
	aboveMax     = "/max"
	removedAddon = "addon/"
)

// AsksForSize reports whether a cluster waits for the approval of fewer machines. Its groups may become smaller without it.
func AsksForSize(c cluster.FollowedCluster) bool {
	return c.State == cluster.FollowApproval && slices.ContainsFunc(c.Removes, func(what string) bool { return strings.HasSuffix(what, aboveMax) })
}

// deletions names what another spec deletes: node groups that it lacks, ControlPlaneGroup if there are to be fewer control
// planes, groups with more machines than their max, and addons that it lacks. All may be left from an earlier spec,
// whose run has recorded it and deleted nothing. Errors: those of Size.
func (f *follower) deletions(ctx context.Context, wanted cluster.Spec) ([]string, error) {
	was, want := f.rec.Spec, cluster.Cluster{Spec: wanted}.Normalise().Spec
	out := f.removedGroups(ctx, want)
	for _, g := range want.NodeGroups {
		if f.src.Removals {
			break // no approval is needed, so no group has to answer
		}
		size, err := f.Runs.Size(ctx, f.rec.Ref, g.Name)
		if err != nil && !slices.ContainsFunc(was.NodeGroups, func(o cluster.NodeGroup) bool { return o.Name == g.Name && o.Max > g.Max }) {
			continue // it may be blocked, and the fix is in this spec; without an approval it keeps its machines
		}
		if err != nil {
			return nil, err
		}
		if size > g.Max {
			out = append(out, g.Name+aboveMax)
		}
	}
	for _, a := range cluster.FormerAddons(f.rec, want) {
		if name := removedAddon + cluster.AddonOf(a.Manifest); !a.StaysIn(want) && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out, nil
}

// removedGroups names the node groups that a spec lacks, and ControlPlaneGroup if it has fewer control planes than the cluster.
// ApplyCluster deletes these without a flag once the record has the spec.
func (f *follower) removedGroups(ctx context.Context, want cluster.Spec) []string {
	var out []string
	for _, g := range plan.RemovedGroups(f.rec.Spec, want) {
		out = append(out, g.Name)
	}
	for _, id := range f.rec.GroupWorkflows {
		name := strings.TrimPrefix(id, cluster.GroupID(f.c.Name, ""))
		stays := name == cluster.ControlPlaneGroup || slices.ContainsFunc(want.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
		if !stays && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	have, err := f.Runs.Size(ctx, f.rec.Ref, cluster.ControlPlaneGroup)
	if err != nil || have == 0 { // the group may be blocked or lost, and the fix is in this spec
		have = len(f.rec.ControlPlanes)
	}
	if want.ControlPlane.Replicas < max(have, f.rec.Spec.ControlPlane.Replicas) {
		out = append(out, cluster.ControlPlaneGroup)
	}
	return out
}
