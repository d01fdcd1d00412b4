package worker

import (
	"context"
	"slices"
	"strings"
	"sync"

	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// owners asks node groups for their machines. A query is an action of Temporal Cloud and a description is none, so it remembers answers.
type owners struct {
	groups
	// answers has a groupClaims for the workflow id of each group whose members were all ready.
	answers sync.Map
}

// groupClaims are the machine ids of a group, and its description from before the query. The memo changes when a ready member leaves.
type groupClaims struct {
	ids []string
	of  *workflowpb.WorkflowExecutionInfo
}

// Claims implements sweep.Owners.
func (o *owners) Claims(ctx context.Context, workflows []string, listed []cloud.Machine) ([]string, error) {
	described := make([]*workflowpb.WorkflowExecutionInfo, len(workflows))
	for i, id := range workflows {
		var err error
		if described[i], err = o.running(ctx, id); err != nil {
			return nil, err
		}
	}
	// A memo lacks some new members, so only a query shows that a machine belongs to no group.
	if ids, all := o.remembered(described); all && !slices.ContainsFunc(listed, func(m cloud.Machine) bool { return !sweep.IsClaimed(m, ids) }) {
		return ids, nil
	}
	var out []string
	for _, info := range described {
		ids, err := o.ask(ctx, info)
		if err != nil {
			return nil, err
		}
		out = append(out, ids...)
	}
	return out, nil
}

func askingOp(id string) string { return "ask " + id + " for its machines" }

// running describes a group that runs. Temporal answers queries for terminated runs, too, and may not for a paused one.
func (o *owners) running(ctx context.Context, id string) (*workflowpb.WorkflowExecutionInfo, error) {
	info, err := runs(o.groups).info(ctx, id)
	switch status := info.GetStatus(); {
	case err != nil:
		return nil, err
	case info == nil:
		return nil, fault.New(fault.Unavailable, askingOp(id), "there is no such workflow here, so the group's machines are not known")
	case status != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING:
		return nil, fault.New(fault.Unavailable, askingOp(id), "its workflow is %s, so the group's machines are not known", strings.ToLower(status.String()))
	}
	return info, nil
}

// remembered returns the last answers of some groups, and whether each has given one in its current run and with its current memo.
func (o *owners) remembered(described []*workflowpb.WorkflowExecutionInfo) (ids []string, all bool) {
	for _, now := range described {
		stored, _ := o.answers.Load(now.GetExecution().GetWorkflowId())
		last, ok := stored.(groupClaims)
		if !ok || !proto.Equal(last.of.GetExecution(), now.GetExecution()) || !proto.Equal(last.of.GetMemo(), now.GetMemo()) {
			return nil, false
		}
		ids = append(ids, last.ids...)
	}
	return ids, true
}

// ask queries a group.
func (o *owners) ask(ctx context.Context, info *workflowpb.WorkflowExecutionInfo) (ids []string, err error) {
	id := info.GetExecution().GetWorkflowId()
	o.answers.Delete(id)
	s, err := o.status(ctx, id)
	if err != nil {
		return nil, connect.Worker.Fault(askingOp(id), err)
	}
	settled := info.GetMemo().GetFields()[api.MemoState] != nil
	for _, m := range s.Members {
		settled = settled && m.Phase == api.MemberReady && !m.Surge
		if ids = append(ids, m.ID); m.CloudID != "" {
			ids = append(ids, m.CloudID)
		}
	}
	if settled {
		o.answers.Store(id, groupClaims{ids, &workflowpb.WorkflowExecutionInfo{Execution: info.GetExecution(), Memo: info.GetMemo()}})
	}
	return ids, nil
}
