package clusterview

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// NodeWork is the workflow of a node that has outlived its operation, after a reset or a termination. The operation is running for as
// long as there is one.
type NodeWork struct {
	Node     string    `json:"node"`
	Workflow string    `json:"workflow"`
	RunID    string    `json:"runID"`
	Started  time.Time `json:"started"`
	// Canceled says that it stops at its next safe point, and Waits that it has nothing to do until a person resumes it.
	Canceled bool `json:"canceled,omitempty"`
	Waits    bool `json:"waits,omitempty"`
}

// listNodeWork returns the workflow ids of the work on a cluster's nodes.
func listNodeWork(ctx context.Context, t client.Client, name string) (ids []string, err error) {
	all, err := runs.ListRunning(ctx, t, "WorkflowType = '"+api.TypeUpgradeNode+"'")
	for _, e := range all {
		if id := e.GetExecution().GetWorkflowId(); strings.HasPrefix(id, cluster.NodeWorkID(name, "")) {
			ids = append(ids, id)
		}
	}
	return ids, connect.CLI.Fault("look for work on nodes", err)
}

// outlivingWork returns those of some workflows of nodes that run, and do not belong to a running operation. l is the latest one.
func outlivingWork(ctx context.Context, t client.Client, l *runs.Lifecycle, ids []string) ([]NodeWork, error) {
	var out []NodeWork
	for _, id := range phrase.Distinct(ids) {
		running := l != nil && l.Running
		if running && slices.ContainsFunc(l.Children, func(c *workflowpb.PendingChildExecutionInfo) bool { return c.GetWorkflowId() == id }) {
			continue
		}
		d, err := t.DescribeWorkflowExecution(ctx, id, "")
		if err != nil && !runs.Ended(err) {
			return out, connect.CLI.Fault("ask whether "+id+" runs", err)
		}
		info := d.GetWorkflowExecutionInfo()
		if !api.Running(info.GetStatus()) || running && info.GetParentExecution().GetRunId() == l.RunID {
			continue
		}
		canceled := d.GetWorkflowExtendedInfo().GetCancelRequested()
		out = append(out, NodeWork{
			Node: path.Base(id), Workflow: id, RunID: info.GetExecution().GetRunId(), Started: info.GetStartTime().AsTime(), Canceled: canceled,
			Waits: !canceled && len(d.GetPendingActivities()) == 0 && d.GetPendingWorkflowTask() == nil,
		})
	}
	return out, nil
}

// queryNodeWork adds the work on nodes that has outlived its operation. A brief state has only the work that holds a lease and, after an
// operation that has not completed, that which replaces a machine.
func queryNodeWork(ctx context.Context, t client.Client, s *ClusterStatus) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	var ids []string
	var unlisted, err error
	if !s.brief {
		ids, unlisted = listNodeWork(ctx, t, s.Cluster.Name)
	}
	broken := s.Lifecycle != nil && !s.Lifecycle.Running && s.Lifecycle.Status != runs.RunCompleted
	for _, g := range s.Groups {
		succeeded := map[string]bool{}
		for _, m := range g.Members {
			succeeded[m.For] = succeeded[m.For] || m.Surge
		}
		for _, m := range g.Members {
			replaced := broken && (m.Leaving() || succeeded[m.ID])
			if id := cluster.NodeWorkID(s.Cluster.Name, m.Name); replaced || m.Lease != nil && m.Lease.Holder == id {
				ids = append(ids, id)
			}
		}
	}
	s.NodeWork, err = outlivingWork(ctx, t, s.Lifecycle, slices.DeleteFunc(ids, s.misplaced.Has))
	if err := errors.Join(unlisted, err); err != nil {
		s.Unknown = append(s.Unknown, err.Error())
	}
	s.unlocked = s.unlocked && len(s.NodeWork) == 0
}

// nodeWorkProblems tell of that work.
func nodeWorkProblems(name string, all []NodeWork) (out []report.Problem) {
	for _, w := range all {
		what := "node " + w.Node + " is still being changed by an operation that has ended"
		switch {
		case w.Canceled:
			out = append(out, report.Problem{Node: w.Node, What: what + "; that work stops at its next safe point"})
		case w.Waits:
			out = append(out, report.Problem{
				Node: w.Node, What: what + ", and that work is blocked",
				Do:      "let it try again: " + remedy.Resume(name) + "; or stop it: " + remedy.Cancel(name),
				Actions: report.Actions(report.ActionResume, report.ActionCancel),
			})
		default:
			out = append(out, report.Problem{
				Node: w.Node, What: what + "; it may be drained and rebooted", Do: "let it finish, or stop it at a safe point: " + remedy.Cancel(name),
				Actions: report.Actions(report.ActionCancel),
			})
		}
	}
	return out
}

// CancelNodeWork cancels the work on nodes that has outlived its operation, and returns it.
func CancelNodeWork(ctx context.Context, t client.Client, name string, l *runs.Lifecycle, warned *report.Warned) ([]NodeWork, error) {
	ids, err := listNodeWork(ctx, t, name)
	if err != nil {
		return nil, err
	}
	all, err := outlivingWork(ctx, t, l, ids)
	if err != nil {
		return nil, err
	}
	for _, w := range all {
		if err := t.CancelWorkflow(ctx, w.Workflow, w.RunID); err != nil && !runs.Ended(err) {
			return nil, connect.CLI.Fault("cancel the work on node "+w.Node, err)
		}
		warned.Tell("Canceling the work on node %s (run %s): it is finished if the node is already rebooting, and dropped otherwise.", w.Node, w.RunID)
	}
	return all, nil
}

// AwaitNodeWork waits for the end of canceled work, and says what has become of each node.
func AwaitNodeWork(ctx context.Context, t client.Client, all []NodeWork) (texts []string, err error) {
	for _, w := range all {
		var r api.NodeUpgradeResult
		err := report.RunFailure(t.GetWorkflow(ctx, w.Workflow, w.RunID).Get(ctx, &r))
		failed, isFailure := errors.AsType[*report.RunError](err)
		switch {
		case ctx.Err() != nil:
			return nil, report.InterruptedError{}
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
