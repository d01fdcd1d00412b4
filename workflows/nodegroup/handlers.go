package nodegroup

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// Signals are all that a group takes.
var Signals = append([]string{api.SignalEnd, api.SignalAsk, api.SignalAttach, api.SignalConfigure}, scaling.Ops...)

// registerHandlers registers the query, the signals and the updates of the group. The workflow's loop
// receives the signals, because it must not yield between the last receive and the decision to continue
// as new: a separate receiver would lose some.
func (r *run) registerHandlers(ctx workflow.Context) error {
	if err := workflow.SetQueryHandler(ctx, api.QueryGroup, func() (api.GroupStatus, error) { return r.status(), nil }); err != nil {
		return err
	}
	for _, name := range Signals {
		r.channels = append(r.channels, workflow.GetSignalChannel(ctx, name))
	}
	for _, op := range scaling.Ops {
		err := handleUpdate(ctx, r, op, func(ctx workflow.Context, req api.ScaleRequest) (api.ScaleResult, error) {
			out := r.requests.handleRequest(workflow.Now(ctx), op, withUpdateID(ctx, req), true)
			// Write the memo in the same workflow task as the answer: without a worker,
			// readers cannot see the effect of an update in the history.
			r.limits.enforceMax()
			r.memo.writeMemo(ctx)
			return out, rejection(out)
		}, func(ctx workflow.Context, req api.ScaleRequest) error {
			return r.validateUpdate(op, withUpdateID(ctx, req))
		})
		if err != nil {
			return err
		}
	}
	err := handleUpdate(ctx, r, api.UpdateLease, r.leases.handleLease, func(_ workflow.Context, in activities.LeaseInput) error {
		if in.Holder == "" || in.Machine == "" {
			return runbook.Fail(fault.Invalid, "holder and machine are required")
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = handleUpdate(ctx, r, api.UpdateReplace, r.replacer.replaceMember, func(_ workflow.Context, in temporalact.ReplaceInput) error {
		if in.Machine == "" {
			return runbook.Fail(fault.Invalid, "machine is required")
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.registerControlPlaneHandlers(ctx); err != nil {
		return err
	}
	return handleUpdate(ctx, r, api.SignalConfigure, func(ctx workflow.Context, req api.ConfigureRequest) (api.ScaleResult, error) {
		out := r.configuration.configure(ctx, req)
		r.memo.writeMemo(ctx)
		return out, rejection(out)
	}, func(workflow.Context, api.ConfigureRequest) error { return nil })
}

// handleUpdate registers an update. The SDK runs updates before the workflow's loop, so each first
// waits until the loop can apply requests, and applies those that were acknowledged earlier. After
// that it does not yield.
func handleUpdate[In, Out any](ctx workflow.Context, r *run, name string, apply func(workflow.Context, In) (Out, error),
	validate func(workflow.Context, In) error,
) error {
	return runbook.OnUpdate(ctx, name, func(ctx workflow.Context, in In) (out Out, err error) {
		if err := workflow.Await(ctx, func() bool { return r.initialized }); err != nil {
			return out, err
		}
		r.receiveSignals(ctx)
		return apply(ctx, in)
	}, validate)
}

// withUpdateID uses the update's id as request id when the request has none.
func withUpdateID(ctx workflow.Context, req api.ScaleRequest) api.ScaleRequest {
	if req.RequestID == "" {
		req.RequestID = workflow.GetCurrentUpdateInfo(ctx).ID
	}
	return req
}

// receiveSignals applies all signals that have arrived, requests in the order of scaling.Ops.
func (r *run) receiveSignals(ctx workflow.Context) {
	refusals := r.inbox.Refusals
	for _, op := range scaling.Ops {
		runbook.ApplyReceived(ctx, op, func(req api.ScaleRequest) { r.handleScaleSignal(ctx, op, req) })
	}
	runbook.ApplyReceived(ctx, api.SignalConfigure, func(req api.ConfigureRequest) { r.configuration.configure(ctx, req) })
	for _, name := range []string{api.SignalAsk, api.SignalAttach} {
		runbook.ApplyReceived(ctx, name, func(m api.GroupMessage) {
			r.requestApplied = true
			if r.isForAnotherCluster(m.Cluster) {
				r.inbox.Refuse(ctx, name, "", scaling.OtherUID)
				return
			}
			if name == api.SignalAttach {
				r.limits.retryFailedMembers(workflow.Now(ctx), "")
				r.readiness.markDown(ctx, m.Down)
			}
			r.comparison.followMoved(m.Moved)
			r.state.Detached = false
			r.fullReportDue, r.dirty = true, true
		})
	}
	runbook.ApplyReceived(ctx, api.SignalEnd, func(req api.EndGroup) { r.handleEnd(ctx, req) })
	if r.inbox.Refusals > refusals { // an older provider counts on a signal until the memo includes it
		r.requestApplied, r.dirty = true, true
	}
}

// handleEnd ends the group, if the request means this one.
func (r *run) handleEnd(ctx workflow.Context, req api.EndGroup) {
	r.requestApplied = true
	if why := scaling.ValidateEnd(r.currentFacts(), req.Cluster); r.isForAnotherCluster(req.Cluster) || why != "" {
		r.inbox.Refuse(ctx, api.SignalEnd, req.RequestID, why)
		return
	}
	r.state.Ending, r.state.Reason, r.dirty = true, req.Reason, true
	r.endsWithCluster, r.endedBy = req.WholeCluster, req
}

// handleScaleSignal applies one request that came as a signal, or queues it until the group
// knows its machines.
func (r *run) handleScaleSignal(ctx workflow.Context, op string, req api.ScaleRequest) {
	r.requestApplied, r.dirty = true, true
	switch {
	case r.initialized:
		r.requests.handleRequest(workflow.Now(ctx), op, req, false)
	case op == api.SignalResume:
		r.Resumed++
	default:
		r.state.Inbox = append(r.state.Inbox, api.QueuedRequest{Op: op, Request: req})
	}
}

// applyQueuedRequests applies the requests that arrived before the group knew its machines.
func (r *run) applyQueuedRequests(ctx workflow.Context) {
	r.initMembers(workflow.Now(ctx))
	r.initialized = true
	inbox := r.state.Inbox
	r.state.Inbox = nil
	for _, q := range inbox {
		r.requests.handleRequest(workflow.Now(ctx), q.Op, q.Request, false)
	}
	r.receiveSignals(ctx)
}

// isForAnotherCluster reports whether a message is meant for an earlier or later cluster of
// the same name. The sender gets a full report as an answer.
func (r *run) isForAnotherCluster(ref cluster.Ref) bool {
	if scaling.OtherCluster(r.currentFacts(), ref) == nil {
		return false
	}
	r.fullReportDue, r.dirty = true, true
	return true
}

// hasPendingSignals reports whether a signal is not applied yet. Validators of updates call it, too, and
// may not create channels.
func (r *run) hasPendingSignals() bool {
	return slices.ContainsFunc(r.channels, func(ch workflow.ReceiveChannel) bool { return ch.Len() > 0 })
}

// waitForChange waits for a change of the state or a signal, and applies the signals.
func (r *run) waitForChange(ctx workflow.Context) error {
	r.requeue(ctx)
	if err := workflow.Await(ctx, func() bool { return r.dirty || r.hasPendingSignals() }); err != nil {
		return err
	}
	r.dirty = false
	r.receiveSignals(ctx)
	return nil
}

// rejection is the error that an update returns for a refused request.
func rejection(r api.ScaleResult) error {
	if r.Accepted {
		return nil
	}
	return runbook.Fail(r.Kind, "%s", r.Message)
}

// validateUpdate refuses an update before it is recorded in the history. It accepts a
// repeated request, which gets the stored answer, and leaves to the handler what pending
// signals may still change.
func (r *run) validateUpdate(op string, req api.ScaleRequest) error {
	if req.RequestID != "" && scaling.IndexOf(r.state.Requests, req.RequestID) >= 0 {
		return nil
	}
	return refusal(scaling.Validate(r.scalingState(), scaling.Request{ScaleRequest: req, Op: op, Awaited: r.initialized && !r.hasPendingSignals()}))
}
