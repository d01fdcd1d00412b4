package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// unattended are the workflows that go on or come again by themselves. Nobody reads their failure.
var unattended = []string{api.TypeScaleNodeGroup, api.TypeRepairNodes, api.TypeUpgradeNode, api.TypeSweepOrphans}

// isUnattended reports whether an activity is of one of those, or of a scheduled backup of a cluster.
func isUnattended(info activity.Info, name string) bool {
	return slices.Contains(unattended, info.WorkflowType.Name) || strings.HasPrefix(info.WorkflowExecution.ID, cluster.SnapshotID(name)+"-")
}

// refuseReleased keeps the record of a released cluster from a workflow of that cluster. One that would try again, such as a node group
// that was reset or started by hand, is terminated. Errors: Unsafe, unless that fails.
func (s fencedStore) refuseReleased(ctx context.Context, ref cluster.Ref, info activity.Info) error {
	refusal := fault.New(fault.Unsafe, opReadRecord, "%s", cluster.ReleasedText(ref.Name))
	if isUnattended(info, ref.Name) {
		if err := s.stop(ctx, ref, info.TaskQueue, refusal.Message, info.WorkflowExecution); err != nil {
			return err
		}
	}
	return refusal
}

// Running implements temporalact.Stopper.
func (r runs) Running(ctx context.Context, prefix string) (ids []string, err error) {
	list := &workflowservice.ListWorkflowExecutionsRequest{Query: fmt.Sprintf("%s AND WorkflowId STARTS_WITH %q", api.StillRuns, prefix)}
	for {
		page, err := r.temporal.ListWorkflow(ctx, list)
		if err != nil {
			return nil, connect.Worker.Fault("list the workflows "+prefix, err)
		}
		for _, info := range page.GetExecutions() {
			if id := info.GetExecution().GetWorkflowId(); strings.HasPrefix(id, prefix) { // an SQL database may ignore the case
				ids = append(ids, id)
			}
		}
		if list.NextPageToken = page.GetNextPageToken(); len(list.NextPageToken) == 0 {
			return ids, nil
		}
	}
}

// Terminate implements temporalact.Stopper.
func (r runs) Terminate(ctx context.Context, id, reason string) (bool, error) {
	err := r.temporal.TerminateWorkflow(ctx, id, "", reason)
	if _, ended := errors.AsType[*serviceerror.NotFound](err); ended {
		return false, nil
	}
	return err == nil, connect.Worker.Fault("terminate "+id, err)
}
