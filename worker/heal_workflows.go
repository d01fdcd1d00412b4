package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// schedulePasses is how many passes lie between two reads of the schedules of a cluster. Temporal answers each by a query of a workflow.
const schedulePasses = 5

// reconcileWorkflows records the pauses of a ready cluster's groups and schedules, and starts those that are missing. It starts nothing for a
// cluster that does not answer: its mark is not known, and its recovery needs the groups to have ended.
func (h *healer) reconcileWorkflows(ctx context.Context, c *healedCluster) error {
	lost, err := h.lostGroups(ctx, c.Record)
	if err != nil {
		return err
	}
	h.warn(h.noteLockOut(ctx, c, lost), "the access to a cluster cannot be checked", "cluster", c.Ref.Name)
	if c.Temporal.Restart {
		if len(lost) > 0 && !c.marked {
			return nil
		}
		if err := h.restart(ctx, c.Record, lost); err != nil {
			return err
		}
		_, _, err := h.store.ChangeRecord(ctx, c.Ref, func(r *cluster.Record) {
			r.Temporal.Restart = r.Temporal.Restart && !r.Temporal.Since.Equal(c.Temporal.Since)
		})
		c.restarted = c.marked
		return err
	}
	lost = slices.DeleteFunc(lost, func(g api.GroupInput) bool {
		return h.streaks.count(cluster.GroupID(c.Ref.Name, g.Group)) <= gracePasses
	})
	lacksSweeps := false
	if h.passes%schedulePasses == 0 {
		if lacksSweeps, err = h.readSchedules(ctx, c.Record); err != nil {
			return err
		}
	}
	if len(lost) == 0 && !lacksSweeps || !c.marked {
		return nil
	}
	if operation, _, err := (runs{h.temporal}).Holder(ctx, cluster.LifecycleID(c.Ref.Name)); err != nil || operation != "" {
		return err // it may have ended them
	}
	return h.restart(ctx, c.Record, lost)
}

// noteLockOut records whether the nodes refuse this worker, in the place of a group of the control planes that cannot be started. After the
// loss of its machine, an installation has neither its workflows nor its address.
func (h *healer) noteLockOut(ctx context.Context, c *healedCluster, lost []api.GroupInput) (err error) {
	lockedOut := false
	if !c.marked && slices.ContainsFunc(lost, func(g api.GroupInput) bool { return g.Group == cluster.ControlPlaneGroup }) {
		asking, cancel := context.WithTimeout(ctx, healInterval/2)
		defer cancel()
		lockedOut, err = reach.PollLockOut(asking, h.kube.Store, h.machines, h.clouds, c.Ref)
	}
	if err == nil && lockedOut != c.Temporal.LockedOut {
		_, _, err = h.store.ChangeRecord(ctx, c.Ref, func(r *cluster.Record) { r.Temporal.LockedOut = lockedOut })
	}
	return err
}

// lostGroups returns the groups of the spec that do not run, except those that were told to end, and those of another task queue. It records
// the pauses of the others.
func (h *healer) lostGroups(ctx context.Context, rec cluster.Record) (lost []api.GroupInput, err error) {
	for _, g := range (runbook.GroupInputs{Ref: rec.Ref, Spec: rec.Spec, Pinned: rec.Pinned}).All() {
		id := cluster.GroupID(rec.Ref.Name, g.Group)
		if !slices.Contains(rec.GroupWorkflows, id) {
			continue // the operation that adds it has not got so far
		}
		switch info, err := (runs{h.temporal}).info(ctx, id); {
		case err != nil:
			return nil, err
		case api.Running(info.GetStatus()):
			h.warn(h.readPause(ctx, rec, info), "the pause of a node group is not recorded", "group", id)
		case info == nil, info.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && info.GetTaskQueue() == h.settings.TaskQueue:
			lost = append(lost, g)
		}
	}
	return lost, nil
}

// readPause records the pause of a running group, or its end. Commands do so at once, but a signal may come from anywhere.
func (h *healer) readPause(ctx context.Context, rec cluster.Record, info *workflowpb.WorkflowExecutionInfo) error {
	id, saved := info.GetExecution().GetWorkflowId(), info.GetMemo().GetFields()[api.MemoState]
	if saved == nil {
		return nil // it has not read its requests yet
	}
	var memo api.GroupMemo
	_, recorded := rec.Temporal.Paused[id]
	if err := h.payloads.FromPayload(saved, &memo); err != nil || memo.Paused == recorded {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	s, err := groups{h.temporal}.status(asking, id)
	if err != nil {
		return err
	}
	var pause *cluster.Pause
	if p := s.Paused; p != nil && !p.Removal {
		pause = &cluster.Pause{Since: p.Since, Reason: p.Reason, By: p.By}
	}
	return h.recordPause(ctx, rec, id, pause)
}

func (h *healer) recordPause(ctx context.Context, rec cluster.Record, id string, pause *cluster.Pause) error {
	if _, recorded := rec.Temporal.Paused[id]; recorded == (pause != nil) {
		return nil
	}
	_, _, err := h.store.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) { r.Temporal.SetPaused(id, pause) })
	return err
}

// readSchedules records the pauses of a cluster's schedules, and reports whether that of sweeps is missing. The group of the control planes
// looks after that of backups.
func (h *healer) readSchedules(ctx context.Context, rec cluster.Record) (lacksSweeps bool, err error) {
	for _, id := range []string{cluster.SnapshotID(rec.Ref.Name), cluster.SweepID(rec.Ref.Name)} {
		var pause *cluster.Pause
		switch d, err := h.temporal.ScheduleClient().GetHandle(ctx, id).Describe(ctx); {
		case unlessAbsent("", err) != nil:
			return false, connect.Worker.Fault("read schedule "+id, err)
		case err != nil:
			lacksSweeps = h.sweeps() && id == cluster.SweepID(rec.Ref.Name)
			continue
		case api.PauseText(d.Schedule.State) != "":
			pause = &cluster.Pause{Since: time.Now().UTC(), Reason: d.Schedule.State.Note}
		}
		if err := h.recordPause(ctx, rec, id, pause); err != nil {
			return false, err
		}
	}
	return lacksSweeps, nil
}

func (h *healer) sweeps() bool { return cmp.Or(h.settings.Sweep.Mode, wire.SweepOff) != wire.SweepOff }

// restart creates the schedules of a cluster, and starts some of its groups. A group that a client starts takes its settings and its pause
// from the record, and its size from its machines.
func (h *healer) restart(ctx context.Context, rec cluster.Record, lost []api.GroupInput) error {
	all := schedules{h.temporal, h.settings.TaskQueue}
	if err := (backups{all}).ensureBackups(ctx, rec.Ref, rec.Spec.Backup.Interval(h.settings.Backups.Every), rec.Temporal.Paused); err != nil {
		return err
	}
	if h.sweeps() {
		if err := all.ensurePaused(ctx, all.sweep(rec.Ref, h.settings.Sweep), rec.Temporal.Paused); err != nil {
			return err
		}
	}
	for _, g := range lost {
		id := cluster.GroupID(rec.Ref.Name, g.Group)
		_, err := h.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
			ID: id, TaskQueue: h.settings.TaskQueue, StaticSummary: "machines " + g.Flavor + " for " + rec.Ref.Name,
			Memo: map[string]any{api.MemoHealed: true},
		}, api.TypeScaleNodeGroup, g)
		if _, raced := errors.AsType[*serviceerror.WorkflowExecutionAlreadyStarted](err); err != nil && !raced {
			return connect.Worker.Fault("start "+id, err)
		}
		h.log.Warn("a node group did not run, and was started again", "cluster", rec.Ref.Name, "group", g.Group)
	}
	return nil
}
