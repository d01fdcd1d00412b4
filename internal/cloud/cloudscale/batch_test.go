package cloudscale_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

var batchOwner = cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "batch"}, Group: "workers"}

// serverRequests counts the requests for servers with a method.
func (c *testCloud) serverRequests(method string) int {
	return c.Count(func(r faults.Request) bool { return r.Method == method && strings.HasPrefix(r.Path, "/v1/servers") })
}

func (c *testCloud) ensure(ctx context.Context, p cloud.Provider, id string, create bool) (cloud.MachineResult, error) {
	return p.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: c.Machine(batchOwner, id), UserData: c.UserData(), Create: create})
}

// The first two lists are two requests each, one for each form of the tags' keys.
func TestMachinesOfABatchShareTheirLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newCloud(t).(*testCloud)
		p, refs := c.open(t), make([]cloud.MachineRef, 40)
		var all sync.WaitGroup
		for i := range refs {
			all.Go(func() {
				made, err := c.ensure(t.Context(), p, fmt.Sprint("m", i), true)
				if err != nil {
					t.Error(err)
					return
				}
				refs[i] = made.Machine.Ref
			})
		}
		all.Wait()
		if reads, creates := c.serverRequests(http.MethodGet), c.serverRequests(http.MethodPost); reads != 2 || creates != len(refs) {
			t.Fatalf("%d reads and %d creates for %d machines", reads, creates, len(refs))
		}

		for round, wantGone := range []int32{0, int32(len(refs))} {
			time.Sleep(time.Minute)
			var gone atomic.Int32
			batch := cloud.InBatch(t.Context())
			for i, ref := range refs {
				all.Go(func() {
					time.Sleep(time.Duration(i) * time.Second) // as at a rate limit
					if is, err := p.DeleteMachine(batch, ref); err != nil {
						t.Error(err)
					} else if is {
						gone.Add(1)
					}
				})
			}
			all.Wait()
			reads, deletes := c.serverRequests(http.MethodGet), c.serverRequests(http.MethodDelete)
			if gone.Load() != wantGone || reads != 4+round || deletes != len(refs) {
				t.Errorf("round %d: %d are gone after %d reads and %d deletes", round, gone.Load(), reads, deletes)
			}
		}
	})
}

func TestFailedListOfABatchProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newCloud(t).(*testCloud)
		p, batch := c.open(t), cloud.InBatch(t.Context())
		if _, err := c.Injector.Add(faults.Fault{Route: "GET /v1/servers", Effect: faults.Status, Status: http.StatusForbidden, Count: -1}); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"m1", "m2"} {
			if gone, err := p.DeleteMachine(batch, cloud.MachineRef{Owner: batchOwner, ID: id}); gone || err == nil {
				t.Errorf("%s: gone %t, %v", id, gone, err)
			}
		}
	})
}

func TestDuplicateThatRunsIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newCloud(t).(*testCloud)
		if _, err := c.Injector.Add(faults.Fault{Route: "POST /v1/servers", Effect: faults.ErrorState}); err != nil {
			t.Fatal(err)
		}
		c.Inject(t, cloudtest.Fault{On: cloudtest.ListMachines, Count: -1, Effect: cloudtest.Stale})
		var second cloud.MachineResult
		for range 2 {
			var err error
			if second, err = c.ensure(t.Context(), c.open(t), "m1", true); err != nil || !second.Created {
				t.Fatalf("%+v, %v", second, err)
			}
		}
		c.Heal()
		time.Sleep(time.Minute)
		kept, err := c.ensure(t.Context(), c.open(t), "m1", false)
		if err != nil || kept.Removed != 1 || kept.Machine.Ref != second.Machine.Ref {
			t.Errorf("%+v, %v; want %s", kept, err, second.Machine.Ref.Cloud)
		}
	})
}
