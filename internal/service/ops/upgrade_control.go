package ops

import (
	"cmp"
	"context"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

func (a operator) Approve(ctx context.Context, r NodeRequest) (out Reply, err error) {
	err = a.sendUpgradeRequest(ctx, api.SignalApprove, r, &out)
	return out, err
}

func (a operator) SkipNode(ctx context.Context, r NodeRequest) (out Reply, err error) {
	if r.Node == "" {
		return out, errNoNode
	}
	err = a.sendUpgradeRequest(ctx, api.SignalSkipNode, r, &out)
	return out, err
}

// sendUpgradeRequest asks the running upgrade of a cluster for something, and puts its answer into out.
func (a operator) sendUpgradeRequest(ctx context.Context, op string, r NodeRequest, out *Reply) error {
	if err := r.check(); err != nil {
		return err
	}
	name := r.Cluster
	t, l, err := a.withRun(ctx, name, r.Seen)
	if err != nil {
		return err
	}
	if err := a.refuseUnlessUpgrading(ctx, t, op, r.ClusterRequest, l); err != nil {
		return err
	}
	run, req := r.Seen.RunID, api.UpgradeRequest{RequestID: r.ID, Node: r.Node, Reason: r.Reason, By: a.by}
	if op == api.SignalApprove {
		run = l.RunID // a later run asks for something else
		if req.PendingApproval = &r.Seen.PendingApproval; r.Seen.PendingApproval == "" {
			if req.PendingApproval, err = askedStep(ctx, t, name, run, r.wait()); err != nil {
				return err
			}
		}
	}
	res, err := requestUpgrade(ctx, requester{a.queue, &out.Warned}, t, name, run, op, req, r.wait())
	out.Cluster, out.RequestID, out.Message = name, r.ID, res.Message
	return err
}

// refuseUnlessUpgrading fails unless the latest run takes a request.
func (a operator) refuseUnlessUpgrading(ctx context.Context, t client.Client, op string, r ClusterRequest, l *runs.Lifecycle) error {
	name, runs := r.Cluster, l != nil && l.Running
	switch s := a.queue.StrandedRun(ctx, t, cluster.LifecycleID(name)); {
	case !runs && r.Seen.PendingApproval != "":
		return changedMeanwhile(name, "the upgrade has ended")
	case !runs:
		return fault.New(fault.NotFound, op+" cluster "+name, "no upgrade is running")
	case s.HasWrongQueue():
		return s.Err(fault.Unavailable, op+" cluster "+name)
	case l.RunsAs() != api.TypeRollingUpgrade && (l.Type != api.TypeRotateSecrets || op != api.SignalPause):
		return fault.New(fault.Conflict, op+" cluster "+name, "%s runs (run %s), and only upgrades accept this request; watch it with: %s", l.Type,
			l.RunID, remedy.Watch(name))
	}
	return nil
}

// askedStep reads which step of a run waits for an approval; it is empty if none does. Like a request, it waits for a worker.
func askedStep(ctx context.Context, t client.Client, name, runID string, wait time.Duration) (*string, error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		s, err := runs.UpgradeOf(waiting, t, name, runID)
		if fault.Is(err, fault.Unauthorized) {
			return nil, err
		}
		if err == nil || waiting.Err() == nil && !fault.Is(err, fault.Unavailable) { // a run that has not begun its upgrade refuses the query
			return &s.PendingApproval, nil
		}
		select {
		case <-waiting.Done():
			if ctx.Err() != nil {
				return nil, report.InterruptedError{}
			}
			return nil, fault.New(fault.Unavailable, "approve cluster "+name,
				"could not read within %s which step is waiting, so nothing was approved; check the workers with: %s; then run the command again",
				wait, remedy.Doctor())
		case <-time.After(runs.PollEvery):
		}
	}
}

// requestUpgrade sends a request to an upgrade and waits for its answer. A later run does not know the
// id, but refuses what is already done. With a run id, the request goes to no other run.
func requestUpgrade(
	ctx context.Context, a requester, t client.Client, name, runID, op string, req api.UpgradeRequest, wait time.Duration,
) (api.UpgradeAnswer, error) {
	var answer api.UpgradeAnswer
	err := a.sendUpdate(ctx, t, updateRequest{
		workflowID: cluster.LifecycleID(name), runID: runID, op: op, id: req.RequestID, request: req, answer: &answer,
		receiver: "cluster " + name, refused: name + ": " + op, afterInterrupt: "check with: " + string(remedy.Status(name)),
		noRun: func(ctx context.Context) error {
			l, err := runs.DescribeRun(ctx, t, name)
			if err == nil && (l == nil || !l.Running) {
				return fault.New(fault.NotFound, op+" cluster "+name, "the upgrade has ended")
			}
			if err == nil && runID != "" && l.RunID != runID {
				return fault.New(fault.Conflict, op+" cluster "+name,
					"the upgrade continued in a new run; see what it waits for with: %s", remedy.Status(name))
			}
			return nil // the request is repeated
		},
	}, wait)
	return answer, err
}

var toContinue = "; to continue, " + remedy.Repeat()

// CancelEffects describes what a run does after its cancellation.
var CancelEffects = map[string]remedy.Remedy{
	api.TypeRollingUpgrade:   "no other node is started; a node that was not rebooted yet keeps its system, a rebooted one is finished",
	api.TypeProvisionCluster: "it stops at the next safe point and rolls back or keeps its resources; it keeps them once the Kubernetes API has served",
	api.TypeApplyCluster:     "it stops at the next safe point" + toContinue,
	api.TypeDeleteCluster:    "it stops at the next safe point" + toContinue,
	api.TypeReleaseCluster:   "it stops if it has not stopped the node groups yet, and finishes otherwise",
	api.TypeImportCluster:    "it is removed from the store unless it has finished its backup; no node is changed",
	api.TypeRollbackNode:     "the rollback is finished if the node is already rebooting, and dropped otherwise",
	api.TypeRestoreCluster:   "it stops before its next step" + toContinue,
	api.TypeReplaceNode:      "it stops before its next step" + toContinue,
	api.TypeRotateSecrets:    "it stops before its next step, and says how to continue",
}

// Cancellation is what a request to cancel has reached.
type Cancellation struct {
	// Run stops at its next safe point; nil if no operation runs any more.
	Run *Run `json:"run,omitempty"`
	// Terminated says that the operation had not begun, and is gone.
	Terminated string `json:"terminated,omitempty"`
	// NodeWork had outlived its operation, and stops too.
	NodeWork []clusterview.NodeWork `json:"nodeWork,omitempty"`
	report.Warned
}

func (a operator) Cancel(ctx context.Context, r ClusterRequest) (out Cancellation, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	name := r.Cluster
	t, l, err := a.withRun(ctx, name, r.Seen)
	if err != nil {
		return out, err
	}
	work, unlisted := clusterview.CancelNodeWork(ctx, t, name, l, &out.Warned)
	out.NodeWork = work
	switch runs := l != nil && l.Running; {
	case !runs && unlisted == nil && len(work) == 0:
		return out, fault.New(fault.NotFound, "cancel cluster "+name, "no operation is running")
	case !runs:
		return out, unlisted
	case unlisted != nil:
		out.Fail("%v", unlisted)
	}
	// Unless one was seen, without a run id, since an upgrade may have continued in a new run.
	if err := t.CancelWorkflow(ctx, cluster.LifecycleID(name), r.Seen.RunID); err != nil {
		if runs.Ended(err) {
			return out, cmp.Or[error](checkSeenRun(r.Seen, name, nil), fault.New(fault.NotFound, "cancel cluster "+name, "the run has just ended"))
		}
		return out, connect.CLI.Fault("cancel "+l.Type, err)
	}
	a.tellCancel(ctx, name, &out.Warned)
	if out.Terminated, err = a.queue.EndUnbegun(ctx, t, name, l.RunID); err != nil || out.Terminated != "" {
		return out, err
	}
	out.Tell("Canceling %s (run %s): %s.", l.Type, l.RunID, CancelEffects[l.RunsAs()])
	out.Run = &Run{Cluster: name, Type: l.Type, RunID: l.RunID}
	return out, nil
}
