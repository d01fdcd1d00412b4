package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// groups calls the workflows of node groups.
type groups struct{ temporal client.Client }

// Lease implements activities.GroupLeases. The update's id is that of the request, so Temporal
// answers a repeated request with the first answer.
func (g groups) Lease(ctx context.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	var out activities.LeaseResult
	err := g.update(ctx, cluster.GroupID(in.Ref.Name, in.Group), api.UpdateLease, in.RequestID, in, &out)
	return out, updateFault("ask for the lease of "+in.Machine, err)
}

// Replace implements temporalact.GroupReplacements. Each attempt has an update id of its own, since
// Temporal would answer a repeated id with the first answer, even a refusal. The group makes sure
// that a member is replaced once.
func (g groups) Replace(ctx context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	err := g.update(ctx, cluster.GroupID(in.Ref.Name, in.Group), api.UpdateReplace, "", in, &out)
	return out, updateFault("ask for a replacement of "+in.Machine, err)
}

// Join implements temporalact.GroupReplacements.
func (g groups) Join(ctx context.Context, in temporalact.JoinInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	err := g.update(ctx, cluster.GroupID(in.Ref.Name, cluster.ControlPlaneGroup), api.UpdateJoin, "", in, &out)
	return out, updateFault("ask for a control plane", err)
}

// Leave implements temporalact.GroupReplacements.
func (g groups) Leave(ctx context.Context, in temporalact.LeaveInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	err := g.update(ctx, cluster.GroupID(in.Ref.Name, cluster.ControlPlaneGroup), api.UpdateLeave, "", in, &out)
	return out, updateFault("ask to delete "+in.Machine, err)
}

func (g groups) update(ctx context.Context, workflow, name, id string, in, out any) error {
	handle, err := g.temporal.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		UpdateID: id, WorkflowID: workflow, UpdateName: name, Args: []any{api.OwnMessage{Message: in}}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err != nil {
		return err
	}
	return handle.Get(ctx, out)
}

// updateFault distinguishes a refusal by a workflow from an update that did not reach it.
func updateFault(op string, err error) error {
	if app, ok := errors.AsType[*temporal.ApplicationError](err); ok {
		kind := fault.Kind(app.Type())
		if !slices.Contains(fault.Kinds(), kind) {
			kind = fault.Conflict
		}
		return fault.New(kind, op, "%s", app.Message())
	}
	return groupFault(op, err)
}

// groupFault returns an error of Temporal; NotFound when the group's workflow does not run.
func groupFault(op string, err error) error {
	if _, ok := errors.AsType[*serviceerror.NotFound](err); ok {
		return &fault.Error{Kind: fault.NotFound, Reason: fault.GroupNotRunning, Op: op, Message: "the workflow of the node group does not run"}
	}
	if fault.Is(err, fault.NotYet) {
		return err
	}
	return connect.Worker.Fault(op, err)
}

func (g groups) status(ctx context.Context, id string) (api.GroupStatus, error) {
	var s api.GroupStatus
	v, err := g.temporal.QueryWorkflow(ctx, id, "", api.QueryGroup)
	if err != nil {
		return s, err
	}
	if err := v.Get(&s); err != nil || !s.Adopting {
		return s, err
	}
	return s, fault.New(fault.NotYet, "read "+id, "it does not know its machines yet")
}

// Progress implements temporalact.GroupReplacements.
func (g groups) Progress(ctx context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceProgress, error) {
	s, err := g.status(ctx, cluster.GroupID(in.Ref.Name, in.Group))
	if err != nil {
		return temporalact.ReplaceProgress{}, groupFault("read the progress of a replacement", err)
	}
	return replaced(s, in.Machine, in.By), nil
}

// replaced finds the state of a replacement in a group's status. by may be empty.
func replaced(s api.GroupStatus, machine, by string) temporalact.ReplaceProgress {
	find := func(f func(api.GroupMember) bool) *api.GroupMember {
		if i := slices.IndexFunc(s.Members, f); i >= 0 {
			return &s.Members[i]
		}
		return nil
	}
	old := find(func(m api.GroupMember) bool { return m.ID == machine })
	replacement := find(func(m api.GroupMember) bool { return m.Surge && m.For == machine && !m.Leaving() })
	retaker := find(func(m api.GroupMember) bool {
		return m.Retakes != "" && !m.Leaving() && (m.Retakes == machine || m.IsCalled(s.Cluster.Name, by))
	})
	switch {
	case old == nil && retaker != nil:
		return reinstalled(*retaker)
	case old == nil:
		successor := find(func(m api.GroupMember) bool { return m.IsCalled(s.Cluster.Name, by) && m.Counted() })
		if by == "" || successor == nil {
			return temporalact.ReplaceProgress{Done: true, Unreplaced: by != ""}
		}
		return temporalact.ReplaceProgress{Done: true, By: successor.Name}
	case old.Leaving():
		return temporalact.ReplaceProgress{Draining: true, Note: fmt.Sprintf("%s is %s: %s", old.Name, old.Phase, old.Note)}
	case replacement != nil && replacement.Retakes != "":
		return temporalact.ReplaceProgress{Draining: true, Note: fmt.Sprintf("%s is being drained: %s", old.Name, cmp.Or(old.Note, replacement.Note))}
	case replacement != nil:
		return temporalact.ReplaceProgress{Note: fmt.Sprintf("%s is %s: %s", replacement.Name, replacement.Phase, replacement.Note)}
	case old.KeptForVolumes != "":
		return temporalact.ReplaceProgress{Failed: old.KeptForVolumes, KeptForVolumes: true}
	case old.ReplaceFailed != "":
		return temporalact.ReplaceProgress{Failed: old.ReplaceFailed}
	}
	return temporalact.ReplaceProgress{Note: "the group has not begun"}
}

// reinstalled is the state of a reinstallation in place whose old member is gone.
func reinstalled(m api.GroupMember) temporalact.ReplaceProgress {
	switch m.Phase {
	case api.MemberReady:
		return temporalact.ReplaceProgress{Done: true, By: m.Name}
	case api.MemberFailed:
		return temporalact.ReplaceProgress{Failed: m.Note}
	}
	return temporalact.ReplaceProgress{Note: fmt.Sprintf("%s is %s: %s", m.Name, m.Phase, m.Note)}
}

// GroupState implements activities.GroupStates.
func (g groups) GroupState(ctx context.Context, ref cluster.Ref, name string) (activities.GroupState, error) {
	var out activities.GroupState
	id, op := cluster.GroupID(ref.Name, name), "read the state of group "+name
	info, err := runs(g).info(ctx, id)
	switch {
	case err != nil:
		return out, err
	case !api.Running(info.GetStatus()):
		return out, fault.New(fault.NotFound, op, "its workflow does not run")
	case info.GetMemo().GetFields()[api.MemoState] == nil: // it writes that once it has listed its machines
		return out, fault.New(fault.NotYet, op, "it does not know its machines yet")
	}
	s, err := g.status(ctx, id)
	if err != nil {
		return out, groupFault(op, err)
	}
	return stateOf(s, ref), nil
}

// stateOf returns what a plan needs of a group's status.
func stateOf(s api.GroupStatus, ref cluster.Ref) activities.GroupState {
	if s.Cluster.UID != ref.UID {
		return activities.GroupState{
			Kind:    fault.Conflict,
			Failure: fmt.Sprintf("its workflow belongs to an earlier cluster of this name, uid %s", s.Cluster.UID),
		}
	}
	out := activities.GroupState{Blocked: s.Blocked, Ending: s.Ending, Database: s.Database, APISilent: s.Database.Address != "" && s.APISilent()}
	if out.Observed = s.Observations; s.Failure != nil {
		out.Failure, out.Kind, out.Machine = s.Failure.Message, s.Failure.Kind, s.Failure.Machine
	}
	if s.Paused != nil {
		out.Paused, out.Removal = cmp.Or(s.Paused.Reason, "no reason given"), s.Paused.Removal
	}
	for _, m := range s.Members {
		if m.Leaving() {
			out.Leaving = append(out.Leaving, activities.GroupMember{
				ID: m.ID, Name: m.Name, Role: m.Role, Phase: string(m.Phase), Address: m.Address, Private: m.Private, CloudID: m.CloudID,
			})
			continue
		}
		holder := ""
		if m.Lease != nil {
			holder = m.Lease.Holder
		}
		out.Members = append(out.Members, activities.GroupMember{
			ID: m.ID, Name: m.Name, Role: m.Role, Phase: string(m.Phase), Address: m.Address, Private: m.Private, Surge: m.Surge, Kept: m.Kept,
			CreatedWith: m.CreatedWith, CloudID: m.CloudID,
			Overdue: m.Overdue, Note: m.Note, Stopped: m.CloudState == cloud.MachineStopped, Leased: holder, Survivor: m.Survivor,
			Adopted: m.Adopted, Lost: m.Lost, Accepted: m.Accepted,
		})
	}
	slices.SortFunc(out.Members, func(a, b activities.GroupMember) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// runs reads the state of workflow runs.
type runs struct{ temporal client.Client }

// Holder implements activities.Runs.
func (r runs) Holder(ctx context.Context, id string) (runID, kind string, err error) {
	info, err := r.info(ctx, id)
	if err != nil || !api.Running(info.GetStatus()) {
		return "", "", err
	}
	return info.GetExecution().GetRunId(), info.GetType().GetName(), nil
}

// onlyWaits asks an upgrade whether it leaves the nodes alone. Other operations, and those without an answer, do not.
func (r runs) onlyWaits(ctx context.Context, id string) (waits, replaces bool, spared []string) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var s api.UpgradeStatus
	if v, err := r.temporal.QueryWorkflow(ctx, id, "", api.QueryUpgrade); err != nil || v.Get(&s) != nil {
		return false, false, nil
	}
	waits, spared = s.AllowsRepairs()
	return waits, s.TakesReplacement, spared
}

// changeIsPaused is temporalact.Locks.Paused. Other operations refuse the query.
func (r runs) changeIsPaused(ctx context.Context, id string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var s api.UpgradeStatus
	v, err := r.temporal.QueryWorkflow(ctx, id, "", api.QueryUpgrade)
	if _, refused := errors.AsType[*serviceerror.QueryFailed](err); refused {
		return false, nil
	}
	if err == nil {
		err = v.Get(&s)
	}
	if err != nil {
		return false, fault.New(fault.Unavailable, "ask whether the change is paused", "%s", connect.Message(err))
	}
	return s.Paused, nil
}

// info returns nil for a workflow that does not exist.
func (r runs) info(ctx context.Context, id string) (*workflowpb.WorkflowExecutionInfo, error) {
	d, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
	if _, absent := errors.AsType[*serviceerror.NotFound](err); absent {
		return nil, nil
	}
	return d.GetWorkflowExecutionInfo(), connect.Worker.Fault("read the state of "+id, err)
}
