package workflows

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// fakeDrift is what was changed without Ichor. What is put right is gone from it.
type fakeDrift struct {
	cloud   drift.CompareCloudResult
	objects drift.CompareObjectsResult
	// nodes are those that lack labels or taints.
	nodes []string
	// grows is called when a workflow waits for the min of a group, and compared after each comparison of the objects.
	grows, compared func()
}

// CompareCloud checks its input: every member that is ready is one of the fleet.
func (f *fakeFleet) CompareCloud(_ context.Context, in drift.CompareCloudInput) (drift.CompareCloudResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.drift.cloud
	if len(in.Members) != len(f.nodes) || slices.ContainsFunc(in.Members, func(m driftplan.GroupMachine) bool { return !m.Joined || m.Former }) {
		out.Unknown = append(out.Unknown, "the input is wrong")
	}
	return out, f.silent
}

func (f *fakeFleet) CompareObjects(context.Context, drift.CompareObjectsInput) (drift.CompareObjectsResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.drift.compared != nil {
		defer f.drift.compared()
	}
	return f.drift.objects, f.silent
}

func (f *fakeFleet) RestoreNodes(context.Context, drift.RestoreNodesInput) (drift.RestoreNodesResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := drift.RestoreNodesResult{Changed: f.drift.nodes}
	for _, n := range f.drift.nodes {
		f.log = append(f.log, "restore "+n)
	}
	f.drift.nodes = nil
	return out, nil
}
