package workflows_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	sdkpb "go.temporal.io/api/sdk/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// receiver is a workflow that has begun and waits, with the messages that it takes.
type receiver struct {
	kind, id string
	// input is a JSON object, and field one of its fields.
	input, field string
	// answers are the results of activities. The others end only when they are cancelled.
	answers          map[string]any
	signals, updates map[string]message
	// byHand says that a client starts it, and no parent.
	byHand bool
	// prepare changes the environment before the run.
	prepare func(*testsuite.TestWorkflowEnvironment)
}

// outcome is all that a run has shown within a minute.
type outcome struct {
	// Effects are its activities, children and signals, with their arguments.
	Effects []string
	// State has the answers to its queries, without the refusals.
	State map[string]map[string]any
	// Answers are those to its updates.
	Answers []string
	Refused []api.RefusedSignal

	err error
	// shown are the refusals in the queries that commands use.
	shown            int
	signals, updates []string
}

// delivery sends a message.
type delivery func(*testsuite.TestWorkflowEnvironment, *outcome)

// payloadOf is JSON as it is, or nothing for an empty text.
func payloadOf(text string) []any {
	if text == "" {
		return nil
	}
	return []any{json.RawMessage(text)}
}

// signalled sends a signal, which arrives together with those that follow.
func signalled(name, text string) delivery {
	return func(env *testsuite.TestWorkflowEnvironment, _ *outcome) {
		env.SignalWorkflowSkippingWorkflowTask(name, append(payloadOf(text), nil)[0])
	}
}

func updated(name, text string) delivery {
	return func(env *testsuite.TestWorkflowEnvironment, o *outcome) {
		id := "good" // it becomes the id of the request
		if strings.Contains(text, hidden) {
			id = "bad"
		}
		env.UpdateWorkflow(name, id, &testsuite.TestUpdateCallback{
			OnAccept: func() {},
			OnReject: func(err error) {
				o.Answers = append(o.Answers, string(runbook.KindOf(err))+": "+runbook.MessageOf(err))
			},
			OnComplete: func(_ any, err error) { o.Answers = append(o.Answers, "accepted "+runbook.MessageOf(err)) },
		}, payloadOf(text)...)
	}
}

// run starts the workflow as a worker has registered it, and sends the messages after a second.
func (r receiver) run(t *testing.T, input []any, messages ...delivery) outcome {
	t.Helper()
	o := outcome{State: map[string]map[string]any{}}
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		var suite testsuite.WorkflowTestSuite
		suite.SetLogger(log.NewStructuredLogger(slog.New(slog.DiscardHandler)))
		env := suite.NewTestWorkflowEnvironment()
		env.SetWorkerOptions(worker.Options{
			DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&isolation{answers: r.answers, effects: &o.Effects}},
		})
		env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: r.id, TaskQueue: api.TaskQueue})
		workflows.Register(onlyWorkflows{env}, runbook.Activities{})
		if r.prepare != nil {
			r.prepare(env)
		}
		if !r.byHand {
			believeInput(env)
		}
		env.RegisterDelayedCallback(func() {
			for _, send := range messages {
				send(env, &o)
			}
			env.SignalWorkflow("__temporal_wake", nil) // begins a workflow task; no workflow may ask for such a channel
		}, time.Second)
		env.ExecuteWorkflow(r.kind, input...)
		return env
	})
	o.err = env.GetWorkflowError()
	o.query(t, env)
	return o
}

func (o *outcome) query(t *testing.T, env *testsuite.TestWorkflowEnvironment) {
	t.Helper()
	ask := func(name string, answer any) {
		v, err := env.QueryWorkflow(name)
		if err == nil {
			err = v.Get(answer)
		}
		if err != nil {
			t.Fatalf("query %s: %v", name, err)
		}
	}
	var about sdkpb.WorkflowMetadata
	ask("__temporal_workflow_metadata", &about)
	for _, s := range about.GetDefinition().GetSignalDefinitions() {
		o.signals = append(o.signals, s.GetName())
	}
	for _, u := range about.GetDefinition().GetUpdateDefinitions() {
		o.updates = append(o.updates, u.GetName())
	}
	for _, q := range about.GetDefinition().GetQueryDefinitions() {
		switch name := q.GetName(); {
		case name == api.QueryRefused:
			ask(name, &o.Refused)
		case name[0] != '_':
			var state map[string]any
			ask(name, &state)
			for _, field := range []string{"notes", "refused"} {
				list, _ := state[field].([]any)
				o.shown += len(list)
				delete(state, field)
			}
			o.State[name] = state
		}
	}
}

type onlyWorkflows struct{ workflows.Registry }

func (onlyWorkflows) RegisterActivity(any) {}

// isolation notes what a workflow does instead of doing it, and ends the workflow after a minute.
type isolation struct {
	interceptor.WorkerInterceptorBase
	answers map[string]any
	effects *[]string
}

func (i *isolation) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &isolationInbound{interceptor.WorkflowInboundInterceptorBase{Next: next}, i}
}

type isolationInbound struct {
	interceptor.WorkflowInboundInterceptorBase
	of *isolation
}

func (i *isolationInbound) Init(next interceptor.WorkflowOutboundInterceptor) error {
	return i.Next.Init(&isolationOutbound{interceptor.WorkflowOutboundInterceptorBase{Next: next}, i.of})
}

func (i *isolationInbound) ExecuteWorkflow(ctx workflow.Context, in *interceptor.ExecuteWorkflowInput) (any, error) {
	var err error
	workflow.Go(ctx, func(ctx workflow.Context) { _, err = i.Next.ExecuteWorkflow(ctx, in) })
	_, _ = workflow.AwaitWithTimeout(ctx, time.Minute, func() bool { return err != nil })
	return nil, err
}

type isolationOutbound struct {
	interceptor.WorkflowOutboundInterceptorBase
	of *isolation
}

//workflowcheck:ignore The checker cannot see that encoding depends only on the arguments.
func (o *isolationOutbound) note(what string, args any) {
	text, _ := json.Marshal(args)
	*o.of.effects = append(*o.of.effects, what+" "+string(text))
}

func (o *isolationOutbound) ExecuteActivity(ctx workflow.Context, name string, args ...any) workflow.Future {
	if name != "FindReceivers" { // any signal has them read again
		o.note(name, args)
	}
	future, settable := workflow.NewFuture(ctx)
	if answer, ok := o.of.answers[name]; ok {
		settable.SetValue(answer)
	} else {
		workflow.Go(ctx, func(ctx workflow.Context) { settable.SetError(workflow.Await(ctx, func() bool { return false })) })
	}
	return future
}

func (o *isolationOutbound) ExecuteChildWorkflow(ctx workflow.Context, kind string, args ...any) workflow.ChildWorkflowFuture {
	o.note(kind, args)
	_ = workflow.Await(ctx, func() bool { return false })
	return nil
}

func (o *isolationOutbound) SignalExternalWorkflow(ctx workflow.Context, id, _, name string, arg any) workflow.Future {
	o.note(name+" to "+id, arg)
	future, settable := workflow.NewFuture(ctx)
	settable.SetValue(nil)
	return future
}

// argumentsOf returns the arguments with which a run continues as new.
func argumentsOf(next *workflow.ContinueAsNewError) (args []any) {
	for _, p := range next.Input.GetPayloads() {
		args = append(args, converter.NewRawValue(p))
	}
	return args
}

// believeInput lets a workflow take its input as if a parent had started it, which the test environment cannot say.
func believeInput(env *testsuite.TestWorkflowEnvironment) {
	env.SetContextPropagators([]workflow.ContextPropagator{withParent{}})
}

// withParent gives a run a parent before it begins, and propagates nothing.
type withParent struct{}

func (withParent) ExtractToWorkflow(ctx workflow.Context, _ workflow.HeaderReader) (workflow.Context, error) {
	if info := workflow.GetInfo(ctx); info.ParentWorkflowExecution == nil {
		info.ParentWorkflowExecution = &workflow.Execution{ID: "parent"}
	}
	return ctx, nil
}

func (withParent) Extract(ctx context.Context, _ workflow.HeaderReader) (context.Context, error) {
	return ctx, nil
}
func (withParent) Inject(context.Context, workflow.HeaderWriter) error              { return nil }
func (withParent) InjectFromWorkflow(workflow.Context, workflow.HeaderWriter) error { return nil }
