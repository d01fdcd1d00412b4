//go:build systems

package provider

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestNothingIsForgottenWithoutAWorker requests three machines while no worker runs, and kills the
// provider. The next provider shows the same group before and after a refresh, and the next worker
// creates three machines. Then it does the same with existing machines, which only the group's
// workflow and the cloud know.
func TestNothingIsForgottenWithoutAWorker(t *testing.T) {
	s := start(t)
	w := s.worker()
	s.begin()
	s.must(w.Kill())

	p := s.serve("--cluster", "shop")
	s.increase(p, 3)
	asked := s.now(p)
	if asked.Target != 3 || asked.count("Creating") != 3 || len(asked.Instances) != 3 {
		t.Fatalf("after an accepted request: %+v", asked)
	}
	p = s.restart(p)
	s.same("before the first refresh of the next provider", p, asked)
	s.refresh(p)
	s.same("after it", p, asked)
	if _, err := p.NodeGroupIncreaseSize(t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: 3}); status.Code(err) != codes.OutOfRange {
		t.Errorf("three and three are more than max: %v", err)
	}
	s.wantOneSignal(api.SignalIncreaseSize)

	w = s.worker()
	three := s.sees(p, "three machines", func(g group) bool { return g.Target == 3 && g.count("Running") == 3 && g.named() })
	s.wantMachines(3, 3)
	for id := range asked.Instances {
		if g := s.groupOf(p, id); g != groupID {
			t.Errorf("placeholder %s belongs to %q", id, g)
		}
	}
	s.must(w.Kill())

	// The memo does not have the ready machines, so the provider reads them from the cloud.
	p = s.restart(p)
	s.sees(p, "the three machines without a worker", func(g group) bool { return maps.Equal(g.Instances, three.Instances) })
	victim := slices.Sorted(maps.Keys(three.Instances))[0]
	s.remove(p, victim)
	s.remove(p, victim)
	left := s.now(p)
	if left.Target != 2 || left.Instances[victim] != "Deleting" || left.count("Running") != 2 {
		t.Errorf("after a deletion: %+v", left)
	}
	s.wantOneSignal(api.SignalDeleteNodes)
	p = s.restart(p)
	s.sees(p, "two machines and one that leaves", func(g group) bool { return g.Target == 2 && maps.Equal(g.Instances, left.Instances) })

	s.worker()
	s.sees(p, "two machines", func(g group) bool { return g.Target == 2 && len(g.Instances) == 2 && g.count("Running") == 2 })
	stack.Until(s.t, "two machines", func() bool { n, _ := s.machines(); return n == 2 })
	s.remove(p, victim) // gone is success
	s.wantMachines(2, 3)
}

// TestACloudThatHangsHoldsNothingUp starts a provider while the cloud's API does not answer and no worker
// runs. It shows the right number of machines and accepts requests.
func TestACloudThatHangsHoldsNothingUp(t *testing.T) {
	s := start(t)
	w := s.worker()
	s.begin()
	p := s.serve("--cluster", "shop")
	s.increase(p, 2)
	s.sees(p, "two machines", func(g group) bool { return g.count("Running") == 2 })
	stack.Until(s.t, "a memo with two ready", func() bool { return s.memo().Ready == 2 })
	s.must(w.Kill())
	s.must(s.Cloud(t.Context(), http.MethodPost, "_devcloud/faults",
		map[string]any{"id": "hang", "route": chosen.Routes.All, "effect": "hang", "count": -1}, nil))

	p = s.restart(p)
	s.refresh(p)
	if g := s.now(p); g.Target != 2 || len(g.Instances) != 2 || g.count("Running") != 2 {
		t.Errorf("without worker and cloud: %+v", g)
	}
	s.increase(p, 1)
	s.refresh(p)
	g := s.now(p)
	if g.Target != 3 || g.count("Creating") != 1 || g.count("Running") != 2 {
		t.Errorf("after an accepted request: %+v", g)
	}
	for id := range g.Instances {
		if strings.Contains(id, "unnamed") {
			_, err := p.NodeGroupDeleteNodes(t.Context(),
				&pb.NodeGroupDeleteNodesRequest{Id: groupID, Nodes: []*pb.ExternalGrpcNode{{ProviderID: id, Name: id}}})
			if err == nil {
				t.Errorf("%s was deleted although its machine is unknown", id)
			}
		}
	}
	s.must(s.Cloud(t.Context(), http.MethodDelete, "_devcloud/faults/hang", nil, nil))
	s.worker()
	s.sees(p, "three machines", func(g group) bool {
		return g.Target == 3 && g.count("Running") == 3 && g.named()
	})
}

// TestAGroupThatHasNeverRun has a provider start the workflow of a group while no worker runs. The next
// provider knows the accepted requests, although the group has no memo and answers no query.
func TestAGroupThatHasNeverRun(t *testing.T) {
	s := start(t)
	s.must(s.worker().Kill()) // it has created the search attributes
	config := s.config()
	p := s.serve("--config", config)
	s.increase(p, 2)
	asked := s.now(p)
	if asked.Target != 2 || asked.count("Creating") != 2 {
		t.Fatalf("after an accepted request: %+v", asked)
	}
	s.must(p.Process.Kill())
	p = s.serve("--config", config)
	s.same("before the first refresh of the next provider", p, asked)
	s.worker()
	s.sees(p, "two machines", func(g group) bool { return g.Target == 2 && g.count("Running") == 2 })
	s.wantMachines(2, 2)
}

// TestTwoProvidersExceedMax has two providers accept five machines each at the same time, for a group with
// a maximum of five. The others are shown without a machine and with a reason until they are deleted.
func TestTwoProvidersExceedMax(t *testing.T) {
	s := start(t)
	w := s.worker()
	s.begin()
	s.must(w.Kill()) // so that neither provider sees the other's request
	one, two := s.serve("--cluster", "shop"), s.serve("--cluster", "shop")
	var both sync.WaitGroup
	for _, p := range []*server{one, two} {
		both.Go(func() {
			if _, err := s.answer(p.increase(3)); err != nil {
				t.Error(err)
			}
		})
	}
	both.Wait()
	for _, p := range []*server{one, two} {
		s.sees(p, "six places, five machines", func(g group) bool { return g.Target == 6 && g.count("Creating 99 beyond-max") == 1 })
	}
	s.worker()
	g := s.sees(one, "five machines", func(g group) bool {
		return g.Target == 6 && g.count("Running") == 5 && g.count("Creating 99 beyond-max") == 1
	})
	for id, state := range g.Instances {
		if state != "Running" {
			s.remove(two, id)
		}
	}
	for _, p := range []*server{one, two} {
		s.sees(p, "five places", func(g group) bool { return g.Target == 5 && g.count("Running") == 5 && len(g.Instances) == 5 })
	}
	s.wantMachines(5, 5)
}

// TestWithoutTemporalNothingChanges requires that the provider refuses requests while Temporal does not run, and
// that they never take effect.
func TestWithoutTemporalNothingChanges(t *testing.T) {
	s := start(t)
	s.worker()
	s.begin()
	p := s.serve("--cluster", "shop")
	s.increase(p, 1)
	before := s.sees(p, "one machine", func(g group) bool { return g.count("Running") == 1 && g.named() })
	increases, cancellations := s.signals(api.SignalIncreaseSize), s.signals(api.SignalCancelRequest)
	s.wantOneSignal(api.SignalIncreaseSize)
	s.must(s.KillTemporal())
	if _, err := p.Refresh(t.Context(), &pb.RefreshRequest{}); status.Code(err) != codes.Unavailable {
		t.Errorf("refresh without Temporal: %v", err)
	}
	if _, err := p.NodeGroupIncreaseSize(t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: 2}); err == nil {
		t.Error("accepted without Temporal")
	}
	s.same("without Temporal", p, before)
	s.must(s.StartTemporal(t.Context()))
	s.sees(p, "one machine again", func(g group) bool { return g.Target == 1 && g.count("Running") == 1 })
	stack.Until(s.t, "the cancellation is in history", func() bool { return s.signals(api.SignalCancelRequest) == cancellations+1 })
	if n := s.signals(api.SignalIncreaseSize); n != increases {
		t.Errorf("%d increases are in history, want %d", n, increases)
	}
	s.same("after the cancellation", p, before)
}
