package workflows_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// request is a message that scales a group.
type request struct {
	op string
	api.ScaleRequest
}

// instances is the model of a group: whether each instance that a request has named exists. Their ids follow from the requests, whose
// order does not matter, except that a deletion follows the creation.
type instances struct{ exist, cancelled map[string]bool }

func modelOf(requests ...request) instances {
	m := instances{map[string]bool{}, map[string]bool{}}
	for _, r := range requests {
		m.apply(r)
	}
	return m
}

func (m instances) apply(r request) {
	for n := range 3 {
		id := instanceOf(r.RequestID, n)
		if _, known := m.exist[id]; n < r.Delta && !known {
			m.exist[id] = true
		}
		if r.Cancel != "" {
			m.exist[instanceOf(r.Cancel, n)], m.cancelled[r.Cancel] = false, true
		}
	}
	for _, id := range r.Nodes {
		m.exist[id] = false
	}
}

func (m instances) all() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.exist)), func(id string) bool { return !m.exist[id] })
}

// soak is a group whose worker stops and starts, with all requests that it has acknowledged.
type soak struct {
	*group
	mu      sync.Mutex
	acked   []request
	results map[string]api.ScaleResult
}

// The group continues as new again and again while its worker stops and starts. It applies every acknowledged request once, and its memo
// always says which requests it includes.
func TestGroupNeverLosesARequest(t *testing.T) {
	withGroup(t, "min: 0, max: 100, count: 0", func(g *group) {
		g.World.Intercept(func(_ context.Context, c world.Call) error {
			if c.Method == "DeleteMachine" {
				g.World.EmptyNode(c.Target) // as the autoscaler has
			}
			return nil
		})
		s := &soak{group: g, results: map[string]api.ScaleResult{}}
		for round := range 4 {
			s.whileWorkersChange(4, func(who int, dice *rand.Rand) { s.requests(fmt.Sprintf("r%d-%d-", round, who), dice) }, uint64(round))
			g.Worker.Stop()
			id := fmt.Sprint("night-", round)
			for _, r := range []request{
				{api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: 3}},
				{api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: 3}},
				{api.SignalDeleteNodes, api.ScaleRequest{RequestID: id + "-delete", Nodes: []string{instanceOf(id, 1)}, Origin: api.OriginAutoscaler}},
			} {
				g.send(r.op, r.ScaleRequest)
				s.acked = append(s.acked, r)
			}
			time.Sleep(time.Minute) // signals that arrive during a workflow task get into the history when that times out
			s.audit()
			g.StartWorker()
		}
		want := modelOf(s.acked...).all()
		var got []string
		for _, m := range s.settled(len(want)).Members {
			got = append(got, m.Instance)
		}
		if slices.Sort(got); !slices.Equal(got, want) || len(g.runs()) < 10 {
			t.Errorf("after %d runs it has %v, want %v", len(g.runs()), got, want)
		}
		s.setTargets(len(want))
	}, "--group-history", "60", "--node-interval", "10m")
}

// whileWorkersChange runs n senders at once. Meanwhile, workers are stopped and killed in turns.
func (s *soak) whileWorkersChange(n int, send func(who int, dice *rand.Rand), seed uint64) {
	var senders sync.WaitGroup
	for who := range n {
		senders.Go(func() { send(who, rand.New(rand.NewPCG(seed, uint64(who)))) })
	}
	for _, stop := range []func(){func() { s.Worker.Stop() }, func() { s.Worker.Kill() }} {
		time.Sleep(10 * time.Second)
		stop()
		time.Sleep(time.Second)
		s.StartWorker()
	}
	senders.Wait()
}

// requests makes increases, deletions of some of their instances, and cancellations before and after what they cancel.
func (s *soak) requests(prefix string, dice *rand.Rand) {
	var mine []string
	for i := range 8 {
		id := fmt.Sprint(prefix, i)
		increase := request{api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: 1 + dice.IntN(2)}}
		cancel := request{api.SignalCancelRequest, api.ScaleRequest{RequestID: "cancel-" + id, Cancel: id}}
		switch roll := dice.IntN(10); {
		case roll < 3 || len(mine) == 0:
			s.ask(dice, increase)
			mine = append(mine, modelOf(increase).all()...)
		case roll < 8:
			some := min(len(mine), 1+dice.IntN(3))
			s.ask(dice, request{api.SignalDeleteNodes, api.ScaleRequest{RequestID: id, Nodes: mine[:some]}})
			mine = mine[some:]
		case roll < 9:
			s.ask(dice, cancel, increase)
		default:
			s.ask(dice, increase, cancel)
		}
	}
}

// ask sends each request as a signal or as an update, and sometimes repeats it. Pauses are equal, so that senders meet.
func (s *soak) ask(dice *rand.Rand, requests ...request) {
	for _, r := range requests {
		r.Origin = api.OriginAutoscaler
		for again := true; again; again = dice.IntN(4) == 0 {
			var out api.ScaleResult
			var err error
			if dice.IntN(2) == 0 {
				err = s.Client.SignalWorkflow(s.T.Context(), s.id, "", r.op, r.ScaleRequest)
			} else {
				out, err = s.update(r)
			}
			s.mu.Lock()
			if err != nil && !modelOf(s.acked...).cancelled[r.RequestID] {
				s.T.Errorf("%s %s was refused: %v", r.op, r.RequestID, err)
			}
			if first, known := s.results[out.RequestID]; known && !gocmp.Equal(first, out) {
				s.T.Errorf("%s was answered twice: %+v, then %+v", r.RequestID, first, out)
			}
			s.results[out.RequestID], s.acked = out, append(s.acked, r)
			s.mu.Unlock()
			time.Sleep(time.Duration(dice.IntN(2)) * 10 * time.Second)
		}
	}
}

// update repeats one until there is an answer.
func (s *soak) update(r request) (api.ScaleResult, error) {
	for ; ; time.Sleep(time.Second) {
		out, err := rig.Update[api.ScaleResult](s.Rig, s.id, r.op, r.ScaleRequest)
		// The server returns this for a run that ended in the meantime.
		if answer, is := errors.AsType[*temporal.ApplicationError](err); err == nil || is && answer.Type() != "AcceptedUpdateCompletedWorkflow" {
			return out, err
		}
	}
}

// runs returns the ids of those that the latest continues, and its own.
func (g *group) runs() (ids []string) {
	for id := g.Client.GetWorkflow(g.T.Context(), g.id, "").GetRunID(); id != ""; {
		ids = slices.Insert(ids, 0, id)
		id = history(g.Rig, g.id, id)[0].GetWorkflowExecutionStartedEventAttributes().GetContinuedExecutionRunId()
	}
	return ids
}

// memo reads both fields without a worker.
func (s *soak) memo() (facts api.GroupFacts, state api.GroupMemo) {
	d, err := s.Client.DescribeWorkflowExecution(s.T.Context(), s.id, "")
	s.Must(err)
	for name, out := range map[string]any{api.MemoFacts: &facts, api.MemoState: &state} {
		s.Must(s.Options.DataConverter.FromPayload(d.GetWorkflowExecutionInfo().GetMemo().GetFields()[name], out))
	}
	return facts, state
}

// audit runs while there is no worker. It compares the memo with the requests before its last event, and the whole history with the
// acknowledged requests.
func (s *soak) audit() {
	facts, memo := s.memo()
	runs := s.runs()
	at := slices.Index(runs, memo.RunID)
	var before, after []request
	for i, run := range runs {
		for _, e := range s.Temporal.History(run) {
			signal := e.GetWorkflowExecutionSignaledEventAttributes()
			update := e.GetWorkflowExecutionUpdateAcceptedEventAttributes().GetAcceptedRequest().GetInput()
			r := request{op: cmp.Or(signal.GetSignalName(), update.GetName())}
			if !slices.Contains(scaling.Ops, r.op) {
				continue
			}
			s.Must(s.Options.DataConverter.FromPayloads(cmp.Or(signal.GetInput(), update.GetArgs()), &r.ScaleRequest))
			if update != nil || i < at || i == at && e.GetEventId() <= memo.EventID { // an update is applied before its event is written
				before = append(before, r)
			} else {
				after = append(after, r)
			}
		}
	}
	got := modelOf(before...).all()
	if len(got) != memo.Target || at < len(runs)-2 || len(after) < 3 || facts.Cluster != s.in.Cluster || facts.Max != s.in.Max {
		s.T.Errorf("the memo is of run %d of %d: %+v, %+v; the requests before it make %v, and %d follow", at, len(runs), facts, memo, got, len(after))
	}
	if diff := gocmp.Diff(modelOf(s.acked...).all(), modelOf(append(before, after...)...).all()); diff != "" {
		s.T.Errorf("instances (-acknowledged +history):\n%s", diff)
	}
}

// settled waits until the group has so many nodes, and compares its status with the cloud and the memo.
func (s *soak) settled(n int) api.GroupStatus {
	s.T.Helper()
	s.Await(fmt.Sprintf("the memo has %d nodes, and no other members", n), func() bool {
		_, memo := s.memo()
		return memo.Target == n && memo.Ready == n && len(memo.Wanted)+len(memo.Others)+memo.More == 0
	})
	status := s.after(0, fmt.Sprint(n, " ready"))
	if facts, _ := s.memo(); !gocmp.Equal(facts, status.GroupFacts) || len(s.machines()) != n {
		s.T.Errorf("%d machines; facts (-memo +status):\n%s", len(s.machines()), gocmp.Diff(facts, status.GroupFacts))
	}
	return status
}

// setTargets sends concurrent requests that set the target and add machines. Each answer has the target after the request, so the answers
// in their order must fit together.
func (s *soak) setTargets(target int) {
	var answers []api.ScaleResult
	requests := map[string]request{}
	s.whileWorkersChange(5, func(who int, dice *rand.Rand) {
		for i := range 12 {
			r := request{api.SignalIncreaseSize, api.ScaleRequest{RequestID: fmt.Sprintf("p%d-%d", who, i), Delta: 1 + dice.IntN(3)}}
			if dice.IntN(2) == 0 {
				r.op, r.Delta, r.Target = api.SignalSetTarget, 0, new(2+dice.IntN(10))
			}
			out, err := s.update(r)
			if err != nil {
				s.T.Errorf("%s %s: %v", r.op, r.RequestID, err)
			}
			s.mu.Lock()
			answers, requests[r.RequestID] = append(answers, out), r
			s.mu.Unlock()
			time.Sleep(time.Duration(dice.IntN(2)) * 5 * time.Second)
		}
	}, 0)
	slices.SortFunc(answers, func(a, b api.ScaleResult) int { return cmp.Compare(a.Generation, b.Generation) })
	for _, a := range answers {
		r := requests[a.RequestID]
		if target += r.Delta; r.Target != nil {
			target = *r.Target
		}
		if !a.Accepted || a.Target != target {
			s.T.Errorf("want a target of %d: %+v", target, a)
		}
	}
	s.settled(target)
}
