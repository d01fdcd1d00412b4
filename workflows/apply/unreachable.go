package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// passOverUnreachable plans without the nodes whose state is not known, if the change needs none of them. Such a node can often be replaced or
// removed only after a change. One that goes silent later is not passed over: the change may be the cause.
func (p *planner) passOverUnreachable(ctx workflow.Context, from, to plan.Versions, configs bool) error {
	r, first := p.Cluster.Resolved, !p.State.Begun
	if p.members.surplus = nil; first {
		p.State.Unreachable = nil
	}
	var others []upgradeplan.UpgradeNode
	var unknown []string
	for _, n := range p.Cluster.Observed {
		if n.Problem != "" && (first || slices.Contains(p.State.Unreachable, n.Name)) {
			unknown = append(unknown, n.Name)
		} else {
			others = append(others, n)
		}
	}
	if len(unknown) == 0 || len(others) == 0 {
		return nil
	}
	rest := upgradeplan.PlanUpgrade(from, to, others, configs, r.Rules, *p.Strategy)
	spared := from == to && poolplan.OnlyResizes(r.Record.Spec, r.Spec) && len(rest.Stages)+len(rest.Refusals) == 0
	if runbook.Since(ctx, runbook.Release3) && (!first || !spared) {
		if err := findSurplus(ctx, p.members); err != nil {
			return err
		}
		rest = rest.WithMachinesOf(p.PlanProgress.Plan)
		spared = p.demand(from != to).Spares(p.Cluster.Observed, rest)
	}
	if first && !spared {
		return nil
	}
	p.PlanProgress.Plan = rest
	if first {
		p.State.Unreachable = unknown
		p.Warnings = append(p.Warnings, p.unreachableWarnings()...)
	}
	return nil
}

// demand is that of the change. versions says that it has others than the record.
func (p *planner) demand(versions bool) upgradeplan.Demand {
	was, want := p.Cluster.Resolved.Record, p.Cluster.Resolved.Spec
	d := upgradeplan.Demand{
		Versions: versions, Groups: plan.ReconfiguredGroups(was.Spec, want), Pool: !activities.SamePool(was.Spec, want),
		Unfinished: activities.IsUnfinished(was), Untouched: was.Untouched, InPlace: len(reinstalledGroups(p.Cluster)) > 0,
		Leaving: p.members.surplus,
	}
	d.Planes = len(d.Leaving) == 0 && p.members.changesControlPlanes() || p.State.KineRecorded || len(p.State.Reconnected) > 0
	return d
}

// unreachableWarnings name the nodes that the plan passes over.
func (p *planner) unreachableWarnings() (out []plan.Refusal) {
	for _, n := range p.Cluster.Observed {
		if n.Problem != "" && slices.Contains(p.State.Unreachable, n.Name) {
			out = append(out, plan.Refusal{Field: n.Name, Reason: "is unreachable, and was not compared with the spec: " + n.Problem})
		}
	}
	return out
}

// findSurplus finds the control planes that a change removes, unless it also replaces some.
func findSurplus(ctx workflow.Context, m *membership) error {
	all := m.controlPlaneStates()
	want := m.wantedControlPlanes(all)
	if len(all) <= want || slices.ContainsFunc(all, func(c plan.ControlPlane) bool { return c.Former }) {
		return nil
	}
	err := locate(ctx, m, all)
	stay := staying(all, want)
	for _, c := range all {
		if !slices.Contains(stay, c) {
			m.surplus = append(m.surplus, c.ID)
		}
	}
	return err
}

// lostPlanes names the control planes whose machines were deleted, unless the change adds, replaces or removes some.
func lostPlanes(m *membership) (names []string) {
	for _, s := range m.Book.Group(cluster.ControlPlaneGroup).Members {
		if s.Lost && s.Counted() && !m.changesControlPlanes() {
			names = append(names, s.Name)
		}
	}
	return names
}

// leavingFirst names the control planes that are removed before the stages. Those would wait for one of them that is unreachable.
func leavingFirst(m *membership) (names []string) {
	unreachable := false
	for _, id := range m.surplus {
		member, _ := m.Book.FindMember(id)
		names, unreachable = append(names, member.Name), unreachable || slices.Contains(m.State.Unreachable, member.Name)
	}
	if !unreachable || len(m.PlanProgress.Plan.Stages) == 0 {
		return nil
	}
	return names
}

func (r *round) shrinksFirst(ctx workflow.Context) bool {
	return len(leavingFirst(r.members)) > 0 && runbook.Since(ctx, runbook.Release3) && r.members.pending()
}

// resizeDespite takes the error of a plan. If that is a refusal and a node is unreachable, it records what makes up for dead machines:
// the rest of the change waits for that node, which may be replaced or removed only with those.
func (p *planner) resizeDespite(ctx workflow.Context, refusal error) error {
	was, want := p.Cluster.Resolved.Record, p.Cluster.Resolved.Spec
	in := activities.Resize{Pool: want.Cloud.Pool, Min: poolplan.LowerMins(was.Spec, want)}
	if runbook.Since(ctx, runbook.Release3) {
		in.Alternatives, in.Repair = poolplan.MoreAlternatives(was.Spec, want), poolplan.OtherRepairs(was.Spec, want)
	}
	for _, n := range p.Cluster.Observed {
		if n.Problem == "" {
			in.Answering = append(in.Answering, n.Name)
		}
	}
	refused := runbook.KindOf(refusal) == fault.Unsafe && len(p.PlanProgress.Plan.Refusals) > 0 && !p.PlanOnly && !p.State.Begun
	passedOver := len(p.State.Unreachable) > 0 && !want.Cloud.HasPool()
	if !refused || passedOver || len(in.Answering) == len(p.Cluster.Observed) {
		return refusal
	}
	if want.Cloud.HasPool() || in.ChangesGroups() && runbook.Since(ctx, runbook.Release3) {
		if err := p.resize(ctx, in); err != nil {
			return err
		}
	}
	rec := p.Cluster.Resolved.Record
	return p.refuse(poolplan.Resized(was.Spec, rec.Spec) + poolplan.WaysPastUnreachable(rec, want, p.Cluster.Observed) + "; the change is refused: ")
}

// resize is not cancelled between the record and the groups. It tells them even if the record has it all: an earlier run may have been terminated there.
func (p *planner) resize(ctx workflow.Context, in activities.Resize) error {
	ctx, _ = workflow.NewDisconnectedContext(ctx)
	if in.Pool != p.Cluster.Resolved.Record.Spec.Cloud.Pool || in.ChangesGroups() {
		rec, err := runbook.Call(ctx, &p.Book.Caller, p.Book.Short("record the pool"), runbook.A.Records.UpdateRecord,
			activities.RecordChange{Ref: p.Book.Ref(), Resize: &in})
		if err != nil {
			return err
		}
		p.Cluster.Resolved.Record = rec
	}
	return p.stages.ConfigureGroups(ctx, p.Cluster.Resolved.Record.SpecDigest)
}
