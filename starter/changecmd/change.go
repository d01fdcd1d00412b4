package changecmd

import (
	"context"
	"fmt"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// change takes a spec from its plan to the input of a run, for ichor apply and ichor upgrade.
type change struct {
	app      *cli.App
	temporal client.Client
	store    *store.Store
	// record is empty for a new cluster.
	record cluster.Record
	file   cli.Loaded
	// input has the strategy and the other flags. agree adds what people have consented to.
	input api.UpgradeInput
	yes   bool
	// reviewed is the plan of --plan. Without a digest there is none.
	reviewed plancmd.Plan
}

// planner is what differs between the commands: apply also creates clusters and corrects drift, and asks before each effect.
type planner interface {
	// plan returns what the command would do now.
	plan(ctx context.Context) (plancmd.Plan, error)
	// review shows a plan, and returns an error if it is refused or not wanted.
	review(p plancmd.Plan) error
}

// agree returns the plan that people have confirmed, after the end of the run that it supersedes. All questions come before the cancellation,
// and again only if the plan has grown.
func (c *change) agree(ctx context.Context, by planner) (plancmd.Plan, error) {
	if _, err := checkIdle(ctx, c.app.Runs, c.temporal, c.input.Cluster); err != nil {
		return plancmd.Plan{}, err
	}
	p, err := by.plan(ctx)
	if err == nil {
		err = c.checkPlan(ctx, p)
	}
	if err == nil {
		err = c.confirm(by, p)
	}
	if err == nil && p.Supersedes != "" {
		p, err = c.takeOver(ctx, by, p)
	}
	if c.changesCluster() {
		removals := preview.RemovalsOf(c.record, c.file.Cluster.Spec, nil)
		c.input.RemoveGroups, c.input.RemoveAddons = removals.GroupsToConfirm(), removals.Names(preview.Addon)
	}
	c.input.From = c.record.SpecDigest // the consent is to a change of this record
	return p, err
}

// checkPlan refuses a plan that is not the reviewed one, that a run is in the way of, or that would cancel a run for an invalid request.
func (c *change) checkPlan(ctx context.Context, p plancmd.Plan) error {
	if p.ChangesReadyCluster() && p.Running != nil && p.Supersedes == "" {
		return c.app.Queue.Locked(ctx, c.temporal, p.Cluster, p.Running.RunID)
	}
	if err := p.Check(c.reviewed); err != nil || p.Supersedes == "" {
		return err
	}
	return plancmd.RefuseInvalid(ctx, c.app, c.temporal, c.file, c.input)
}

// takeOver ends the run that a confirmed plan supersedes, and returns the plan after that.
func (c *change) takeOver(ctx context.Context, by planner, confirmed plancmd.Plan) (p plancmd.Plan, err error) {
	if err = supersede(ctx, c.app.Runs, c.temporal, confirmed); err != nil {
		return p, err
	}
	if c.record, _, err = c.store.Record(ctx, confirmed.Cluster); err != nil {
		return p, err
	}
	if p, err = by.plan(ctx); err == nil {
		err = p.Check(plancmd.Plan{})
	}
	switch {
	case err != nil:
	case p.Running != nil:
		err = c.app.Queue.Locked(ctx, c.temporal, p.Cluster, p.Running.RunID)
	case p.Refusal() == nil && !p.Exceeds(confirmed):
	case c.reviewed.PlanDigest != "":
		err = fault.New(fault.Conflict, "apply the plan for cluster "+p.Cluster, plancmd.StalePlan)
	default:
		fmt.Fprintln(c.app.Err, "The earlier run has ended, and the plan has changed.")
		err = c.confirm(by, p)
	}
	if err != nil {
		err = fmt.Errorf("run %s has ended, and the spec is not applied: %w", confirmed.Supersedes, err)
	}
	return p, err
}

// changesCluster reports whether there is a cluster from which the spec may take something away.
func (c *change) changesCluster() bool {
	return c.record.Phase == cluster.PhaseReady || c.record.TakesCorrection()
}

// confirm asks for a plan, then for adminCIDRs that lock out this host, and for each node group and addon that is removed.
func (c *change) confirm(by planner, p plancmd.Plan) error {
	if err := by.review(p); err != nil || c.yes || !c.changesCluster() {
		return err
	}
	rec, name, removals := c.record, c.input.Cluster, preview.RemovalsOf(c.record, c.file.Cluster.Spec, nil)
	if len(rec.ControlPlanes) > 0 {
		if from := (talos.Machines{}).CallsFrom(rec.ControlPlanes[0].Address); plan.LocksOut(from, rec.Spec, c.file.Cluster.Spec) {
			text := fmt.Sprintf("In the given spec no range of network.adminCIDRs contains %s, this host's address: kubectl and talosctl will not reach "+
				"cluster %q from here.", from, name)
			if err := c.app.Confirmed("change administrators", text, name); err != nil {
				return err
			}
		}
	}
	for _, part := range []struct {
		kind, effect string
		names        []string
	}{
		{"node group", "its nodes will be drained and its machines deleted", removals.GroupsToConfirm()},
		{"addon", "its Helm release will be uninstalled", removals.Names(preview.Addon)},
	} {
		for _, gone := range part.names {
			text := fmt.Sprintf("The spec no longer has the %s %q of cluster %q: %s.", part.kind, gone, name, part.effect)
			if err := c.app.Confirmed("remove "+part.kind+" "+gone, text, gone); err != nil {
				return err
			}
		}
	}
	return nil
}

// publish stores the documents and the labels of the spec, and returns it as a run gets it.
func (c *change) publish(ctx context.Context) (cluster.Cluster, error) {
	published, err := cli.Publish(ctx, c.store, c.file)
	if err == nil {
		err = passLabels(ctx, c.app, c.store, &published.Metadata)
	}
	return published, err
}
