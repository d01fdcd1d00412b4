package starter

import (
	"context"
	"maps"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/plan/outdated"
	"github.com/ichor-project/ichor/workflows/api"
)

// takesLabels reports whether a cluster is recorded, and stays.
func takesLabels(rec cluster.Record) bool {
	return runs.IsLive(rec) && rec.Phase != cluster.PhaseDeleting
}

// relabels reports whether a spec has other labels than its cluster.
func relabels(rec cluster.Record, c cluster.Cluster) bool {
	return takesLabels(rec) && !maps.Equal(rec.Labels, c.Metadata.Labels)
}

// onlyRelabels reports whether an operation would have nothing to do for a spec with other labels: the cluster has the spec, or the
// running operation, which it returns, brings it. It is false if Temporal does not say.
func onlyRelabels(ctx context.Context, a *app, via planTemporal, rec cluster.Record, wanted cluster.Cluster) (running *runs.Lifecycle, only bool) {
	if !relabels(rec, wanted) {
		return nil, false
	}
	t, done, err := via.reach(ctx, a)
	if err != nil {
		return nil, false
	}
	defer done()
	run, err := runs.DescribeRun(ctx, t, rec.Ref.Name)
	recorded := holds(rec, wanted, wanted.Digest())
	switch {
	case err != nil:
		return nil, false
	case run == nil || !run.Running:
		finished := len(rec.Due)+len(outdated.UnfinishedChange(rec)) == 0 && (run == nil || run.Status == runs.RunCompleted)
		return nil, recorded && finished && rec.Phase == cluster.PhaseReady
	case run.Type == api.TypeDeleteCluster || run.Type == api.TypeReleaseCluster:
		return nil, false
	}
	if asked := askedByHand(ctx, a.temporal, t, rec.Ref.Name, run); asked != nil && asked.Spec != nil {
		return run, hasSpec(wanted, *asked.Spec)
	}
	return run, recorded
}

// planLabels makes a plan that of an edit of labels alone, if it is one.
func planLabels(ctx context.Context, a *app, via planTemporal, rec cluster.Record, p *planAnswer) {
	running, only := onlyRelabels(ctx, a, via, rec, p.wanted)
	if !only {
		return
	}
	*p = planAnswer{
		Cluster: p.Cluster, Digest: p.Digest, Exists: p.Exists, Removed: p.Removed, specReview: p.specReview, wanted: p.wanted, OnlyLabels: true,
		Verdict: "only labels change: apply records them and starts no operation",
	}
	if running != nil {
		p.Verdict += "; the running " + running.Type + " continues"
	}
}

// addLabelChanges adds the changed labels to a plan. Another spec for a cluster that is not ready is refused with its labels.
func addLabelChanges(rec cluster.Record, p *planAnswer) {
	same := len(p.Differences) == 0
	if !relabels(rec, p.wanted) || p.Exists != cluster.PhaseReady && !same {
		return
	}
	if same && !p.OnlyLabels && len(p.Create) == 0 && p.refusal() == nil {
		p.Verdict = "only labels change: apply records them"
	}
	p.Changes = append(plan.ChangedLabels(rec.Labels, p.wanted.Metadata.Labels), p.Changes...)
}
