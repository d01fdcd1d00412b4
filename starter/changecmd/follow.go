package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// operation is a run under the lock of a cluster, with what the Temporal UI shows of it.
type operation struct {
	kind, summary, details, cloud string
	phase                         cluster.Phase
	input                         any
}

// run starts an operation, and shows it until it ends.
func (c *change) run(ctx context.Context, op operation, detach bool) error {
	a, name := c.app, c.input.Cluster
	attributes := []temporal.SearchAttributeUpdate{api.AttrPhase.ValueSet(string(op.phase)), api.AttrCloud.ValueSet(op.cloud)}
	run, err := a.Runs.Start(ctx, c.temporal, name, op.kind, op.summary, op.details, attributes, op.input)
	if err != nil {
		return err
	}
	if detach {
		return a.Started(name, run.GetRunID())
	}
	err = Follow(ctx, a, a.Runs.Over(c.temporal), ops.Run{Cluster: name, Type: op.kind, RunID: run.GetRunID()})
	if report.KindOf(err) == fault.Invalid { // documents may be missing where the workers look
		err = a.Store.WithWorkerStore(ctx, c.temporal, c.store.Location(), err)
	}
	return err
}

// Follow shows a run until it ends, and prints its result. It also fails if the run has ended without some nodes or addons.
func Follow(ctx context.Context, a *cli.App, via ops.API, run ops.Run) error {
	name := run.Cluster
	switch run.Type {
	case api.TypeProvisionCluster:
		return follow(ctx, via, run, a.Runs.FollowRun, func(r api.ProvisionResult) error {
			return cmp.Or(printProvisioned(a.Terminal, name, r, r.Warnings()), missingNodesError(name, r.Missing), addonsError(name, r.FailedAddons()))
		})
	case api.TypeApplyCluster:
		return follow(ctx, via, run, a.Runs.FollowChange, func(r api.ApplyResult) error {
			return cmp.Or(printApplied(a, name, r), missingNodesError(name, r.Missing), addonsError(name, r.FailedAddons), unmetError(name, r),
				show.TerminatingError(r.UpgradeResult))
		})
	case api.TypeRollingUpgrade:
		return follow(ctx, via, run, a.Runs.FollowChange, func(r api.UpgradeResult) error {
			return cmp.Or(printUpgraded(a, r), addonsError(name, r.FailedAddons), show.TerminatingError(r))
		})
	case api.TypeRecoverCluster:
		return follow(ctx, via, run, a.Runs.FollowRun, func(r api.RecoverResult) error {
			err := a.PrintOutcome(r, r.Message)
			if !a.IsJSON() {
				show.PrintRefusals(a.Out, "Warnings", r.Warnings())
			}
			return cmp.Or(err, missingNodesError(name, r.Missing), addonsError(name, r.FailedAddons()))
		})
	}
	type outcome struct {
		Message string `json:"message"`
	}
	return follow(ctx, via, run, a.Runs.FollowRun, func(r outcome) error { return a.PrintOutcome(r, r.Message) })
}

// follow gives the result of a run to done, unless the run has failed.
func follow[R any](ctx context.Context, via ops.API, run ops.Run, watch func(context.Context, ops.API, ops.Run, any) error, done func(R) error) error {
	var result R
	if err := watch(ctx, via, run, &result); err != nil {
		return err
	}
	return done(result)
}

// printApplied prints the result of ApplyCluster, and what its comparison has found.
func printApplied(a *cli.App, name string, r api.ApplyResult) (err error) {
	switch {
	case a.IsJSON():
		return a.PrintResult(r)
	case r.Created:
		err = printProvisioned(a.Terminal, name, api.ProvisionResult{Cluster: r.Cluster, Endpoint: r.Endpoint, Nodes: r.Machines, Message: r.Message},
			r.Warnings)
	default:
		err = printUpgraded(a, r.UpgradeResult)
	}
	return cmp.Or(err, show.PrintDriftFound(a.Out, ops.Drift{Differences: r.Differences, Unknown: r.Unknown}))
}

// printUpgraded prints the result of an upgrade.
func printUpgraded(a *cli.App, r api.UpgradeResult) error {
	if err := a.PrintOutcome(r, r.Message); err != nil || a.IsJSON() {
		return err
	}
	if r.To != (plan.Versions{}) {
		fmt.Fprintf(a.Out, "  runs:    %s\n", show.VersionsText(r.To))
	}
	show.PrintBootstrap(a.Out, r)
	for _, w := range r.Warnings {
		fmt.Fprintf(a.Out, "  warning: %s\n", phrase.Printable(w.Field+": "+w.Reason))
	}
	fmt.Fprintf(a.Out, "  compare: %s\n", remedy.Drift(r.Cluster.Name))
	return nil
}

// unmetError is the error of a run after which the cluster was not seen to be as its spec says.
func unmetError(name string, r api.ApplyResult) error {
	if r.IsMet() {
		return nil
	}
	return report.FailRun("", "the run has ended, but cluster %q could not be verified against its spec: %s; to compare again: %s",
		name, show.FoundText(len(driftplan.Unmet(r.Differences)), len(r.Unknown)), remedy.Drift(name))
}

// OriginText says where a spec comes from, as far as that is known.
func OriginText(o api.SpecOrigin) string {
	text := strings.Join(phrase.NonEmpty(o.Path, o.Repository), " of ")
	if o.Commit != "" {
		text += fmt.Sprintf(" at %.12s", o.Commit)
	}
	if o.Author != "" {
		text += " by " + o.Author
	}
	if o.Source != "" {
		text += ", source " + o.Source
	}
	return strings.Trim(text, " ,")
}

// addonsError is the error of a run in which addons have failed; nil if none has.
func addonsError(name string, failed []string) error {
	if len(failed) == 0 {
		return nil
	}
	return &report.RunError{Message: fmt.Sprintf("%s of cluster %q failed: %s; fix the cause or remove the addon, then run: %s",
		phrase.Count(len(failed), "addon"), name, phrase.SomeNames(failed), remedy.ContinueApply(remedy.File))}
}
