package workflows

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// applies registers the activities that ApplyCluster and PlanCluster call beside those of an upgrade.
func (f *fakeFleet) applies(env *testsuite.TestWorkflowEnvironment) {
	for name, fn := range map[string]any{
		"GetRecord": f.GetRecord, "FindHolder": f.FindHolder, "ResolveCloud": f.ResolveCloud, "EnsureSweep": f.EnsureSweep, "ReadGroup": f.ReadGroup,
		"CompareCloud": f.CompareCloud, "CompareObjects": f.CompareObjects, "RestoreNodes": f.RestoreNodes,
	} {
		env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
	}
}

// GetRecord returns a record that every commit makes newer.
func (f *fakeFleet) GetRecord(_ context.Context, in activities.GetRecordInput) (cluster.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if in.Name != f.record.Ref.Name {
		return cluster.Record{}, fault.New(fault.NotFound, "read record", "no cluster %q", in.Name)
	}
	rec := f.record
	rec.UpdatedAt = time.Unix(0, 0)
	for _, l := range f.log {
		if strings.HasPrefix(l, "commit ") {
			rec.UpdatedAt = rec.UpdatedAt.Add(time.Minute)
		}
	}
	return rec, nil
}

// FindHolder finds every group but a lost one that was not started again, and the workflows of nodes that are worked on.
func (f *fakeFleet) FindHolder(_ context.Context, in temporalact.FindHolderInput) (temporalact.FindHolderResult, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		if in.WorkflowID == cluster.NodeWorkID("demo", n.Name) && !n.worked {
			return temporalact.FindHolderResult{}, nil
		}
	}
	if name := runbook.GroupOf(in.WorkflowID); name == f.lost && f.index("start "+name) < 0 {
		return temporalact.FindHolderResult{}, nil
	}
	return temporalact.FindHolderResult{RunID: "run", Type: api.TypeScaleNodeGroup}, nil
}

func (f *fakeFleet) ResolveCloud(_ context.Context, in cloudact.ResolveCloudInput) (cloudact.ResolveCloudResult, error) {
	if len(in.Spec.Secrets) > 0 {
		return cloudact.ResolveCloudResult{}, fault.New(fault.NotFound, "check secrets", "they were removed after the creation")
	}
	return cloudact.ResolveCloudResult{Account: "acct", Capabilities: fakeProvider{}.Capabilities(), Timing: wire.DefaultTiming()}, nil
}

func (f *fakeFleet) EnsureSweep(context.Context, sweep.EnsureSweepInput) error { return nil }

// ReadGroup finds machines that are booting when it is asked for the first time.
func (f *fakeFleet) ReadGroup(_ context.Context, in temporalact.ReadGroupInput) (activities.GroupState, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out activities.GroupState
	if in.Group == f.lost && f.index("start "+in.Group) < 0 {
		return out, fault.New(fault.NotFound, "read group", "it does not run")
	}
	f.counts["read "+in.Group]++
	if in.AtLeast > 0 && f.drift.grows != nil {
		f.drift.grows()
	}
	for _, n := range f.nodes {
		phase := api.MemberReady
		if f.counts["read "+in.Group] == 1 && len(in.Until) > 0 {
			phase = api.MemberBooting
		}
		if n.Group != in.Group {
			continue
		}
		if len(in.Until) > 0 && !slices.Contains(in.Until, string(phase)) {
			return activities.GroupState{}, fault.New(fault.NotYet, "read group", "%s is %s", n.Name, phase)
		}
		out.Members = append(out.Members, activities.GroupMember{ID: n.Machine, Name: n.Name, Role: n.Role, Phase: string(phase), Address: "192.0.2.1"})
	}
	if len(in.Until) > 0 {
		f.log = append(f.log, "read "+in.Group)
	}
	return out, nil
}
