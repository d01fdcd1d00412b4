package nodegroup

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// opRestart stands among a group's requests for a reset, or a start by hand.
const opRestart = "restart"

// restart replaces the input of a group that was reset or started by hand, which may be out of date. A group of a
// cluster takes its settings and its pause from the record, and ends if that does not have the group. Its machines are adopted afterwards.
func (r *run) restart(ctx workflow.Context) error {
	reset := workflow.GetInfo(ctx).ContinuedExecutionRunID != ""
	if !reset && (r.in.Standalone != nil || !runbook.StartedByHand(ctx)) {
		return nil
	}
	r.adopting = true
	how, settings := "started by hand", "the cluster's record"
	if reset {
		how = "reset"
		_ = workflow.UpsertMemo(ctx, map[string]any{api.MemoState: nil, api.MemoFacts: nil}) // they are those of the point of the reset
	}
	if r.in.Standalone != nil {
		settings = "the input of the run that was reset"
	}
	for r.in.Standalone == nil && !r.endsWithCluster {
		gone, err := r.readRecord(ctx)
		if gone != "" {
			return runbook.Fail(fault.Conflict, "the workflow of group %s was %s, but %s; no machine was changed. "+
				"A reset terminates the run that is open under the same id; see what is left to do with: %s",
				r.in.Group, how, gone, remedy.Status(r.in.Cluster.Name))
		}
		if err == nil {
			r.state.Failure = nil
			break
		}
		r.waitAfterStartFailure(ctx, err)
	}
	r.applyOnce(workflow.Now(ctx), opRestart, workflow.GetInfo(ctx).OriginalRunID, func() (string, error) {
		return "the workflow was " + how + ": its settings are those of " + settings + ", its machines those that exist; earlier requests are dropped", nil
	})
	return nil
}

// pauseIfHealed keeps a group that no person has started from creating machines, and from ending a pause. Its min may be that of an
// outdated record, or of an operation that was cut off.
func (r *run) pauseIfHealed(ctx workflow.Context) {
	info := workflow.GetInfo(ctx)
	switch memo := info.Memo.GetFields(); {
	case memo[api.MemoHealed] == nil, info.ContinuedExecutionRunID != "", r.state.Paused != nil, r.state.Ending:
	case memo[api.MemoWasPaused] != nil:
		r.state.Paused = &api.PauseStatus{Since: workflow.Now(ctx), Reason: "it was paused before the update"}
	case r.in.Role == cluster.RoleWorker && r.targetSize() < r.in.Min:
		r.state.Paused = &api.PauseStatus{Since: workflow.Now(ctx), Reason: "it was started again with fewer machines than its min"}
	}
}

// findCutOffRestore connects adopted control planes as a restore had them, if none of the recorded ones runs and there are others. Repair
// then starts no old one, whose etcd is another, and the next restore continues with the new ones.
func (r *run) findCutOffRestore(ctx workflow.Context) {
	if r.in.Role != cluster.RoleControlPlane || r.in.Standalone != nil || r.in.BeforeAPI || r.state.Ending || len(r.state.Members) == 0 ||
		!runbook.Since(ctx, runbook.Release3) {
		return
	}
	rec, err := runbook.Call(ctx, &r.Caller, r.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: r.in.Cluster.Name})
	if err != nil || rec.Ref != r.in.Cluster {
		return
	}
	r.repairs.lacksPlane = len(r.state.Members) < len(rec.ControlPlanes)
	var added []*api.Member
	for _, m := range r.state.Members {
		if !slices.ContainsFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool { return n.MachineID == m.ID }) {
			added = append(added, m)
		} else if m.CloudState != cloud.MachineStopped {
			return
		}
	}
	for i, n := range rec.ControlPlanes[:min(len(added), len(rec.ControlPlanes))] {
		added[i].For = n.MachineID
		if old := r.member(n.MachineID); old != nil {
			old.Kept, old.Node, old.Adopted = true, true, false
			r.setPhase(workflow.Now(ctx), old.ID, api.MemberReady, "replaced by "+added[i].Name+"; kept until the restored cluster is ready")
		}
	}
}

// readRecord gives the group the recorded settings. gone says why the group must not run.
func (r *run) readRecord(ctx workflow.Context) (gone string, err error) {
	ref := r.in.Cluster
	rec, err := runbook.Call(ctx, &r.Caller, r.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: ref.Name})
	switch {
	case runbook.KindOf(err) == fault.NotFound:
		return "the store has no record of a cluster " + ref.Name, nil
	case err != nil:
		return "", err
	case rec.Ref.UID != ref.UID:
		return "the name " + ref.Name + " belongs to another cluster now, with uid " + rec.Ref.UID, nil
	case !rec.Phase.Managed():
		return "its cluster is " + string(rec.Phase), nil
	case rec.Phase == cluster.PhaseDeleting: // the deletion waits for the group's report, and finds machines by their tags
		r.state.Ending, r.state.Reason, r.endsWithCluster = true, "the cluster is being deleted", true
		return "", nil
	case !slices.Contains(rec.GroupWorkflows, cluster.GroupID(ref.Name, r.in.Group)), !hasGroup(rec.Spec, r.in.Group):
		return "its cluster has no such group", nil
	}
	r.in.Cloud = rec.Spec.Cloud
	if err := r.OpenAccount(ctx, r.in.Cloud); err != nil {
		return "", err
	}
	all, err := runbook.ExistingGroups(ctx, &r.Caller, ref, rec.Spec, rec.Pinned)
	if err != nil {
		return "", err
	}
	r.in = all[slices.IndexFunc(all, func(in api.GroupInput) bool { return in.Group == r.in.Group })]
	if rec.Phase == cluster.PhaseReady {
		r.in.Target, r.lostTarget, r.state.Settled = 0, true, true
		if p, paused := rec.Temporal.Paused[cluster.GroupID(ref.Name, r.in.Group)]; paused {
			r.state.Paused = &api.PauseStatus{Since: p.Since, Reason: p.Reason, By: p.By}
		}
	} else { // a creation or recovery waits for the first machines
		r.in.BeforeAPI = true
	}
	return "", nil
}
