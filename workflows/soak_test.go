//go:build !race

package workflows

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"go.temporal.io/api/common/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// historyLimit makes a group continue as new every few requests.
const historyLimit = 60

var noLog = log.NewStructuredLogger(slog.New(slog.DiscardHandler))

// soak is a group on a real server whose worker stops and starts, with all requests that were sent to it.
type soak struct {
	t     *testing.T
	c     client.Client
	id    string
	world *fakeWorld
	// line is the connection of the workers to the server at address.
	line    client.Client
	address string

	// asking is held for reading while a request is being sent.
	asking sync.RWMutex

	mu        sync.Mutex
	stop      func() // of the worker; nil while none runs
	instances map[string]bool
	// dead are ids of cancelled requests, which have no effect even if they arrive later.
	dead    map[string]bool
	acked   int
	results map[string]api.ScaleResult
	runs    []*soakRun
}

func newSoak(ctx context.Context, t *testing.T) *soak {
	t.Helper()
	server := realServer(t)
	s := &soak{
		t: t, c: server.Client, address: server.Address, id: cluster.GroupID("demo", "worker"), world: newFakeWorld(),
		instances: map[string]bool{}, dead: map[string]bool{}, results: map[string]api.ScaleResult{},
	}
	s.world.rev, s.world.record = 1, recordWith(groupInput(0))
	s.world.objects["etcd"] = "runs"
	in := groupInput(0)
	in.Max = 300
	in.CloudContext.Timing.HistoryLimit = historyLimit
	in.CloudContext.Timing.Backoff, in.CloudContext.Timing.Heartbeat = 20*time.Millisecond, 2*time.Second
	in.CloudContext.Capabilities.Settle, in.CloudContext.Capabilities.AbsenceWindow = 200*time.Millisecond, 200*time.Millisecond
	err := devserver.StartChild(ctx, s.c, workflow.ChildWorkflowOptions{
		WorkflowID: s.id, TaskQueue: api.TaskQueue,
		// Signals wait for the task of a stopped worker until this timeout.
		WorkflowTaskTimeout: 2 * time.Second,
	}, api.TypeScaleNodeGroup, in)
	if err != nil {
		t.Fatal(err)
	}
	s.work()
	t.Cleanup(s.disconnect)
	s.settled(ctx, 0)
	return s
}

// work starts a worker, rest stops it.
func (s *soak) work() {
	if s.line == nil {
		var err error
		if s.line, err = client.NewLazyClient(client.Options{HostPort: s.address, Logger: noLog}); err != nil {
			s.t.Fatal(err)
		}
	}
	w := startWorker(s.t, s.line, s.world)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = w.Stop
}

func (s *soak) rest() {
	s.mu.Lock()
	stop := s.stop
	s.stop = nil
	s.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// disconnect stops the worker and closes its connection. The SDK leaves polls of a stopped worker open, and works on
// what they bring.
func (s *soak) disconnect() {
	s.rest()
	if s.line != nil {
		s.line.Close()
		s.line = nil
	}
}

// signal returns when the server has stored the signal, also while no worker runs.
func (s *soak) signal(ctx context.Context, op string, req api.ScaleRequest) {
	payloads, err := converter.GetDefaultDataConverter().ToPayloads(req)
	if err != nil {
		s.t.Error(err)
	}
	msg := &workflowservice.SignalWorkflowExecutionRequest{
		Namespace: "default", WorkflowExecution: &common.WorkflowExecution{WorkflowId: s.id}, SignalName: op, Input: payloads,
		RequestId: fmt.Sprintf("%s-%d", req.RequestID, rand.Uint64()), // otherwise the server would drop repetitions
	}
	for {
		_, err = s.c.WorkflowService().SignalWorkflowExecution(ctx, msg)
		var busy *serviceerror.ResourceExhausted // between two runs
		if err == nil || !errors.As(err, &busy) {
			break
		}
	}
	if err != nil {
		s.t.Errorf("%s %s: %v", op, req.RequestID, err)
	}
}

// update repeats an update with the same id until there is an answer.
func (s *soak) update(ctx context.Context, op string, req api.ScaleRequest) (api.ScaleResult, error) {
	for {
		out, err := s.try(ctx, op, req)
		var answer *temporal.ApplicationError
		// The server returns this for a run that ended in the meantime.
		if err == nil || errors.As(err, &answer) && answer.Type() != "AcceptedUpdateCompletedWorkflow" || ctx.Err() != nil {
			return out, err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (s *soak) try(ctx context.Context, op string, req api.ScaleRequest) (out api.ScaleResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	h, err := s.c.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: s.id, UpdateName: op, UpdateID: req.RequestID, Args: []any{req}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(ctx, &out)
	}
	return out, err
}

// ask sends one request as a signal or as an update, at random, and sometimes repeats it. The repetition
// must have no effect.
func (s *soak) ask(ctx context.Context, dice *rand.Rand, op string, req api.ScaleRequest) {
	req.Origin = api.OriginAutoscaler
	for again := true; again; again = dice.IntN(4) == 0 {
		s.asking.RLock()
		if dice.IntN(2) == 0 {
			s.signal(ctx, op, req)
		} else if out, err := s.update(ctx, op, req); err == nil {
			s.answered(out)
		} else if !s.died(req.RequestID) {
			s.t.Errorf("%s %s was refused: %v", op, req.RequestID, err)
			s.asking.RUnlock()
			return
		}
		s.count(op, req)
		s.asking.RUnlock()
		time.Sleep(time.Duration(dice.IntN(250)) * time.Millisecond)
	}
}

func (s *soak) died(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dead[id]
}

// answered checks that a repeated request gets the same answer.
func (s *soak) answered(out api.ScaleResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if first, ok := s.results[out.RequestID]; ok && !gocmp.Equal(first, out) {
		s.t.Errorf("%s was answered twice: %+v, then %+v", out.RequestID, first, out)
	}
	s.results[out.RequestID] = out
}

func instanceOf(request string, n int) string {
	return api.PlaceholderInstance("demo", "worker", request, n)
}

// count records an acknowledged request. A repetition changes nothing.
func (s *soak) count(op string, req api.ScaleRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked++
	applyTo(s.instances, s.dead, map[string]bool{}, op, req)
}

// applyTo applies a request to the set of instances, whose ids follow from the request. The order of the
// requests does not matter, except that a deletion follows the creation. An instance that was removed is
// not added again by a repetition.
func applyTo(instances, dead, seen map[string]bool, op string, req api.ScaleRequest) {
	if op == api.SignalCancelRequest {
		dead[req.Cancel] = true
		for p := range instances {
			if instances[p] && strings.HasPrefix(p, api.PlaceholderPrefix("demo", "worker", req.Cancel)+"-") {
				instances[p] = false
			}
		}
		return
	}
	if seen[req.RequestID] || dead[req.RequestID] {
		return
	}
	seen[req.RequestID] = true
	switch op {
	case api.SignalIncreaseSize:
		for n := range req.Delta {
			if _, known := instances[instanceOf(req.RequestID, n)]; !known {
				instances[instanceOf(req.RequestID, n)] = true
			}
		}
	case api.SignalDeleteNodes:
		for _, p := range req.Nodes {
			instances[p] = false
		}
	}
}

func size(instances map[string]bool) int {
	n := 0
	for _, there := range instances {
		if there {
			n++
		}
	}
	return n
}

// requests makes n requests: increases, deletions of some of their instances, and
// cancellations before and after what they cancel.
func (s *soak) requests(ctx context.Context, who string, n int, seed uint64) {
	dice := rand.New(rand.NewPCG(seed, 1))
	var mine []string
	for i := range n {
		id := fmt.Sprintf("%s-%d", who, i)
		switch roll := dice.IntN(10); {
		case roll < 4 || len(mine) == 0:
			delta := 1 + dice.IntN(3)
			s.ask(ctx, dice, api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: delta})
			for k := range delta {
				mine = append(mine, instanceOf(id, k))
			}
		case roll < 8:
			some := min(len(mine), 1+dice.IntN(3))
			s.ask(ctx, dice, api.SignalDeleteNodes, api.ScaleRequest{RequestID: id, Nodes: slices.Clone(mine[:some])})
			mine = mine[some:]
		case roll < 9: // cancelled before it arrives
			s.ask(ctx, dice, api.SignalCancelRequest, api.ScaleRequest{RequestID: "cancel-" + id, Cancel: id})
			s.ask(ctx, dice, api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: 2})
		default: // cancelled after it arrived
			s.ask(ctx, dice, api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: 2})
			s.ask(ctx, dice, api.SignalCancelRequest, api.ScaleRequest{RequestID: "cancel-" + id, Cancel: id})
		}
	}
}
