package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// passOverUnreachable plans without the nodes whose state is not known, if the change only makes up for dead machines and no other node needs work.
// Such a node can often be replaced or removed only after that change. One that goes silent later is not passed over: the change may be the cause.
func (p *planner) passOverUnreachable(from, to plan.Versions, configs bool) {
	r := p.Cluster.Resolved
	if !p.State.Begun {
		p.State.Unreachable = nil
	}
	first := !p.State.Begun && from == to && poolplan.OnlyResizes(r.Record.Spec, r.Spec)
	var others, unknown []upgradeplan.UpgradeNode
	for _, n := range p.Cluster.Observed {
		if n.Problem != "" && (first || slices.Contains(p.State.Unreachable, n.Name)) {
			unknown = append(unknown, n)
		} else {
			others = append(others, n)
		}
	}
	if len(unknown) == 0 || len(others) == 0 {
		return
	}
	rest := upgradeplan.PlanUpgrade(from, to, others, configs, r.Rules, *p.Strategy)
	if first && len(rest.Stages)+len(rest.Refusals) > 0 {
		return
	}
	p.PlanProgress.Plan = rest
	for _, n := range unknown {
		if first {
			p.State.Unreachable = append(p.State.Unreachable, n.Name)
			p.Warnings = append(p.Warnings,
				plan.Refusal{Field: n.Name, Reason: "is unreachable, and was not compared with the spec: " + n.Problem})
		}
	}
}

// resizeDespite takes the error of a plan. If that is a refusal and a node of a pool is unreachable, it records the pool and each lower min: the
// rest of the change waits for that node, which may be replaced or removed only with those.
func (p *planner) resizeDespite(ctx workflow.Context, refusal error) error {
	was, want := p.Cluster.Resolved.Record, p.Cluster.Resolved.Spec
	in := activities.Resize{Pool: want.Cloud.Pool, Min: poolplan.LowerMins(was.Spec, want)}
	for _, n := range p.Cluster.Observed {
		if n.Problem == "" {
			in.Answering = append(in.Answering, n.Name)
		}
	}
	refused := runbook.KindOf(refusal) == fault.Unsafe && len(p.PlanProgress.Plan.Refusals) > 0 && !p.PlanOnly && !p.State.Begun
	if !refused || len(in.Answering) == len(p.Cluster.Observed) || !want.Cloud.HasPool() {
		return refusal
	}
	if err := p.resize(ctx, in); err != nil {
		return err
	}
	rec := p.Cluster.Resolved.Record
	return p.refuse(poolplan.Resized(was.Spec, rec.Spec) + poolplan.WaysPastUnreachable(rec, want, p.Cluster.Observed) + "; the change is refused: ")
}

// resize is not cancelled between the record and the groups. It tells them even if the record has it all: an earlier run may have been terminated there.
func (p *planner) resize(ctx workflow.Context, in activities.Resize) error {
	ctx, _ = workflow.NewDisconnectedContext(ctx)
	if in.Pool != p.Cluster.Resolved.Record.Spec.Cloud.Pool || len(in.Min) > 0 {
		rec, err := runbook.Call(ctx, &p.Book.Caller, p.Book.Short("record the pool"), runbook.A.Records.UpdateRecord,
			activities.RecordChange{Ref: p.Book.Ref(), Resize: &in})
		if err != nil {
			return err
		}
		p.Cluster.Resolved.Record = rec
	}
	return p.stages.ConfigureGroups(ctx, p.Cluster.Resolved.Record.SpecDigest)
}
