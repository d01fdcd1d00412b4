// Package sweep looks for machines that no node group claims.
package sweep

import (
	"fmt"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// SweepOrphans finds machines of a cluster that belong to none of its groups, after a workflow was
// terminated or Temporal lost its database. A machine is an orphan when every sweep for some time,
// and two at least, found no group for it. Only with SweepDelete it is deleted. A sweep that cannot
// ask every group only reports the reason.
func SweepOrphans(ctx workflow.Context, in api.SweepInput) (api.SweepResult, error) {
	// Temporal appends the time to the id of a scheduled workflow, so it is no lock.
	if want, got := cluster.SweepID(in.Cluster.Name), workflow.GetInfo(ctx).WorkflowExecution.ID; !strings.HasPrefix(got, want) {
		return api.SweepResult{}, runbook.Fail(fault.Invalid, "this %s is started by the schedule %q, not under %q; nothing was changed",
			api.TypeSweepOrphans, want, got)
	}
	d := &runbook.Caller{}
	var before api.SweepResult
	if workflow.HasLastCompletionResult(ctx) {
		if err := workflow.GetLastCompletionResult(ctx, &before); err != nil {
			return api.SweepResult{}, err
		}
	}
	now, since := workflow.Now(ctx), map[string]time.Duration{}
	for _, id := range workflow.DeterministicKeys(before.Since) {
		since[id] = now.Sub(before.Since[id])
	}
	found, err := runbook.Call(ctx, d, d.Short("find machines without a node group"), runbook.A.Sweeps.FindOrphans,
		sweep.FindOrphansInput{Ref: in.Cluster, Age: in.Settings.Age, Suspects: before.Unclaimed, Since: since})
	if err != nil {
		return api.SweepResult{}, err
	}
	out := api.SweepResult{Unclaimed: found.Unclaimed, Since: map[string]time.Time{}, Seen: found.Seen, Skipped: found.Skipped}
	if out.Skipped != "" {
		workflow.GetLogger(ctx).Warn("the sweep was skipped", "cluster", in.Cluster.Name, "reason", out.Skipped)
	}
	for _, id := range out.Unclaimed {
		out.Since[id] = now
		if at, known := before.Since[id]; known {
			out.Since[id] = at
		}
	}
	for _, m := range found.Orphans {
		out.Orphans = append(out.Orphans, fmt.Sprintf("%s (%s)", m.Name, m.Ref.Cloud))
	}
	for _, m := range found.Planes {
		out.Orphans = append(out.Orphans, fmt.Sprintf("%s (%s), a control plane, which no sweep deletes", m.Name, m.Ref.Cloud))
	}
	out.Orphans = append(out.Orphans, found.Spared...)
	if len(out.Orphans) == 0 {
		return out, nil
	}
	workflow.GetLogger(ctx).Warn("machines without a node group", "cluster", in.Cluster.Name, "machines", out.Orphans)
	if found.Mode != wire.SweepDelete || len(found.Orphans) == 0 {
		return out, nil
	}
	rec, err := runbook.Call(ctx, d, d.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: in.Cluster.Name})
	if err != nil {
		return out, err
	}
	for _, m := range found.Orphans {
		err := runbook.DoDisruptive(ctx, d.Disruption(plan.ForOrphan), d.Waiting("delete orphaned machine "+m.Name, d.Timing().Delete),
			runbook.A.Cloud.DeleteMachine,
			cloudact.DeleteMachineInput{Cloud: rec.Spec.Cloud, Ref: m.Ref})
		if err != nil {
			return out, err
		}
	}
	out.Deleted = true
	return out, nil
}
