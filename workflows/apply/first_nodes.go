package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepFirstNodes = "nodes ready"

// firstNodes finishes the nodes of a creation whose spec was corrected. Their groups give them up after a time, and a plan leaves out
// failed members, so they are tried again before each plan and after the change.
type firstNodes struct{ *scope }

// areDue needs no version gate, since no older record has the entry.
func (f *firstNodes) areDue(workflow.Context) bool {
	return f.Cluster.Resolved.Record.Pending.Has(cluster.WorkFirstNodes)
}

func (f *firstNodes) areRetried(ctx workflow.Context) bool { return !f.PlanOnly && f.areDue(ctx) }

// awaitJoined gives the plan all nodes that come. What keeps the others away may be what the change corrects.
func (f *firstNodes) awaitJoined(ctx workflow.Context) error {
	return f.retry(ctx, func(ctx workflow.Context, group string) error {
		return awaitMembers(ctx, &f.Book.Caller, f.Book.Ref(), group)
	})
}

// awaitReady ends the creation. As there, worker nodes that are overdue do not fail it.
func (f *firstNodes) awaitReady(ctx workflow.Context) error {
	if err := f.retry(ctx, f.awaitGroup); err != nil {
		return err
	}
	return f.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{Done: activities.WorkUntil(cluster.WorkFirstNodes)})
}

func (f *firstNodes) awaitGroup(ctx workflow.Context, group string) error {
	t := f.Book.Timing()
	state, err := runbook.Call(ctx, &f.Book.Caller, f.Book.Waiting("wait for the nodes of "+group, t.Provision+t.Joined), runbook.A.Groups.ReadGroup,
		temporalact.ReadGroupInput{Ref: f.Book.Ref(), Group: group, Until: []string{string(api.MemberReady), string(api.MemberFailed)}})
	if err == nil && state.Failure != "" {
		return runbook.Fail(fault.NotYet, "%s; if the spec is the cause, correct it, and commit it or run: %s", state.Failure, remedy.ApplyEdited(remedy.File))
	}
	return err
}

// retry lets each wanted group try its failed members again, and then waits for it.
func (f *firstNodes) retry(ctx workflow.Context, wait func(ctx workflow.Context, group string) error) error {
	return runbook.ForEach(ctx, "first nodes", maxParallelCalls, f.Cluster.ReportingGroups(), func(ctx workflow.Context, id string) error {
		err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalAttach, api.GroupMessage{Cluster: f.Book.Ref()}).Get(ctx, nil)
		if err != nil {
			return err
		}
		return wait(ctx, runbook.GroupOf(id))
	})
}
