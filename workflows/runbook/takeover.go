package runbook

import (
	"encoding/json"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/workflows/api"
)

// TakenOver reports whether this run takes the place of one of an older release, whose input it has.
func TakenOver(ctx workflow.Context) (api.Takeover, bool) {
	info := workflow.GetInfo(ctx)
	t, ok := api.TakeoverIn(info.Memo)
	return t, ok && info.ContinuedExecutionRunID == ""
}

// ReadFormer reads the run that was taken over: a field of its memo, unless memo is empty, and its messages with these names.
func (d *Caller) ReadFormer(ctx workflow.Context, t api.Takeover, memo string, messages ...string) (temporalact.FormerRun, error) {
	return Call(ctx, d, d.Short("read the run of Ichor "+t.Release), ALocks.ReadFormerRun,
		temporalact.FormerRunInput{WorkflowID: workflow.GetInfo(ctx).WorkflowExecution.ID, RunID: t.RunID, Memo: memo, Messages: messages})
}

// FormerValue decodes a payload of that run as its worker did: without a check for unknown fields. No payload is an empty value.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func FormerValue[T any](payload json.RawMessage) (value T, ok bool) {
	ok = len(payload) == 0 || json.Unmarshal(payload, &value) == nil
	return value, ok
}
