//go:build !race

package workflows

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/workflows/api"
)

// The group continues as new again and again while its worker stops and starts. It applies every
// acknowledged request once, and its memo always says which requests it includes.
func TestGroupNeverLosesARequest(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	s := newSoak(ctx, t)
	var wg sync.WaitGroup
	for who := range 4 {
		wg.Go(func() { s.requests(ctx, fmt.Sprintf("r%d", who), 42, uint64(who)) })
	}
	asked := make(chan struct{})
	go func() { wg.Wait(); close(asked) }()
	// Requests that create no machines fill the history, so the group continues as new more often.
	go func() {
		for {
			select {
			case <-asked:
				return
			case <-time.After(25 * time.Millisecond):
			}
			s.asking.RLock()
			if err := s.c.SignalWorkflow(ctx, s.id, "", api.SignalAsk, nil); err != nil && ctx.Err() == nil {
				t.Errorf("ask: %v", err)
			}
			s.asking.RUnlock()
		}
	}()

	stops, audits, unseen := 0, 0, 0
	for asking := true; asking; {
		select {
		case <-asked:
			asking = false
		case <-time.After(1200 * time.Millisecond):
		}
		// Every other time only the requests sent here arrive while no worker runs.
		stops++
		if stops%2 == 0 && asking {
			s.rest()
			s.work()
			continue
		}
		s.asking.Lock()
		s.disconnect()
		id := fmt.Sprintf("night-%d", stops)
		for _, m := range []told{
			{op: api.SignalIncreaseSize, req: api.ScaleRequest{RequestID: id, Delta: 3}},
			{op: api.SignalIncreaseSize, req: api.ScaleRequest{RequestID: id, Delta: 3}},
			{op: api.SignalDeleteNodes, req: api.ScaleRequest{RequestID: id + "-del", Nodes: []string{instanceOf(id, 1)}, Origin: api.OriginAutoscaler}},
		} {
			s.signal(ctx, m.op, m.req)
			s.count(m.op, m.req)
		}
		unseen += s.audit(ctx)
		audits++
		s.work()
		s.asking.Unlock()
	}
	want := size(s.instances)
	t.Logf("asked %d requests; now waiting for %d members", s.acked, want)
	g := s.settled(ctx, want)
	for _, m := range g.Members {
		if !s.instances[m.Instance] {
			t.Errorf("member %s has the instance %s, which no request created", m.Name, m.Instance)
		}
	}
	s.check(ctx, g)
	runs := chainLength(ctx, t, s.c, s.id)
	t.Logf("%d requests acknowledged, %d runs, worker stopped %d times; %d audits found %d signals that the memo did not contain; target %d",
		s.acked, runs, stops, audits, unseen, want)
	// On a busy machine one run applies more requests. Four runs are enough to notice a lost one.
	if runs < 4 || unseen == 0 || audits < 2 {
		t.Errorf("that proves little: %d runs, %d audits, %d signals unseen", runs, audits, unseen)
	}

	s.setTargets(ctx, want)
	if err := s.c.SignalWorkflow(ctx, s.id, "", api.SignalEnd, api.EndGroup{Cluster: demoRef}); err != nil {
		t.Fatal(err)
	}
	if err := s.c.GetWorkflow(ctx, s.id, "").Get(ctx, nil); err != nil {
		t.Fatal(err)
	}
	s.world.change(func() {
		if len(s.world.machines) != 0 || len(s.world.resources) != 0 {
			t.Errorf("left: %v %v", s.world.machines, s.world.resources)
		}
	})
}

// check compares the cloud, the memo and the group's status.
func (s *soak) check(ctx context.Context, g api.GroupStatus) {
	s.t.Helper()
	s.world.change(func() {
		if len(s.world.machines) != g.Target {
			s.t.Errorf("%d machines, target %d", len(s.world.machines), g.Target)
		}
		for what, n := range s.world.creates {
			if n != 1 {
				s.t.Errorf("%s was created %d times", what, n)
			}
		}
	})
	for {
		_, facts, memo := s.memo(ctx)
		diff := gocmp.Diff(g.GroupFacts, facts)
		if diff == "" && memo.Target == g.Target && memo.Ready == g.Target && len(memo.Wanted)+len(memo.Others)+memo.More == 0 {
			return
		}
		if ctx.Err() != nil {
			s.t.Fatalf("memo %+v\nfacts: %s", memo, diff)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// setTargets sends concurrent requests that set the target, add and delete machines. Each answer has the
// target after the request, so the answers in their order must fit together.
func (s *soak) setTargets(ctx context.Context, target int) {
	s.t.Helper()
	var mu sync.Mutex
	var answers []api.ScaleResult
	requests := map[string]api.ScaleRequest{}
	var wg sync.WaitGroup
	for who := range 5 {
		wg.Go(func() {
			dice := rand.New(rand.NewPCG(uint64(who), 2))
			for i := range 12 {
				req := api.ScaleRequest{RequestID: fmt.Sprintf("p%d-%d", who, i)}
				op := api.SignalIncreaseSize
				if dice.IntN(2) == 0 {
					n := 2 + dice.IntN(10)
					op, req.Target = api.SignalSetTarget, &n
				} else {
					req.Delta = 1 + dice.IntN(3)
				}
				out, err := s.update(ctx, op, req)
				if err != nil {
					s.t.Errorf("%s %s: %v", op, req.RequestID, err)
				}
				mu.Lock()
				answers, requests[req.RequestID] = append(answers, out), req
				mu.Unlock()
			}
		})
	}
	asked := make(chan struct{})
	go func() { wg.Wait(); close(asked) }()
	for asking, before := true, 0; asking; {
		select {
		case <-asked:
			asking = false
		case <-time.After(500 * time.Millisecond):
			mu.Lock()
			answered := len(answers)
			mu.Unlock()
			if answered > before { // on a slow machine a worker would otherwise be stopped before its first answer, for ever
				before = answered
				s.rest()
				s.work()
			}
		}
	}
	slices.SortFunc(answers, func(a, b api.ScaleResult) int { return cmp.Compare(a.Generation, b.Generation) })
	for _, a := range answers {
		req := requests[a.RequestID]
		if req.Target != nil {
			target = *req.Target
		} else {
			target += req.Delta
		}
		if !a.Accepted || a.Target != target {
			s.t.Errorf("%s of %s: %q, want a target of %d: %+v", a.Op, a.RequestID, a.Message, target, a)
		}
	}
	s.check(ctx, s.settled(ctx, target))
}
