package snapshot

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/workflows/api"
)

// far is a server on another continent.
type far struct {
	*world
	way time.Duration
}

func (f far) groups(ctx context.Context, cluster string, known []string) ([]string, error) {
	time.Sleep(f.way)
	return f.world.groups(ctx, cluster, known)
}

func (f far) describe(ctx context.Context, id string) (description, error) {
	time.Sleep(f.way)
	return f.world.describe(ctx, id)
}

func (f far) query(ctx context.Context, id string) (api.GroupStatus, error) {
	select {
	case <-time.After(2 * f.way): // there, to the worker, and back
		return f.world.query(ctx, id)
	case <-ctx.Done():
		return api.GroupStatus{}, readFault(id, ctx.Err())
	}
}

// Groups answer, and new ones are found, also when Temporal is in another region.
func TestTemporalInAnotherRegion(t *testing.T) {
	for _, way := range []time.Duration{time.Millisecond, 90 * time.Millisecond, 250 * time.Millisecond} {
		t.Run(way.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				e := w.add(worker, 0, 5, 2)
				cfg := w.config()
				cfg.QueryBudget = 0 // the default
				s, err := open(t.Context(), cfg, far{w, way})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				for range 3 {
					w.lock(e.advance)
					mustRefresh(t, s)
				}
				w.lock(func() { w.add("batch", 0, 5, 1) })
				mustRefresh(t, s)
				want(t, s, "cloudscale://m0000 running", "cloudscale://m0001 running")
				if _, ok := s.Group("demo/batch"); !ok {
					t.Error("a new group is not found")
				}
				if n := s.Numbers(); n.QueriesUnanswered != 0 || n.Undiscovered != 0 || n.Replays != 0 {
					t.Errorf("%d queries were not answered, %d discoveries late, %d groups rebuilt", n.QueriesUnanswered, n.Undiscovered, n.Replays)
				}
			})
		})
	}
}
