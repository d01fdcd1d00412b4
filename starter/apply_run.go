package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyCluster starts ApplyCluster, after it has asked for the necessary consent, and shows it until it ends.
func (u *upgradeFlags) applyCluster(
	ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l loaded, change api.UpgradeInput,
) error {
	var err error
	in := api.ApplyInput{Strategy: change.Strategy, From: change.From, Removals: api.Removals{Shrink: change.Shrink, Prune: change.Prune}, Restore: u.restore}
	in.Merging = change.Merging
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
	if err := passLabels(ctx, a, t, st, &in.Metadata); err != nil {
		return err
	}
	name := in.Metadata.Name
	run, err := a.runs.start(ctx, t, name, api.TypeApplyCluster, summary(in.Cluster), details(in.Cluster), []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(phase)), api.AttrCloud.ValueSet(in.Spec.Cloud.Provider),
	}, in)
	if err != nil {
		return err
	}
	if u.detach {
		return a.started(name, run.GetRunID())
	}
	err = a.followApply(ctx, t, name, run)
	if err == nil && !a.isJSON() {
		printChangedConfigs(a.out, u.configs)
	}
	if kindOf(err) == fault.Invalid { // documents may be missing where the workers look
		err = a.store.withWorkerStore(ctx, t, st.Location(), err)
	}
	return err
}

// followApply shows a run of ApplyCluster until it ends. If a change was refused, all reasons are listed.
func (a *app) followApply(ctx context.Context, t client.Client, name string, run client.WorkflowRun) error {
	var r api.ApplyResult
	err := a.runs.follow(ctx, t, name, api.TypeApplyCluster, run, &r)
	if err == nil {
		return cmp.Or(a.printApplied(name, r), missingNodesError(name, r.Missing), addonsError(name, r.FailedAddons), unmetError(name, r),
			terminatingError(r.UpgradeResult))
	}
	if _, failed := errors.AsType[*runError](err); failed && !a.isJSON() {
		if s, serr := upgradeOf(ctx, t, name, ""); serr == nil { // it changed a cluster
			printSeveralProblems(a.err, s.Plan.Refusals)
		}
	}
	return err
}

// printApplied prints the result of ApplyCluster, and what its comparison has found.
func (a *app) printApplied(name string, r api.ApplyResult) (err error) {
	switch {
	case a.isJSON():
		return a.printResult(r)
	case r.Created:
		err = a.provisioned(name, api.ProvisionResult{Cluster: r.Cluster, Endpoint: r.Endpoint, Nodes: r.Machines, Message: r.Message}, r.Warnings)
	default:
		err = upgradeCommands{a}.upgraded(r.UpgradeResult)
	}
	return cmp.Or(err, drift{Differences: r.Differences, Unknown: r.Unknown}.printDifferences(a.out))
}

// unmetError is the error of a run after which the cluster was not seen to be as its spec says.
func unmetError(name string, r api.ApplyResult) error {
	if r.IsMet() {
		return nil
	}
	return failRun("", "the run has ended, but cluster %q could not be verified against its spec: %s; to compare again: %s",
		name, foundText(len(plan.Unmet(r.Differences)), len(r.Unknown)), remedy.Drift(name))
}

// unmetProblems returns what the comparison at the end of a completed run of ApplyCluster has found missing. It needs no worker.
func unmetProblems(ctx context.Context, t client.Client, name, runID string) ([]problem, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var r api.ApplyResult
	if err := t.GetWorkflow(ctx, cluster.LifecycleID(name), runID).Get(ctx, &r); err != nil {
		return nil, connect.CLI.Fault("ask what the last apply has left", err)
	}
	var out []problem
	for _, d := range plan.Unmet(r.Differences) {
		out = append(out, problem{"after the last apply: " + d.String(), plan.CurrentAdvice(d.Remedy)})
	}
	for _, u := range r.Unknown {
		out = append(out, problem{"not verified after the last apply: " + u, "compare again: " + remedy.Drift(name)})
	}
	if more := len(out) - mostNamed; more > 0 {
		out = append(out[:mostNamed], problem{fmt.Sprintf("after the last apply: %d more", more), "list all: " + remedy.Drift(name)})
	}
	return out, nil
}

// originOf returns where the spec of a run of ApplyCluster comes from; nil if that is not known.
func (conn *connection) originOf(ctx context.Context, t client.Client, name, runID string) *api.SpecOrigin {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflow(ctx, cluster.LifecycleID(name), runID)
	if err != nil {
		return nil
	}
	p := d.Memo.GetFields()[api.MemoOrigin]
	var out api.SpecOrigin
	if p == nil || conn.payloads.FromPayload(p, &out) != nil {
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
