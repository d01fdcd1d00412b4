package plancmd

import (
	"context"
	"maps"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// TakesLabels reports whether a cluster is recorded, and stays.
func TakesLabels(rec cluster.Record) bool {
	return runs.IsLive(rec) && rec.Phase != cluster.PhaseDeleting
}

// Relabels reports whether a spec has other labels than its cluster.
func Relabels(rec cluster.Record, c cluster.Cluster) bool {
	return TakesLabels(rec) && !maps.Equal(rec.Labels, c.Metadata.Labels)
}

// onlyRelabels reports whether an operation would have nothing to do for a spec with other labels: the cluster has the spec, or the
// running operation, which it returns, brings it. It is false if Temporal does not say.
func onlyRelabels(ctx context.Context, a *cli.App, via Via, rec cluster.Record, wanted cluster.Cluster) (running *runs.Lifecycle, only bool) {
	if !Relabels(rec, wanted) {
		return nil, false
	}
	t, done, err := via.reach(ctx, a)
	if err != nil {
		return nil, false
	}
	defer done()
	run, err := runs.DescribeRun(ctx, t, rec.Ref.Name)
	recorded := Holds(rec, wanted, wanted.Digest())
	switch {
	case err != nil:
		return nil, false
	case run == nil || !run.Running:
		finished := len(rec.Pending)+len(outdated.UnfinishedChange(rec)) == 0 && (run == nil || run.Status == runs.RunCompleted)
		return nil, recorded && finished && rec.Phase == cluster.PhaseReady
	case run.Type == api.TypeDeleteCluster || run.Type == api.TypeReleaseCluster:
		return nil, false
	}
	if asked := askedByHand(ctx, a.Temporal, t, rec.Ref.Name, run); asked != nil && asked.Spec != nil {
		return run, hasSpec(wanted, *asked.Spec)
	}
	return run, recorded
}

// planLabels makes a plan that of an edit of labels alone, if it is one.
func planLabels(ctx context.Context, a *cli.App, via Via, rec cluster.Record, p *Plan) {
	running, only := onlyRelabels(ctx, a, via, rec, p.Wanted)
	if !only {
		return
	}
	*p = Plan{
		Cluster: p.Cluster, Digest: p.Digest, Exists: p.Exists, Removed: p.Removed, SpecReview: p.SpecReview, Wanted: p.Wanted, OnlyLabels: true,
		Verdict: "only labels change: apply records them and starts no operation",
	}
	if running != nil {
		p.Verdict += "; the running " + running.Type + " continues"
	}
}

// addLabelChanges adds the changed labels to a plan. Another spec for a cluster that is not ready is refused with its labels.
func addLabelChanges(rec cluster.Record, p *Plan) {
	same := len(p.Differences) == 0
	if !Relabels(rec, p.Wanted) || p.Exists != cluster.PhaseReady && !same {
		return
	}
	if same && !p.OnlyLabels && len(p.Create) == 0 && p.Refusal() == nil {
		p.Verdict = "only labels change: apply records them"
	}
	p.Changes = append(plan.ChangedLabels(rec.Labels, p.Wanted.Metadata.Labels), p.Changes...)
}
