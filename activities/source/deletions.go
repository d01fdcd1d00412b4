package source

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preview"
)

// AsksForSize reports whether a cluster waits for the approval of fewer machines. Its groups may become smaller without it.
func AsksForSize(c gitops.FollowedCluster) bool {
	return c.State == gitops.FollowApproval && preview.ParseRemovals(c.Removes).Has(preview.AboveMax)
}

// unapproved returns those of some losses that no operator has approved.
func (f *follower) unapproved(losses []string) []string {
	return slices.DeleteFunc(slices.Clone(losses), func(loss string) bool { return slices.Contains(f.c.Approved, loss) })
}

// approvedLosses returns the local volumes among the approved deletions.
func (f *follower) approvedLosses() live.LossConsent {
	return slices.DeleteFunc(slices.Clone(f.c.Approved), func(name string) bool { return !live.IsLossOn(name) })
}

// describeRemovals lists deletions for the person who approves them.
func describeRemovals(names []string) string {
	var out []string
	for _, name := range names {
		if node, volume, ok := strings.Cut(name, "="); ok {
			name = "the local volume " + volume + " with the machine of " + node
		}
		out = append(out, name)
	}
	return strings.Join(out, ", ")
}

// sizes asks the groups for the sizes on which the removals of a spec depend. Errors: those of Size, for a group whose max is lowered.
func (f *follower) sizes(ctx context.Context, want cluster.Spec) (map[string]int, error) {
	sizes := f.sizeOfPlanes(ctx)
	if f.src.Removals { // no approval is needed, so no group has to answer
		return sizes, nil
	}
	for _, g := range (cluster.Cluster{Spec: want}).Normalise().Spec.NodeGroups {
		// A group may be blocked, and the fix is in this spec. Without an approval it keeps its machines.
		if n, err := f.Runs.Size(ctx, f.rec.Ref, g.Name); err == nil {
			sizes[g.Name] = n
		} else if slices.ContainsFunc(f.rec.Spec.NodeGroups, func(o cluster.NodeGroup) bool { return o.Name == g.Name && o.Max > g.Max }) {
			return nil, err
		}
	}
	return sizes, nil
}

// sizeOfPlanes returns the size of the group of control planes by its name, if it answers.
func (f *follower) sizeOfPlanes(ctx context.Context) map[string]int {
	sizes := map[string]int{}
	if n, err := f.Runs.Size(ctx, f.rec.Ref, cluster.ControlPlaneGroup); err == nil {
		sizes[cluster.ControlPlaneGroup] = n
	}
	return sizes
}
