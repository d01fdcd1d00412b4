package runbook

import (
	"cmp"

	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// readSignal returns the message of a signal, or false if it is refused.
func readSignal[T any](ctx workflow.Context, signal string, payload converter.RawValue) (T, bool) {
	message, problem := api.Decode[T](payload, false)
	if problem = cmp.Or(problem, api.Dropped[T](payload)); problem != "" {
		InboxOf(ctx).Refuse(ctx, signal, api.EnvelopeOf(payload).RequestID, problem)
	}
	return message, problem == ""
}

// OnSignal calls apply for every message of a signal that is understood, in a coroutine.
func OnSignal[T any](ctx workflow.Context, signal string, apply func(workflow.Context, T)) {
	onPayload(ctx, signal, func(ctx workflow.Context, payload converter.RawValue) {
		if message, ok := readSignal[T](ctx, signal, payload); ok {
			apply(ctx, message)
		}
	})
}

func onPayload(ctx workflow.Context, signal string, read func(workflow.Context, converter.RawValue)) {
	ch := workflow.GetSignalChannel(ctx, signal)
	workflow.GoNamed(ctx, signal, func(ctx workflow.Context) {
		for {
			var payload converter.RawValue
			if !ch.Receive(ctx, &payload) {
				return
			}
			read(ctx, payload)
		}
	})
}

// ApplyReceived calls apply for the messages of a signal that have arrived and are understood. It does not yield.
func ApplyReceived[T any](ctx workflow.Context, signal string, apply func(T)) {
	for ch := workflow.GetSignalChannel(ctx, signal); ; {
		var payload converter.RawValue
		if !ch.ReceiveAsync(&payload) {
			return
		}
		if message, ok := readSignal[T](ctx, signal, payload); ok {
			apply(message)
		}
	}
}

// HandleResume listens for resume; it is registered before the first wait.
func (d *Caller) HandleResume(ctx workflow.Context) {
	inbox := InboxOf(ctx)
	onPayload(ctx, api.SignalResume, func(ctx workflow.Context, payload converter.RawValue) {
		_, problem := api.Decode[api.UpgradeRequest](payload, false)
		if problem != "" && len(payload.Payload().GetData()) > 0 {
			inbox.Refuse(ctx, api.SignalResume, api.EnvelopeOf(payload).RequestID, problem)
			return
		}
		d.Resumed++
	})
}

// OnUpdate registers an update. If it is not understood, or validate returns an error, its sender gets the cause, and the
// history has no trace of it.
func OnUpdate[In, Out any](ctx workflow.Context, name string, apply func(workflow.Context, In) (Out, error), validate func(workflow.Context, In) error) error {
	inbox, waits := InboxOf(ctx), WaitsOf(ctx)
	return workflow.SetUpdateHandlerWithOptions(ctx, name, func(ctx workflow.Context, payload, _ converter.RawValue) (Out, error) {
		in, _ := api.Decode[In](payload, true) // it is accepted
		// The handler writes the page of the run, but the run does not wait for its calls.
		return apply(InBackground(workflow.WithValue(workflow.WithValue(ctx, inboxKey{}, inbox), waitsKey{}, waits)), in)
	}, workflow.UpdateHandlerOptions{Validator: func(ctx workflow.Context, payload, second converter.RawValue) error {
		if comesFromReset(ctx) { // this run ends now, and no validator runs in a replay
			return Fail(fault.Conflict, "the workflow was reset; nothing was changed, so send the request again if it is still wanted")
		}
		in, problem := api.Decode[In](payload, false)
		problem = cmp.Or(problem, api.Dropped[In](payload))
		if second.Payload() != nil {
			problem = "the payload must be one JSON object, not several"
		}
		if problem != "" {
			return Fail(fault.Invalid, "%s; nothing was changed", problem)
		}
		return validate(ctx, in)
	}})
}
