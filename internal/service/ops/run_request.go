package ops

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// requestIDs become part of placeholder instance ids, so they are kept plain.
var requestIDs = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// NewRequestID returns an id for a request that was given none.
func NewRequestID() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails: it ends the program instead
	return "cli-" + hex.EncodeToString(b[:])
}

// requester sends requests to workflows, and adds what it notices to an answer.
type requester struct {
	queue  *runs.TaskQueue
	warned *report.Warned
}

// request sends a request to a group and waits for its answer.
func (a requester) request(ctx context.Context, t client.Client, g runs.GroupName, op string, req api.ScaleRequest, wait time.Duration,
) (api.ScaleResult, error) {
	var res api.ScaleResult
	err := a.sendUpdate(ctx, t, updateRequest{
		workflowID: g.WorkflowID(), op: op, id: req.RequestID, request: req, answer: &res,
		receiver: g.String(), refused: g.String(),
		afterInterrupt: "repeat the command, which applies it only once, with: --request-id " + req.RequestID,
		noRun: func(ctx context.Context) error {
			if runs.IsRunning(ctx, t, g) {
				return nil
			}
			return g.NotRunning()
		},
	}, wait)
	if err == nil && !res.Accepted {
		err = &report.RunError{Kind: res.Kind, Message: g.String() + ": " + res.Message}
	}
	return res, err
}

// updateRequest is a request to a workflow.
type updateRequest struct {
	// workflowID and runID are the receiver; without a run id it is the latest run.
	workflowID, runID, op, id string
	request, answer           any
	// receiver names the workflow in errors, refused begins the message of a refusal, and
	// afterInterrupt says what to type after Ctrl-C.
	receiver, refused, afterInterrupt string
	// noRun returns why no run can answer, or nil between two runs.
	noRun func(context.Context) error
}

// sendUpdate sends an update until it is answered. Every attempt has the same id, so that the request
// counts once: an attempt without an answer may have been applied.
func (a requester) sendUpdate(ctx context.Context, t client.Client, u updateRequest, wait time.Duration) error {
	switch s := a.queue.StrandedOn(ctx, t, u.workflowID, false); {
	case s.HasWrongQueue():
		return s.Err(fault.Unavailable, u.op+" "+u.receiver)
	case s.Misplaced():
		a.warned.Tell("%s", phrase.Printable(s.Problem().String()))
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		err := attempt(waiting, t, u)
		var refusal *temporal.ApplicationError
		switch {
		case err == nil:
			return nil
		case isRetryable(err):
		case errors.As(err, &refusal) && refusal.Type() == "":
			// Every refusal of Ichor has a kind. This one is the SDK's, for a run that has not registered the update yet.
		case errors.As(err, &refusal):
			return &report.RunError{Kind: fault.Kind(refusal.Type()), Message: u.refused + ": " + refusal.Message(), Remedy: report.StoredRemedy(refusal)}
		case runs.Ended(err):
			if why := u.noRun(waiting); why != nil {
				return why
			}
		default:
			return connect.CLI.Fault(u.op+" "+u.receiver, err)
		}
		if runs.Sleep(waiting, runs.RetryAfter) {
			continue
		}
		if ctx.Err() != nil {
			return report.InterruptedError{Note: fmt.Sprintf("Stopped waiting for an answer. Request %s may still be applied;\n%s", u.id, u.afterInterrupt)}
		}
		if refusal != nil {
			return fault.New(fault.Conflict, u.op+" "+u.receiver, "its run does not accept this request yet; nothing was changed; repeat the command later")
		}
		return report.Unanswered{
			Receiver: u.receiver, RequestID: u.id, Waited: wait, Why: a.queue.NoAnswerReason(context.WithoutCancel(ctx), t, u.workflowID, err),
		}
	}
}

// attempt sends an update once and reads its answer.
func attempt(ctx context.Context, t client.Client, u updateRequest) error {
	ctx, cancel := context.WithTimeout(ctx, runs.AttemptTimeout)
	defer cancel()
	h, err := t.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: u.workflowID, RunID: u.runID, UpdateID: u.id, UpdateName: u.op, Args: []any{u.request},
		WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err != nil {
		return err
	}
	return h.Get(ctx, u.answer)
}

// updateRunClosed is the type of the server's failure of an update whose run
// ended, here by continuing as new, after it was accepted.
const updateRunClosed = "AcceptedUpdateCompletedWorkflow"

// isRetryable reports whether the outcome of an update is unknown after an error, so that it has to be
// repeated with the same id. The SDK does not repeat these.
func isRetryable(err error) bool {
	var notReady *serviceerror.WorkflowNotReady
	var unavailable *serviceerror.Unavailable
	var exhausted *serviceerror.ResourceExhausted
	var deadline *serviceerror.DeadlineExceeded
	var aborted *serviceerror.Aborted
	var timeout *client.WorkflowUpdateServiceTimeoutOrCanceledError
	var app *temporal.ApplicationError
	switch {
	case errors.As(err, &notReady), errors.As(err, &unavailable), errors.As(err, &exhausted), errors.As(err, &deadline),
		errors.As(err, &aborted), errors.As(err, &timeout), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return true
	case errors.As(err, &app):
		return app.Type() == updateRunClosed
	}
	return false
}
