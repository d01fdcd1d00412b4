package plancmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// driftWithin is how long a plan waits for a part of a cluster. The change may be what makes it answer again.
const driftWithin = 30 * time.Second

// invalidWithin is how long RefuseInvalid waits. A worker checks the request first, and may then wait for the broken nodes that the spec fixes.
const invalidWithin = time.Minute

// reinstalledText says what a replacement on a pool without a free machine does.
const reinstalledText = "nodes are reinstalled in place: one at a time, each is drained, reset and installed again"

// askWorker adds to the plan of a ready cluster what only a worker can find: drift, and what apply would refuse. It fails only when it is
// interrupted.
func (p *Plan) askWorker(ctx context.Context, a *cli.App, l cli.Loaded, strategy upgradeplan.StrategyOverride, via Via) error {
	if p.OnlyLabels {
		return nil
	}
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.Unknown = append(p.Unknown, "drift and pre-flight checks: "+err.Error())
		return nil
	}
	defer done()
	if err := p.CompareCluster(ctx, a, t); err != nil {
		return err
	}
	err = p.preflight(ctx, a, t, l, strategy)
	if _, stopped := errors.AsType[report.InterruptedError](err); err == nil || stopped {
		return err
	}
	p.Unknown = append(p.Unknown, "pre-flight checks: "+err.Error())
	return nil
}

// CompareCluster adds to a plan how a ready cluster differs from its record. It fails only when it is interrupted.
func (p *Plan) CompareCluster(ctx context.Context, a *cli.App, t client.Client) error {
	var r api.DriftReport
	err := a.Queue.NeedWorker(ctx, t, "")
	if err == nil {
		r, err = ops.RunDriftCheck(ctx, a.Queue, t, p.Cluster, driftWithin)
	}
	if ctx.Err() != nil {
		return report.InterruptedError{}
	}
	if err != nil {
		r.Unknown = []string{"drift: " + err.Error()}
	}
	p.Drift, p.Unknown = r.Differences, append(p.Unknown, r.Unknown...)
	if len(p.Changes) == 0 && len(p.Drift) > 0 {
		p.Verdict = "the spec is unchanged, but the cluster has drifted"
	}
	return nil
}

// PlanByWorker lets a worker plan the change with the code that applies it.
func (p *Plan) PlanByWorker(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded, in api.UpgradeInput) (r api.UpgradeResult, err error) {
	switch {
	case p.Running != nil:
		return r, errors.New("another operation is changing the cluster")
	case slices.ContainsFunc(p.Drift, func(d driftplan.Difference) bool { return d.Early }):
		return r, errors.New("they run after apply has corrected the drift of groups and cloud resources")
	}
	r, err = planUnpublished(ctx, a, t, l, in)
	p.takeDryRun(r)
	p.InPlace, p.byWorker = r.Plan.InPlace, err == nil
	for _, group := range p.InPlace {
		reason := "has no free machine for " + preview.GroupText(group) + ", so " + reinstalledText
		p.Warnings = append(p.Warnings, plan.Refusal{Field: cluster.PoolField, Reason: reason})
	}
	return r, err
}

// planUnpublished is PlanCluster for a request with a spec that is not published. It does not wait for a worker.
func planUnpublished(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded, in api.UpgradeInput) (r api.UpgradeResult, err error) {
	if err := a.Queue.NeedWorker(ctx, t, ""); err != nil {
		return r, err
	}
	st, err := a.Store.OpenStore(ctx)
	if err != nil {
		return r, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	published, err := cli.Publish(ctx, st, l)
	if err != nil {
		return r, err
	}
	in.Spec = &published.Spec
	return PlanCluster(ctx, a, t, in)
}

// RefuseInvalid returns an error if a worker finds a request with a spec invalid, or if it is interrupted. Other refusals may end with the
// run that the spec supersedes.
func RefuseInvalid(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded, in api.UpgradeInput) error {
	limited, cancel := context.WithTimeout(ctx, invalidWithin)
	defer cancel()
	if _, err := planUnpublished(limited, a, t, l, in); report.KindOf(err) == fault.Invalid || ctx.Err() != nil {
		return err
	}
	return nil
}

// preflight adds the plan of a worker. The error says why there is none.
func (p *Plan) preflight(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded, strategy upgradeplan.StrategyOverride) error {
	in := api.UpgradeInput{Cluster: p.Cluster}
	in.SetStrategy(strategy)
	r, err := p.PlanByWorker(ctx, a, t, l, in)
	if p.Supersedes != "" {
		err = cmp.Or(RefuseInvalid(ctx, a, t, l, in), err)
	}
	p.Stages, p.Problems, p.Warnings = r.Plan.Stages, r.Plan.Refusals, append(p.Warnings, r.Warnings...)
	if err == nil && len(p.Problems) == 0 {
		p.OmitUpToDate(p.Stages)
	}
	p.MarkWaiting(p.Stages)
	kind := fault.Unsafe
	if failed, ok := errors.AsType[*report.RunError](err); ok && failed.Kind != "" && (!failed.Kind.Retryable() || failed.Kind == fault.Conflict) {
		if kind = failed.Kind; len(p.Problems) == 0 {
			p.Problems = []plan.Refusal{{Reason: failed.Message}}
		}
	}
	if len(p.Problems) == 0 {
		p.failDryRun()
		return err
	}
	p.Verdict, p.Supersedes = "apply would refuse this spec now", ""
	p.refused = &report.RunError{Kind: kind, Message: fmt.Sprintf("cluster %q cannot be changed now: %s; nothing was changed", p.Cluster,
		phrase.Count(len(p.Problems), "problem"))}
	return nil
}

// isCorrected reports whether apply puts a difference right.
func isCorrected(d driftplan.Difference) bool {
	return d.Correctable || d.Remedy == driftplan.RemedyApply
}

// AsksForDrift reports whether drift is a reason to ask. Scripts need consent only for what people may have wanted, and may reboot nodes.
func AsksForDrift(found []driftplan.Difference, interactive bool) bool {
	return slices.ContainsFunc(found, func(d driftplan.Difference) bool { return isCorrected(d) && (interactive || d.Blocks) })
}

// printDrift lists the differences that apply puts right, and the others with their remedies.
func printDrift(out io.Writer, found []driftplan.Difference) {
	var corrected, others []plan.Refusal
	for _, d := range found {
		if isCorrected(d) {
			corrected = append(corrected, plan.Refusal{Field: d.Where, Reason: d.What})
		} else {
			others = append(others, plan.Refusal{Field: d.Where, Reason: d.What + " → " + string(d.Remedy)})
		}
	}
	show.PrintRefusals(out, "Drift that apply corrects", corrected)
	show.PrintRefusals(out, "Other drift", others)
}

// printStageNodes names the nodes that each stage changes.
func printStageNodes(out io.Writer, stages []upgradeplan.StagePlan) {
	var lines []plan.Refusal
	for _, s := range stages {
		if len(s.Nodes) > 0 {
			lines = append(lines, plan.Refusal{Reason: stageNodesText(s)})
		}
	}
	show.PrintRefusals(out, "Nodes, in order", lines)
}

// stageNodesText says what a stage does to which nodes.
func stageNodesText(s upgradeplan.StagePlan) string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name)
	}
	verb := "changes"
	switch s.Kind {
	case upgradeplan.StageTalos:
		verb = "drains and reboots"
	case upgradeplan.StageMachines:
		verb = "replaces"
	case upgradeplan.StageConfig, upgradeplan.StageKubernetes:
		if rebooted := s.Rebooted(); len(rebooted) == len(names) {
			verb = "drains and reboots"
		} else if len(rebooted) > 0 {
			verb = "drains and reboots " + phrase.SomeNames(rebooted) + "; changes"
			names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(rebooted, n) })
		}
	}
	return s.Text() + ": " + verb + " " + phrase.SomeNames(names)
}
