package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// passOverUnreachable plans without the nodes whose state is not known, if the change only makes up for dead machines and no other node needs work.
// Such a node can often be replaced or removed only after that change. One that goes silent later is not passed over: the change may be the cause.
func (p *planner) passOverUnreachable(ctx workflow.Context, from, to plan.Versions, configs bool) {
	r := p.cluster.Resolved
	if !p.state.Begun {
		p.state.Unreachable = nil
	}
	first := !p.state.Begun && from == to && plan.OnlyResizes(r.Record.Spec, r.Spec) && runbook.Since(ctx, runbook.Release2)
	var others, unknown []plan.UpgradeNode
	for _, n := range p.cluster.Observed {
		if n.Problem != "" && (first || slices.Contains(p.state.Unreachable, n.Name)) {
			unknown = append(unknown, n)
		} else {
			others = append(others, n)
		}
	}
	if len(unknown) == 0 || len(others) == 0 {
		return
	}
	rest := plan.PlanUpgrade(from, to, others, configs, r.Rules, *p.strategy)
	if first && len(rest.Stages)+len(rest.Refusals) > 0 {
		return
	}
	p.course.Plan = rest
	for _, n := range unknown {
		if first {
			p.state.Unreachable = append(p.state.Unreachable, n.Name)
			p.outcome.warnings = append(p.outcome.warnings,
				plan.Refusal{Field: n.Name, Reason: "is unreachable, and was not compared with the spec: " + n.Problem})
		}
	}
}

// resizeDespite takes the error of a plan. If that is a refusal and a node of a pool is unreachable, it records the pool and each lower min: the
// rest of the change waits for that node, which may be replaced or removed only with those.
func (p *planner) resizeDespite(ctx workflow.Context, refusal error) error {
	was, want := p.cluster.Resolved.Record, p.cluster.Resolved.Spec
	in := activities.Resize{Pool: want.Cloud.Pool, Min: plan.LowerMins(was.Spec, want)}
	dead := slices.IndexFunc(p.cluster.Observed, func(n plan.UpgradeNode) bool { return n.Problem != "" })
	refused := runbook.KindOf(refusal) == fault.Unsafe && len(p.course.Plan.Refusals) > 0 && !p.planOnly && !p.state.Begun
	if !refused || dead < 0 || !want.Cloud.HasPool() || in.Pool == was.Spec.Cloud.Pool && len(in.Min) == 0 || !runbook.Since(ctx, runbook.Release2) {
		return refusal
	}
	for _, n := range p.cluster.Observed {
		if n.Problem == "" {
			in.Answering = append(in.Answering, n.Name)
		}
	}
	ctx, _ = workflow.NewDisconnectedContext(ctx) // the groups learn what is recorded
	rec, err := runbook.Call(ctx, &p.book.Caller, p.book.Short("record the pool"), runbook.ARecords.UpdateRecord,
		activities.RecordChange{Ref: was.Ref, Resize: &in})
	if err != nil || plan.SameSpec(rec.Spec, was.Spec) {
		return cmp.Or(err, refusal)
	}
	p.cluster.Resolved.Record = rec
	if err := p.stages.ConfigureGroups(ctx, rec.SpecDigest); err != nil {
		return err
	}
	return p.refuse(resizedText(was, rec, p.cluster.Observed[dead]))
}

// resizedText says what was recorded, and what that allows for an unreachable node.
func resizedText(was, rec cluster.Record, n plan.UpgradeNode) string {
	var recorded []string
	if rec.Spec.Cloud.Pool != was.Spec.Cloud.Pool {
		recorded = append(recorded, "the pool")
	}
	name := rec.UniqueName(n.Group, cluster.NodeAddress{Name: n.Name, MachineID: n.Machine})
	next, lower := remedy.Replace(rec.Ref.Name, name), plan.LowerMins(was.Spec, rec.Spec)
	if len(lower) > 0 {
		recorded = append(recorded, "the lower min")
	}
	if _, ok := lower[n.Group]; ok {
		next = remedy.RemoveDead(rec.Ref.Name, n.Group, n.Machine)
	}
	return fmt.Sprintf("recorded only %s; if %s does not come back, run: %s; then apply the rest again, which is refused: ",
		strings.Join(recorded, " and "), n.Name, next)
}
