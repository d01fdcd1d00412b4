package plancmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// PlanCluster runs PlanCluster. If the upgrade would be refused, the known part of the plan is returned with the
// error.
func PlanCluster(ctx context.Context, a *cli.App, t client.Client, in api.UpgradeInput) (api.UpgradeResult, error) {
	var r api.UpgradeResult
	in.PlanOnly = true
	if err := cmp.Or(a.Queue.RefuseWrongQueue(ctx, t, in.Cluster), a.Queue.RequireUpdatedWorkers(ctx, t)); err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, ops.PlanTimeout)
	defer cancel()
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: "cluster/" + in.Cluster + "/plan-" + uuid.NewString(), TaskQueue: a.Config.TaskQueue, WorkflowExecutionTimeout: ops.PlanTimeout + time.Minute,
		TypedSearchAttributes: temporal.NewSearchAttributes(api.AttrCluster.ValueSet(in.Cluster), api.AttrKind.ValueSet("plan")),
		StaticSummary:         in.Cluster + ": " + UpgradeSummary(in),
	}, api.TypePlanCluster, in)
	if err != nil {
		return r, connect.CLI.Fault("start "+api.TypePlanCluster, err)
	}
	ask := func(ctx context.Context) (api.Progress, error) {
		return answerOf[api.Progress](ctx, t, run.GetID(), run.GetRunID(), api.QueryProgress)
	}
	err = cli.WatchRun(ctx, ask, run, &r, &cli.QuietView{Out: a.Err}, a.Queue.Watching(t, run.GetID()))
	if err != nil && ctx.Err() != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), runs.QueryTimeout)
		defer cancel()
		_ = t.CancelWorkflow(ending, run.GetID(), run.GetRunID()) // otherwise it ends by itself
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return r, fault.New(fault.Unavailable, "plan the upgrade of "+in.Cluster, "there is no plan after %s", ops.PlanTimeout)
		}
		fmt.Fprintln(a.Err, "\nStopped; nothing was changed.")
		return r, report.InterruptedError{}
	}
	if _, failed := errors.AsType[*report.RunError](err); failed {
		if s, serr := answerOf[api.UpgradeStatus](ctx, t, run.GetID(), run.GetRunID(), api.QueryUpgrade); serr == nil {
			r = knownPlan(s, err)
		}
	}
	return r, err
}

// knownPlan is the known part of a plan that was refused.
func knownPlan(s api.UpgradeStatus, err error) api.UpgradeResult {
	return api.UpgradeResult{Cluster: s.Cluster, Plan: s.Plan, From: s.State.From, Warnings: s.Warnings, Manifests: s.Manifests, Message: err.Error()}
}

// answerOf queries a run.
func answerOf[T any](ctx context.Context, t client.Client, id, runID, query string) (T, error) {
	var out T
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	v, err := t.QueryWorkflow(ctx, id, runID, query)
	if err != nil {
		return out, connect.CLI.Fault("ask for "+query, err)
	}
	return out, v.Get(&out)
}

// UpgradeSummary is the title of an upgrade in the Temporal UI.
func UpgradeSummary(in api.UpgradeInput) string {
	var to []string
	if in.Spec != nil {
		to = append(to, "the given spec")
	}
	if in.TalosVersion != "" {
		to = append(to, "Talos "+in.TalosVersion)
	}
	switch {
	case in.Schematic != "":
		to = append(to, "schematic "+phrase.Short(in.Schematic))
	case in.Extensions != nil && len(in.Extensions) == 0:
		to = append(to, "no extensions")
	case len(in.Extensions) > 0:
		to = append(to, "extensions "+strings.Join(in.Extensions, ", "))
	}
	if in.KubernetesVersion != "" {
		to = append(to, "Kubernetes "+in.KubernetesVersion)
	}
	verb := "upgrade"
	if in.PlanOnly {
		verb = "plan an upgrade"
	}
	if len(to) == 0 {
		return verb + " to the recorded versions"
	}
	return verb + " to " + strings.Join(to, ", ")
}
