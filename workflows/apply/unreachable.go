package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/plan"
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
