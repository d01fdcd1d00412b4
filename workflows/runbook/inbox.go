package runbook

import (
	"errors"
	"slices"
	"strings"

	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// maxRefused limits the list of refused signals, and maxName the name of a signal or request in it.
const maxRefused, maxName = 20, 64

// Inbox knows the signals that a workflow takes, and lists those that it has refused.
type Inbox struct {
	signals []string
	refused []api.RefusedSignal
	// Refusals counts those of this run.
	Refusals int
	// byClient says that no workflow has started this run.
	byClient bool
}

type inboxKey struct{}

// InboxOf returns the inbox of a workflow. One that runs without Receiving gets a new one.
func InboxOf(ctx workflow.Context) *Inbox {
	if b, ok := ctx.Value(inboxKey{}).(*Inbox); ok {
		return b
	}
	return &Inbox{}
}

// Receiving lets a workflow fail before its first step if its input is not understood, and refuses all signals but those
// named. A run that comes from a reset fails. Every workflow is registered with it.
//
// The refused signals of an earlier run are a second argument.
func Receiving[In, Out any](run func(workflow.Context, In) (Out, error), signals ...string,
) func(workflow.Context, converter.RawValue, converter.RawValue) (Out, error) {
	return receiving(run, func(ctx workflow.Context, _ In) error { return endOfReset(ctx) }, signals)
}

// receiving is Receiving with the end of a run that comes from a reset.
func receiving[In, Out any](run func(workflow.Context, In) (Out, error), onReset func(workflow.Context, In) error, signals []string,
) func(workflow.Context, converter.RawValue, converter.RawValue) (Out, error) {
	return func(ctx workflow.Context, input, earlier converter.RawValue) (Out, error) {
		var none Out
		ctx = learnRelease(ctx, thisRelease)
		info := workflow.GetInfo(ctx)
		b := &Inbox{signals: signals, byClient: info.ParentWorkflowExecution == nil && info.ContinuedExecutionRunID == ""}
		ctx = workflow.WithValue(workflow.WithValue(ctx, inboxKey{}, b), waitsKey{}, &Waits{})
		in, problem := api.DecodeInput[In](input, startedByIchor(ctx))
		if info.ContinuedExecutionRunID != "" {
			b.refused, _ = api.Decode[[]api.RefusedSignal](earlier, true)
		} else if earlier.Payload() != nil {
			problem = "it must be one JSON object, not several"
		}
		if problem == "" && !startedByIchor(ctx) {
			problem = api.Dropped[In](input)
		}
		if problem != "" {
			return none, Fail(fault.Invalid, "the input of %s is not valid: %s; nothing was changed", info.WorkflowType.Name, problem)
		}
		if err := workflow.SetQueryHandler(ctx, api.QueryRefused, func() ([]api.RefusedSignal, error) { return b.Refused(), nil }); err != nil {
			return none, err
		}
		dropState(ctx, &in)
		var out Out
		var err error
		ended := unlessReset(ctx, func(ctx workflow.Context) {
			WaitsOf(ctx).listen(ctx)
			out, err = run(ctx, in)
			b.refuseUnknown(ctx)
			b.carry(ctx, err)
		}, func(ctx workflow.Context) {
			// It never wakes, which would change the order in which the others run.
			_ = workflow.Await(ctx, func() bool { b.refuseUnknown(ctx); return false })
		})
		if !ended {
			return none, onReset(ctx, in)
		}
		return out, err
	}
}

// ReceivingGroup is Receiving for a node group, which has no result. After a reset it continues as new without its state.
func ReceivingGroup(run func(workflow.Context, api.GroupInput) error, signals ...string) func(workflow.Context, converter.RawValue, converter.RawValue) error {
	anew := func(ctx workflow.Context, in api.GroupInput) error {
		in.State, in.Target, in.Resumed = nil, 0, true
		return workflow.NewContinueAsNewError(ctx, api.TypeScaleNodeGroup, in)
	}
	receive := receiving(func(ctx workflow.Context, in api.GroupInput) (struct{}, error) { return struct{}{}, run(ctx, in) }, anew, signals)
	return func(ctx workflow.Context, input, earlier converter.RawValue) error {
		_, err := receive(ctx, input, earlier)
		return err
	}
}

// startedByIchor reports whether a worker has written the input, which may be of another release: for a child, a schedule
// or the next run. A deletion is started so only by other tools.
func startedByIchor(ctx workflow.Context) bool {
	info := workflow.GetInfo(ctx)
	scheduled := workflow.GetTypedSearchAttributes(ctx).ContainsKey(temporal.NewSearchAttributeKeyKeyword("TemporalScheduledById"))
	return info.WorkflowType.Name != api.TypeDeleteCluster && (scheduled || info.ParentWorkflowExecution != nil || info.ContinuedExecutionRunID != "")
}

// carry adds the refused signals to the arguments of the next run, if err starts one.
func (b *Inbox) carry(ctx workflow.Context, err error) {
	next, continues := errors.AsType[*workflow.ContinueAsNewError](err)
	if !continues || len(b.refused) == 0 {
		return
	}
	// Only such an error gives a workflow payloads that its codec has encoded.
	if encoded, ok := errors.AsType[*workflow.ContinueAsNewError](workflow.NewContinueAsNewError(ctx, next.WorkflowType.Name, b.refused)); ok {
		next.Input.Payloads = append(next.Input.Payloads, encoded.Input.Payloads...)
	}
}

// Refuse lists a signal that has changed nothing. It makes no command.
func (b *Inbox) Refuse(ctx workflow.Context, signal, requestID, cause string) {
	r := api.RefusedSignal{
		At: workflow.Now(ctx), Signal: api.Shown(signal, maxName), RequestID: api.Shown(requestID, maxName), Cause: api.Shown(cause, api.MaxCause),
	}
	workflow.GetLogger(ctx).Warn("a signal was refused", "signal", r.Signal, "request", r.RequestID, "cause", r.Cause)
	b.Refusals++
	b.refused = append(b.refused[max(0, len(b.refused)+1-maxRefused):], r)
}

// Refused returns the last refused signals, oldest first. The inbox may be nil.
func (b *Inbox) Refused() []api.RefusedSignal {
	if b == nil {
		return nil
	}
	return b.refused
}

// TakeOnly refuses all other signals from now on, for a workflow that has found out what it does.
func (b *Inbox) TakeOnly(signals ...string) { b.signals = signals }

// refuseUnknown refuses the signals that have arrived and that the workflow does not take. It does not read their payloads.
//
//workflowcheck:ignore The names come in the order of a map, and are sorted.
func (b *Inbox) refuseUnknown(ctx workflow.Context) {
	names := workflow.GetUnhandledSignalNames(ctx)
	slices.Sort(names)
	for _, name := range names {
		// The SDK panics for a channel with its own prefix.
		if slices.Contains(b.signals, name) || name == api.SignalWait || strings.HasPrefix(name, "__temporal_") {
			continue
		}
		cause := "this workflow takes no signals"
		if len(b.signals) > 0 {
			cause = "this workflow has no such signal; it takes " + strings.Join(b.signals, ", ")
		}
		// Temporal's tools list every channel that a workflow has asked for.
		ch := workflow.GetSignalChannelWithOptions(ctx, name, workflow.SignalChannelOptions{Description: "refused: " + cause})
		for ch.ReceiveAsync(nil) {
			b.Refuse(ctx, name, "", cause)
		}
	}
}
