package cloudtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
)

// possible reports whether an effect can occur on the cloud.
func possible(w Cloud, e Effect) bool {
	if e == PartialOutage || e == LateQuotaFull || e == LateOutOfStock {
		p, ok := w.(Possible)
		return ok && slices.Contains(p.Possible(), e)
	}
	i, ok := w.(Impossible)
	return !ok || !slices.Contains(i.Impossible(), e)
}

// prepared returns the number of resources that the provider creates before a machine.
func prepared(w Cloud) int {
	if p, ok := w.(Preparer); ok {
		return p.Prepared()
	}
	return 0
}

// among returns those of some effects that can occur on the cloud.
func among(w Cloud, effects ...Effect) []Effect {
	return slices.DeleteFunc(effects, func(e Effect) bool { return !possible(w, e) })
}

// machineFaults returns all pairs of call and effect that can occur.
func machineFaults(w Cloud) []Fault {
	var out []Fault
	for _, e := range []Effect{
		LostReply, Dropped, Late, Throttled, ThrottledPage, Maintenance, ServerError, Unauthorized, QuotaFull, OutOfStock, WrongZone,
	} {
		out = append(out, Fault{On: CreateMachine, Effect: e})
	}
	for _, e := range []Effect{LostReply, Dropped, Throttled, ThrottledPage, Maintenance, ServerError, Unauthorized, Stale, PartialOutage} {
		out = append(out, Fault{On: ListMachines, Effect: e})
	}
	for _, e := range []Effect{LostReply, Dropped, Throttled, Maintenance, ServerError, Busy} {
		out = append(out, Fault{On: DeleteMachine, Effect: e})
	}
	if prepared(w) > 0 {
		for _, e := range []Effect{LostReply, Dropped, Late, Throttled, ServerError} {
			out = append(out, Fault{On: PrepareMachine, Effect: e})
		}
	}
	return slices.DeleteFunc(out, func(f Fault) bool { return !possible(w, f.Effect) })
}

// testEveryFault applies every fault to the first request of its type, with and without a worker
// that ends after the create.
func testEveryFault(t *testing.T, h Harness) {
	for _, f := range machineFaults(h.New(t)) {
		for _, killed := range []bool{false, true} {
			name := fmt.Sprintf("%s/%s", f.On, f.Effect)
			if killed {
				name += "/killed"
			}
			Simulate(t, name, func(t *testing.T) {
				w := h.New(t)
				w.Inject(t, f)
				kills := 0
				if killed {
					kills = 1
				}
				endsWithOne(t, w, "m1", kills)
				endsWithNone(t, w, "m1")
				if w.Fired() != 1 {
					t.Error("the fault never hit")
				}
			})
		}
	}
}

// testSchedules applies random schedules of faults. The name of a test is its seed.
func testSchedules(t *testing.T, h Harness) {
	all := machineFaults(h.New(t))
	for seed := range h.Seeds {
		Simulate(t, fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			w := h.New(t)
			for range 1 + rng.IntN(6) {
				f := all[rng.IntN(len(all))]
				f.Nth, f.Count = 1+rng.IntN(6), 1+rng.IntN(2)
				t.Logf("fault: %+v", f)
				w.Inject(t, f)
			}
			ids := []string{"m1", "m2", "m3"}
			var wg sync.WaitGroup
			for _, id := range ids {
				kills := rng.IntN(2)
				wg.Go(func() { endsWithOne(t, w, id, kills) })
			}
			wg.Wait()
			wantCount(t, w, "u-m1", "machine", 1)
			for _, id := range ids {
				endsWithNone(t, w, id)
			}
		})
	}
}

// endsWithOne creates a machine under faults and checks that there is one, and that it is the
// reported one. kills is the number of creates whose result is lost.
func endsWithOne(t *testing.T, w Cloud, id string, kills int) {
	t.Helper()
	spec := w.Machine(owner("u-"+id), id)
	m, err := drive(t.Context(), settings(t, w), func(ctx context.Context, create bool) (*cloud.Machine, error) {
		m, err := ensureMachine(w.Open(t), w, spec)(ctx, create)
		if create && kills > 0 {
			kills--
			return nil, errKilled
		}
		return m, err
	})
	if err != nil {
		t.Errorf("machine %s: %v", id, err)
		return
	}
	if m.Zone != spec.Zone || m.Ref.ID != id {
		t.Errorf("machine %s: got %+v", id, m)
	}
	// After Settle no late request can create another one.
	c := settings(t, w)
	time.Sleep(c.Settle)
	wantCount(t, w, "u-"+id, "machine", 1)
	wantPrepared(t, w, "u-"+id, 1)
	if got := w.Zone(m.Ref.Cloud); got != spec.Zone {
		t.Errorf("machine %s: the reported one is in zone %q", id, got)
	}
}

func endsWithNone(t *testing.T, w Cloud, id string) {
	t.Helper()
	remove(t, w.Open(t), cloud.MachineRef{Owner: owner("u-" + id), ID: id})
	wantCount(t, w, "u-"+id, "machine", 0)
	wantPrepared(t, w, "u-"+id, 0)
}

// wantPrepared checks that a cluster has nothing but a number of machines and what was prepared for them.
func wantPrepared(t *testing.T, w Cloud, uid string, machines int) {
	t.Helper()
	if have, want := w.ResourceCounts(uid), machines*(1+prepared(w)); total(have) != want {
		t.Errorf("the cloud has %v of %s, want %d resources", have, uid, want)
	}
}
