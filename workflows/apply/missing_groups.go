package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// maxParallelCalls limits the calls for groups at the same time.
const maxParallelCalls = 10

// joined are the phases of members that an upgrade works on, or reports.
var joined = []string{string(api.MemberJoined), string(api.MemberReady), string(api.MemberFailed)}

// startMissingGroups starts the workflows of the cluster's groups that do not run. The machines that they adopt have to join before
// the upgrade, which would leave them out.
func (a *application) startMissingGroups(ctx workflow.Context) error {
	if a.in.State != nil {
		return nil // the run before has done it
	}
	lost, err := a.lostGroups(ctx)
	if err != nil || len(lost) == 0 {
		return err
	}
	a.revived = lost
	return a.Step(ctx, stepMissingGroups, func(ctx workflow.Context) error {
		spec := a.Spec
		spec.Secrets = nil // they are in the cluster
		out, err := runbook.Call(ctx, &a.Caller, a.Short("resolve the cloud account"), runbook.A.Cloud.ResolveCloud,
			cloudact.ResolveCloudInput{Ref: a.Ref(), Spec: spec})
		if err != nil {
			return err
		}
		a.CloudContext = api.CloudContext{Account: out.Account, Capabilities: out.Capabilities, Timing: out.Timing}
		if err := a.StartMissingGroups(ctx, a.record, lost); err != nil {
			return err
		}
		if a.lacksAPI {
			return nil
		}
		return a.awaitRevived(ctx)
	})
}

// checkDatabase notes whether waits for machines have to come after the database, which the change may bring back.
func (a *application) checkDatabase(ctx workflow.Context) error {
	err := runbook.RequireDatabase(ctx, &a.Runbook)
	if a.lacksAPI = runbook.ReasonOf(err) == fault.Unhealthy; a.lacksAPI {
		return nil
	}
	return err
}

// lackedAPI is false for the workflows without an application.
func (a *application) lackedAPI(workflow.Context) bool { return a != nil && a.lacksAPI }

// awaitRevived waits for the machines of the groups that were started again.
func (a *application) awaitRevived(ctx workflow.Context) error {
	a.lacksAPI = false
	return runbook.ForEach(ctx, "join", maxParallelCalls, a.revived, a.awaitMembers)
}

// lostGroups are the groups that should run and whose workflows Temporal does not have or has ended. The upgrade
// continues the removal of those that the recorded spec lacks.
func (a *application) lostGroups(ctx workflow.Context) ([]string, error) {
	wanted := runbook.WantedGroups(a.record, a.Spec)
	var lost []string
	err := runbook.ForEach(ctx, "find group", maxParallelCalls, wanted, func(ctx workflow.Context, id string) error {
		out, err := runbook.Call(ctx, &a.Caller, a.Short("find "+id), runbook.A.Locks.FindHolder, temporalact.FindHolderInput{WorkflowID: id})
		if err == nil && out.RunID == "" {
			lost = append(lost, runbook.GroupOf(id))
		}
		return err
	})
	slices.Sort(lost)
	return lost, err
}

// awaitMembers waits until the machines of a group have joined. It gives up without an error: a machine may be
// broken, and the upgrade says so.
func (a *application) awaitMembers(ctx workflow.Context, group string) error {
	return awaitMembers(ctx, &a.Caller, a.Ref(), group)
}

func awaitMembers(ctx workflow.Context, d *runbook.Caller, ref cluster.Ref, group string) error {
	_, err := runbook.Call(ctx, d, d.Waiting("wait for the machines of "+group, d.Timing().Joined), runbook.A.Groups.ReadGroup,
		temporalact.ReadGroupInput{Ref: ref, Group: group, Until: joined})
	switch runbook.KindOf(err) {
	case fault.NotYet, fault.Ambiguous, fault.Unavailable:
		return nil
	}
	return err
}
