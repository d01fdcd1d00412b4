package starter

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// fakeGroup is a workflow with the messages of a node group and without machines. The signal become sets its
// status (a GroupStatus). The signal forget makes it continue as new, after which Temporal knows no earlier updates.
type fakeGroup struct {
	api.GroupStatus
}

func (g *fakeGroup) refused(req api.ScaleRequest, op string) error {
	refuse := func(kind fault.Kind, format string, args ...any) error {
		return temporal.NewApplicationError(fmt.Sprintf(format, args...), string(kind))
	}
	if slices.ContainsFunc(g.Requests, func(r api.ScaleResult) bool { return r.RequestID == req.RequestID }) {
		return nil
	}
	switch {
	case req.Cluster.UID != "" && req.Cluster.UID != g.Cluster.UID:
		return refuse(fault.Conflict, "this group belongs to another cluster of that name, uid %s", g.Cluster.UID)
	case g.Paused != nil && op != api.SignalResume && op != api.SignalPause:
		return refuse(fault.Conflict, "paused: %s", g.Paused.Reason)
	case op == api.SignalSetTarget && *req.Target > g.Max:
		return refuse(fault.Invalid, "target %d is above max %d", *req.Target, g.Max)
	case op == api.SignalDeleteNodes && !slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.Name == req.Nodes[0] }):
		return refuse(fault.Invalid, "no member %s", req.Nodes[0])
	}
	return nil
}

func (g *fakeGroup) apply(now time.Time, op string, req api.ScaleRequest) api.ScaleResult {
	for _, r := range g.Requests {
		if r.RequestID == req.RequestID {
			return r
		}
	}
	res := api.ScaleResult{RequestID: req.RequestID, Op: op, Accepted: true, At: now}
	switch op {
	case api.SignalSetTarget:
		g.Target = *req.Target
	case api.SignalIncreaseSize:
		if g.Target+req.Delta > g.Max { // as after another request
			res.Accepted, res.Kind = false, fault.Conflict
		} else {
			g.Target += req.Delta
		}
	case api.SignalDeleteNodes:
		g.Target -= len(req.Nodes)
	case api.SignalPause:
		g.Paused = &api.PauseStatus{Since: now, Reason: req.Reason}
	case api.SignalResume:
		g.Paused = nil
	}
	res.Message, res.Target = fmt.Sprintf("%s: the target is %d", op, g.Target), g.Target
	g.Requests = append(g.Requests, res)
	return res
}

func (g *fakeGroup) memo(ctx workflow.Context) error {
	m := api.GroupMemo{
		RunID: workflow.GetInfo(ctx).WorkflowExecution.RunID, Target: g.Target, Paused: g.Paused != nil,
		Ready: groupview.CountMembers(g.GroupStatus).Ready, Wanted: []api.InstanceRange{{Prefix: "ichor://demo/worker/r1", From: 0, To: 1}},
		Others: []api.MemoInstance{{ID: "zzzzz", Instance: "ichor://demo/worker/r2-0", Phase: api.MemberFailed, Kind: fault.Quota, Message: "account full"}},
	}
	return workflow.UpsertMemo(ctx, map[string]any{api.MemoFacts: g.GroupFacts, api.MemoState: m})
}

func runFakeGroup(ctx workflow.Context, in api.GroupStatus) error {
	g := &fakeGroup{in}
	if err := g.memo(ctx); err != nil {
		return err
	}
	if err := workflow.SetQueryHandler(ctx, api.QueryGroup, func() (api.GroupStatus, error) { return g.GroupStatus, nil }); err != nil {
		return err
	}
	for _, op := range []string{api.SignalSetTarget, api.SignalIncreaseSize, api.SignalDeleteNodes, api.SignalPause, api.SignalResume} {
		err := workflow.SetUpdateHandlerWithOptions(ctx, op, func(ctx workflow.Context, req api.ScaleRequest) (api.ScaleResult, error) {
			res := g.apply(workflow.Now(ctx), op, req)
			return res, g.memo(ctx)
		}, workflow.UpdateHandlerOptions{Validator: func(_ workflow.Context, req api.ScaleRequest) error { return g.refused(req, op) }})
		if err != nil {
			return err
		}
	}
	var resumed, again bool
	sel := workflow.NewSelector(ctx).
		AddReceive(workflow.GetSignalChannel(ctx, api.SignalResume), func(c workflow.ReceiveChannel, _ bool) {
			c.Receive(ctx, nil)
			resumed = true
		}).
		AddReceive(workflow.GetSignalChannel(ctx, "become"), func(c workflow.ReceiveChannel, _ bool) {
			var s api.GroupStatus
			c.Receive(ctx, &s)
			s.GroupFacts, s.Requests = g.GroupFacts, g.Requests
			g.GroupStatus = s
		}).
		AddReceive(workflow.GetSignalChannel(ctx, "forget"), func(c workflow.ReceiveChannel, _ bool) {
			c.Receive(ctx, nil)
			again = true
		})
	for !again {
		sel.Select(ctx)
		if resumed {
			g.Blocked = "resumed by signal"
		}
	}
	return workflow.NewContinueAsNewError(ctx, runFakeGroup, g.GroupStatus)
}

// fakeImage runs until it gets the signal resume.
func fakeImage(ctx workflow.Context) error {
	workflow.GetSignalChannel(ctx, api.SignalResume).Receive(ctx, nil)
	return nil
}

// fakeProvision has an image import as its child.
func fakeProvision(ctx workflow.Context, image string) error {
	ctx = workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{WorkflowID: image})
	err := workflow.ExecuteChildWorkflow(ctx, api.TypeHoldImage).Get(ctx, nil)
	workflow.GetSignalChannel(ctx, "go").Receive(ctx, nil)
	return err
}

// groupWorker runs the fake workflows until it is stopped.
func (s *temporalServer) groupWorker(t *testing.T) (stop func()) {
	t.Helper()
	// The SDK leaves polls of a stopped worker open and works on what they bring, unless its connection is closed.
	c, err := client.NewLazyClient(client.Options{HostPort: s.addr, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	w := worker.New(c, api.TaskQueue, worker.Options{WorkerStopTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(runFakeGroup, workflow.RegisterOptions{Name: api.TypeScaleNodeGroup})
	w.RegisterWorkflowWithOptions(fakeImage, workflow.RegisterOptions{Name: api.TypeHoldImage})
	w.RegisterWorkflowWithOptions(fakeProvision, workflow.RegisterOptions{Name: api.TypeProvisionCluster})
	cannotCompare(w)
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { w.Stop(); c.Close() })
	t.Cleanup(stop)
	return stop
}

// group starts a fake group.
func (s *temporalServer) group(t *testing.T, status api.GroupStatus) {
	t.Helper()
	if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{
		ID: cluster.GroupID(status.Cluster.Name, status.Group), TaskQueue: api.TaskQueue,
		TypedSearchAttributes: temporal.NewSearchAttributes(api.AttrCluster.ValueSet(status.Cluster.Name), api.AttrKind.ValueSet("group")),
	}, api.TypeScaleNodeGroup, status); err != nil {
		t.Fatal(err)
	}
}

// become sets the machines of a fake group.
func (s *temporalServer) become(t *testing.T, group string, target int, members ...api.GroupMember) {
	t.Helper()
	s.becomes(t, group, api.GroupStatus{Target: target, Members: members})
}

func (s *temporalServer) becomes(t *testing.T, group string, status api.GroupStatus) {
	t.Helper()
	g, err := runs.ParseGroup(group)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.client.SignalWorkflow(t.Context(), g.WorkflowID(), "", "become", status); err != nil {
		t.Fatal(err)
	}
	// A query is answered after earlier signals. An update would overtake one that is in the same workflow task.
	if _, err := s.client.QueryWorkflow(t.Context(), g.WorkflowID(), "", api.QueryGroup); err != nil {
		t.Fatal(err)
	}
}
