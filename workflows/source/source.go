// Package source follows Git repositories with cluster specs.
package source

import (
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// readTimeout limits the time for a repository, with all attempts.
	readTimeout = 10 * time.Minute
	// reportAttempts limits the attempts to store the results. The next run finds them again.
	reportAttempts = 10
	// reportBatch limits the clusters in one input, which Temporal refuses above 2 MB. Each may have long lists of drift.
	reportBatch = 50
)

// FollowSource compares the branch of a Git source with the last commit that was followed, and brings each cluster a
// step further: it starts ApplyCluster, or reads how that has ended. It waits for no cluster, so one cannot stop the
// others; the next run goes on. Its schedule runs one at a time.
func FollowSource(ctx workflow.Context, in api.FollowSourceInput) (api.FollowSourceResult, error) {
	var out api.FollowSourceResult
	// Temporal appends the time to the id of a scheduled workflow, so it is no lock.
	if want, got := cluster.GitSourceID(in.Source), workflow.GetInfo(ctx).WorkflowExecution.ID; in.Source == "" || !strings.HasPrefix(got, want) {
		return out, runbook.Fail(fault.Invalid, "this %s is started by the schedule %q, not under %q; nothing was changed",
			api.TypeFollowSource, want, got)
	}
	d := &runbook.Caller{}
	found, err := runbook.Call(ctx, d, d.Waiting("read the branch", readTimeout), runbook.A.Sources.ReadSource, source.SourceInput{Source: in.Source})
	if err != nil {
		return out, err
	}
	out.Commit, out.Problem = found.Commit, found.Problem
	changed := followAll(ctx, d, in.Source, found.Clusters)
	if len(changed) == 0 && !found.Report {
		return out, nil
	}
	out.Clusters = map[string]string{}
	for _, c := range changed {
		out.Clusters[c.Name] = string(c.State)
	}
	opts := d.Short("store and report the results")
	opts.RetryPolicy.MaximumAttempts = reportAttempts
	for len(changed) > reportBatch {
		batch := source.ReportSourceInput{Source: in.Source, Clusters: changed[:reportBatch]}
		if err := runbook.Do(ctx, d, opts, runbook.A.Sources.ReportSource, batch); err != nil {
			return out, err
		}
		changed = changed[reportBatch:]
	}
	return out, runbook.Do(ctx, d, opts, runbook.A.Sources.ReportSource, source.ReportSourceInput{Source: in.Source, Clusters: changed})
}

// followAll follows all clusters at the same time, and returns those that it could read.
func followAll(ctx workflow.Context, d *runbook.Caller, source string, names []string) []gitops.FollowedCluster {
	found := make([]*gitops.FollowedCluster, len(names))
	wg := workflow.NewWaitGroup(ctx)
	for i, name := range names {
		wg.Add(1)
		workflow.GoNamed(ctx, name, func(ctx workflow.Context) {
			defer wg.Done()
			c, err := follow(ctx, d, source, name)
			if err != nil {
				workflow.GetLogger(ctx).Warn("a cluster cannot be synced now", "source", source, "cluster", name, "error", runbook.MessageOf(err))
				return
			}
			found[i] = &c
		})
	}
	wg.Wait(ctx)
	var out []gitops.FollowedCluster
	for _, c := range found {
		if c != nil {
			out = append(out, *c)
		}
	}
	return out
}

// followTimeout limits the time for one cluster, so that the next run comes soon.
const followTimeout = 2 * time.Minute

// follow brings one cluster a step further.
func follow(ctx workflow.Context, d *runbook.Caller, from, name string) (gitops.FollowedCluster, error) {
	opts := d.Short("compare cluster " + name)
	opts.ScheduleToCloseTimeout = followTimeout
	out, err := runbook.Call(ctx, d, opts, runbook.A.Sources.FollowCluster, source.FollowClusterInput{Source: from, Cluster: name})
	if err == nil && out.CheckDrift {
		out.Cluster.Drift.Run, err = checkDrift(ctx, name)
	}
	if err != nil || out.Apply == nil {
		return out.Cluster, err
	}
	c := out.Cluster
	runID, err := apply(ctx, from, c, *out.Apply, out.Corrects)
	if out.Corrects {
		return correcting(c, runID, err)
	}
	switch {
	case temporal.IsWorkflowExecutionAlreadyStartedError(err):
		c.Message = "another operation has just begun to change the cluster"
		return c, nil
	case err != nil:
		return c, err
	}
	c.RunID, c.Applying, c.Applied = runID, c.Digest, ""
	c.State, c.Message = gitops.FollowApplying, ""
	return c, nil
}

// apply starts ApplyCluster, which outlives this workflow, and returns its run.
func apply(ctx workflow.Context, source string, c gitops.FollowedCluster, change source.SourceChange, corrects bool) (string, error) {
	origin := &api.SpecOrigin{Source: source, Repository: change.Repository, Path: c.File, Commit: change.Commit, Subject: change.Subject}
	phase := cluster.PhaseCreating
	if change.From != "" {
		phase = cluster.PhaseUpgrading
	}
	// Cancelling the context of a child cancels the child, so this one is left.
	detached, _ := workflow.NewDisconnectedContext(ctx)
	child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(detached, workflow.ChildWorkflowOptions{
		WorkflowID:            cluster.LifecycleID(c.Name),
		ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_ABANDON,
		WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		StaticSummary:         c.Name + ": " + c.File + " of source " + source,
		Memo:                  map[string]any{api.MemoOrigin: origin},
		TypedSearchAttributes: temporal.NewSearchAttributes(
			api.AttrCluster.ValueSet(c.Name), api.AttrKind.ValueSet("lifecycle"),
			api.AttrPhase.ValueSet(string(phase)), api.AttrCloud.ValueSet(change.Spec.Spec.Cloud.Provider),
		),
	}), api.TypeApplyCluster, api.ApplyInput{
		Cluster: change.Spec, From: change.From, RemoveGroups: change.RemoveGroups, Origin: origin, DriftOnly: corrects,
		Removals: api.Removals{
			Shrink: change.Removals || change.Shrink, ShrinkGroups: change.ShrinkGroups, Prune: change.Removals, RemoveAddons: change.RemoveAddons,
			Lose: change.Lose,
		},
	})
	var run workflow.Execution
	err := child.GetChildWorkflowExecution().Get(detached, &run)
	return run.RunID, err
}
