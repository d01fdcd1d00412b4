package starter

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// nodeWork is the workflow of a node that has outlived its operation, after a reset or a termination. The operation is running for as
// long as there is one.
type nodeWork struct {
	Node     string    `json:"node"`
	Workflow string    `json:"workflow"`
	RunID    string    `json:"runID"`
	Started  time.Time `json:"started"`
	// Canceled says that it stops at its next safe point, and Waits that it has nothing to do until a person resumes it.
	Canceled bool `json:"canceled,omitempty"`
	Waits    bool `json:"waits,omitempty"`
}

// listRunning lists the running workflows that match a query. Temporal lists a run a moment after its start; servers without such
// lists return none.
func listRunning(ctx context.Context, t client.Client, query string) (out []*workflowpb.WorkflowExecutionInfo, err error) {
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query + " AND " + api.StillRuns, NextPageToken: page})
		if _, unsupported := errors.AsType[*serviceerror.InvalidArgument](err); unsupported {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		out = append(out, r.GetExecutions()...)
		if page = r.GetNextPageToken(); len(page) == 0 {
			return out, nil
		}
	}
}

// listNodeWork returns the workflow ids of the work on a cluster's nodes.
func listNodeWork(ctx context.Context, t client.Client, name string) (ids []string, err error) {
	all, err := listRunning(ctx, t, "WorkflowType = '"+api.TypeUpgradeNode+"'")
	for _, e := range all {
		if id := e.GetExecution().GetWorkflowId(); strings.HasPrefix(id, cluster.NodeWorkID(name, "")) {
			ids = append(ids, id)
		}
	}
	return ids, connect.CLI.Fault("look for work on nodes", err)
}

// outlivingWork returns those of some workflows of nodes that run, and do not belong to a running operation. l is the latest one.
func outlivingWork(ctx context.Context, t client.Client, l *lifecycle, ids []string) ([]nodeWork, error) {
	var out []nodeWork
	for _, id := range distinct(ids) {
		runs := l != nil && l.Running
		if runs && slices.ContainsFunc(l.children, func(c *workflowpb.PendingChildExecutionInfo) bool { return c.GetWorkflowId() == id }) {
			continue
		}
		d, err := t.DescribeWorkflowExecution(ctx, id, "")
		if err != nil && !ended(err) {
			return out, connect.CLI.Fault("ask whether "+id+" runs", err)
		}
		info := d.GetWorkflowExecutionInfo()
		if !api.Running(info.GetStatus()) || runs && info.GetParentExecution().GetRunId() == l.RunID {
			continue
		}
		canceled := d.GetWorkflowExtendedInfo().GetCancelRequested()
		out = append(out, nodeWork{
			Node: path.Base(id), Workflow: id, RunID: info.GetExecution().GetRunId(), Started: info.GetStartTime().AsTime(), Canceled: canceled,
			Waits: !canceled && len(d.GetPendingActivities()) == 0 && d.GetPendingWorkflowTask() == nil,
		})
	}
	return out, nil
}

// queryNodeWork adds the work on nodes that has outlived its operation. A brief state has only the work that holds a lease.
func queryNodeWork(ctx context.Context, t client.Client, s *state) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var ids []string
	var unlisted, err error
	if !s.brief {
		ids, unlisted = listNodeWork(ctx, t, s.Cluster.Name)
	}
	for _, g := range s.Groups {
		for _, m := range g.Members {
			if id := cluster.NodeWorkID(s.Cluster.Name, m.Name); m.Lease != nil && m.Lease.Holder == id {
				ids = append(ids, id)
			}
		}
	}
	s.NodeWork, err = outlivingWork(ctx, t, s.Lifecycle, slices.DeleteFunc(ids, s.misplaced.has))
	if err := errors.Join(unlisted, err); err != nil {
		s.Unknown = append(s.Unknown, err.Error())
	}
	s.unlocked = s.unlocked && len(s.NodeWork) == 0
}

// nodeWorkProblems tell of that work.
func nodeWorkProblems(name string, all []nodeWork) (out []problem) {
	for _, w := range all {
		what := "node " + w.Node + " is still being changed by an operation that has ended"
		switch {
		case w.Canceled:
			out = append(out, problem{What: what + "; that work stops at its next safe point"})
		case w.Waits:
			out = append(out, problem{what + ", and that work is blocked", "let it try again: " + remedy.Resume(name) + "; or stop it: " + remedy.Cancel(name)})
		default:
			out = append(out, problem{what + "; it may be drained and rebooted", "let it finish, or stop it at a safe point: " + remedy.Cancel(name)})
		}
	}
	return out
}

// cancelNodeWork cancels the work on nodes that has outlived its operation, and returns it.
func (a upgradeCommands) cancelNodeWork(ctx context.Context, t client.Client, name string, l *lifecycle) ([]nodeWork, error) {
	ids, err := listNodeWork(ctx, t, name)
	if err != nil {
		return nil, err
	}
	all, err := outlivingWork(ctx, t, l, ids)
	if err != nil {
		return nil, err
	}
	for _, w := range all {
		if err := t.CancelWorkflow(ctx, w.Workflow, w.RunID); err != nil && !ended(err) {
			return nil, connect.CLI.Fault("cancel the work on node "+w.Node, err)
		}
		fmt.Fprintf(a.err, "Canceling the work on node %s (run %s): it is finished if the node is already rebooting, and dropped otherwise.\n", w.Node, w.RunID)
	}
	return all, nil
}

// awaitNodeWork waits for the end of canceled work, and says what has become of each node.
func awaitNodeWork(ctx context.Context, t client.Client, all []nodeWork) (texts []string, err error) {
	for _, w := range all {
		var r api.NodeUpgradeResult
		err := runFailure(t.GetWorkflow(ctx, w.Workflow, w.RunID).Get(ctx, &r))
		failed, isFailure := errors.AsType[*runError](err)
		switch {
		case ctx.Err() != nil:
			return nil, interrupted{}
		case isFailure:
			r.Note = failed.Message
		case err != nil:
			return nil, connect.CLI.Fault("wait for the work on node "+w.Node, err)
		case r.Done:
			r.Note = "it was finished"
		case r.Failure != nil:
			r.Note = r.Failure.Message + ", " + r.Note
		}
		texts = append(texts, "node "+w.Node+": "+r.Note)
	}
	return texts, nil
}

// cancelOnlyNodeWork ends a cancellation that has found no running operation.
func (a upgradeCommands) cancelOnlyNodeWork(ctx context.Context, t client.Client, name string, all []nodeWork, detach bool) error {
	switch {
	case len(all) == 0:
		return fault.New(fault.NotFound, "cancel cluster "+name, "no operation is running")
	case detach && a.isJSON():
		return a.printJSON(map[string]string{"cluster": name, "type": api.TypeUpgradeNode, "runID": all[0].RunID})
	case detach:
		return nil
	}
	texts, err := awaitNodeWork(ctx, t, all)
	return a.printCanceled("canceled: "+strings.Join(texts, "; "), err)
}
