package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyCluster starts ApplyCluster, after it has asked for the necessary consent, and shows it until it ends.
func (u *upgradeFlags) applyCluster(
	ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l loaded, change api.UpgradeInput,
) error {
	var err error
	in := api.ApplyInput{Strategy: change.Strategy, From: change.From, Shrink: change.Shrink, Prune: change.Prune, Restore: u.restore}
	phase := cluster.PhaseCreating
	if rec.Phase == cluster.PhaseReady {
		phase = cluster.PhaseUpgrading
		if in.RemoveGroups, err = u.consent(a, rec, &l); err != nil {
			return err
		}
		in.RemoveAddons = removedAddons(rec, l.Cluster.Spec) // the plan has listed their objects
	}
	if in.Cluster, err = publish(ctx, st, l); err != nil {
		return err
	}
	name := in.Metadata.Name
	run, err := a.start(ctx, t, name, api.TypeApplyCluster, summary(in.Cluster), details(in.Cluster), []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(phase)), api.AttrCloud.ValueSet(in.Spec.Cloud.Provider),
	}, in)
	if err != nil {
		return err
	}
	if u.detach {
		return a.started(name, run.GetRunID())
	}
	err = a.followApply(ctx, t, name, run)
	if kindOf(err) == fault.Invalid { // documents may be missing where the workers look
		err = storeAccess{a}.withWorkerStore(ctx, t, st.Location(), err)
	}
	return err
}

// followApply shows a run of ApplyCluster until it ends. If a change was refused, all reasons are listed.
func (a *app) followApply(ctx context.Context, t client.Client, name string, run client.WorkflowRun) error {
	var r api.ApplyResult
	err := a.follow(ctx, t, name, api.TypeApplyCluster, run, &r)
	_, failed := errors.AsType[*runError](err)
	switch {
	case err == nil && a.cfg.Output == outputJSON:
		return a.printResult(r)
	case err == nil && r.Created:
		return a.provisioned(name, api.ProvisionResult{Cluster: r.Cluster, Endpoint: r.Endpoint, Nodes: r.Machines, Message: r.Message}, r.Warnings)
	case err == nil:
		return upgradeCommands{a}.upgraded(r.UpgradeResult)
	case failed && a.cfg.Output != outputJSON:
		if s, serr := upgradeOf(ctx, t, name, ""); serr == nil { // it changed a cluster
			printRefusals(a.err, "Problems", s.Plan.Refusals)
		}
	}
	return err
}

// originOf returns where the spec of a run of ApplyCluster comes from; nil if that is not known.
func (a *app) originOf(ctx context.Context, t client.Client, name, runID string) *api.SpecOrigin {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflow(ctx, cluster.LifecycleID(name), runID)
	if err != nil {
		return nil
	}
	p := d.Memo.GetFields()[api.MemoOrigin]
	var out api.SpecOrigin
	if p == nil || a.payloads.FromPayload(p, &out) != nil {
		return nil
	}
	return &out
}

// originText says where a spec comes from, as far as that is known.
func originText(o api.SpecOrigin) string {
	text := strings.Join(nonEmpty(o.Path, o.Repository), " of ")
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
