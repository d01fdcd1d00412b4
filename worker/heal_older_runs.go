package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	workflowpb "go.temporal.io/api/workflow/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	opsruns "github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// endOlderRuns ends the runs that no worker can replay, and reports whether there may be any. One that fails does not stop the others.
func (h *healer) endOlderRuns(ctx context.Context, own string) (found bool) {
	listed, err := opsruns.ListRunning(ctx, h.temporal, fmt.Sprintf("TaskQueue = %q", h.settings.TaskQueue))
	for _, run := range listed {
		older, failed := api.IsOlderRun(ctx, h.temporal, run)
		if older {
			found, failed = true, h.endOlderRun(ctx, own, run.GetExecution().GetWorkflowId(), run.GetExecution().GetRunId())
		}
		err = errors.Join(err, failed)
	}
	h.warn(err, "workflows of an older release may not be ended yet")
	return found || err != nil
}

// endOlderRun terminates an older run, which runs no further step then. Only a person ends an operation, since it may be half done. Until
// then the workflows that change its cluster stay as they are.
func (h *healer) endOlderRun(ctx context.Context, own, id, runID string) error {
	run, err := (runs{h.temporal}).info(ctx, id)
	if err != nil || run.GetExecution().GetRunId() != runID || !api.Running(run.GetStatus()) { // the list may be outdated
		return err
	}
	name, kind := opsruns.ClusterOfID(id), run.GetType().GetName()
	if id == cluster.LifecycleID(name) {
		h.log.Warn("an operation of an older release cannot continue", "cluster", name, "type", kind,
			"remedy", remedy.Terminate(remedy.Temporal{Namespace: h.namespace}, id))
		return nil
	}
	if slices.Contains(unattended, kind) {
		if l, err := opsruns.DescribeRun(ctx, h.temporal, name); err != nil || l != nil && l.Running && l.Older {
			return err
		}
	}
	if kind == api.TypeScaleNodeGroup {
		if err := h.noteOlderGroup(ctx, own, name, run); err != nil {
			return err
		}
	}
	if err := h.temporal.TerminateWorkflow(ctx, id, runID, "it "+api.OlderRunText); err != nil {
		return unlessAbsent("terminate "+id, err)
	}
	h.log.Warn("a workflow of an older release was terminated", "workflow", id)
	return nil
}

// noteOlderGroup writes to the record what healing needs of a group, before that ends. Repair waits for an apply, since only the old runs knew
// why a node may be down. The provider starts a stand-alone group again, and an operation those of a cluster that is not ready.
func (h *healer) noteOlderGroup(ctx context.Context, own, name string, run *workflowpb.WorkflowExecutionInfo) error {
	id := run.GetExecution().GetWorkflowId()
	rec, _, err := h.store.Record(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil || rec.Phase != cluster.PhaseReady || !slices.Contains(rec.GroupWorkflows, id) {
		return err
	}
	var memo api.GroupMemo
	if saved := run.GetMemo().GetFields()[api.MemoState]; saved != nil {
		if err := h.payloads.FromPayload(saved, &memo); err != nil {
			return connect.Worker.Fault("read the memo of "+id, err)
		}
	}
	_, _, err = h.store.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) {
		t := &r.Temporal
		if t.ID != "" && t.Ownership(own) != cluster.Manages {
			return
		}
		if t.Restart, t.RepairOff = true, true; memo.Paused {
			t.SetPaused(id, &cluster.Pause{Since: time.Now().UTC(), Reason: "it was paused before the update"})
		}
	})
	return err
}
