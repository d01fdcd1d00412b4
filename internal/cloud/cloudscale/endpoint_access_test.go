package cloudscale_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// restrictedEndpoint creates the infrastructure of a cluster whose endpoint allows one range.
func restrictedEndpoint(t *testing.T, owner cloud.Owner) (*testCloud, *cloudscale.Provider, []cloud.Resource) {
	t.Helper()
	c, ok := newCloud(t).(*testCloud)
	if !ok {
		t.Fatal("another cloud")
	}
	p, ok := c.Open(t).(*cloudscale.Provider)
	if !ok {
		t.Fatal("another provider")
	}
	spec := c.Infrastructure(owner)
	spec.AllowedCIDRs = []string{"192.0.2.0/24"}
	steps, err := p.PlanInfrastructure(spec)
	if err != nil {
		t.Fatal(err)
	}
	var have []cloud.Resource
	for _, s := range steps {
		var r cloud.Resource
		for r.ID == "" || !r.Ready {
			result, err := p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: owner, Step: s, Have: have, Create: true})
			if err != nil {
				t.Fatal(err)
			}
			r = *result.Resource
		}
		have = append(have, r)
	}
	return c, p, have
}

// A change of the ranges has a lookup before and after it.
func TestLookupsOfTheListener(t *testing.T) {
	for name, tc := range map[string]struct {
		prefix        string
		standalone    bool
		reads, ranges int
	}{
		"today's keys":        {prefix: "ichor_", reads: 3, ranges: 2}, // the first lookup proves that none has the older keys
		"older keys":          {prefix: cluster.TagPrefix, reads: 4, ranges: 2},
		"a stand-alone group": {prefix: "ichor_", standalone: true, ranges: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, p, _ := restrictedEndpoint(t, batchOwner)
				listeners, tags := c.Cloudscale().Listeners, map[string]string{}
				for k, v := range listeners.List()[0].Tags {
					tags[strings.Replace(k, "ichor_", tc.prefix, 1)] = v
				}
				time.Sleep(time.Minute) // until the load balancer accepts changes
				if err := listeners.Update(listeners.List()[0].UUID, project.ListenerSpec{MetaPatch: project.MetaPatch{Tags: tags}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				isRead := func(r faults.Request) bool {
					return r.Method == http.MethodGet && strings.Contains(r.Path, "/listeners")
				}
				before := c.Count(isRead)
				req := cloud.EnsureMachineRequest{Spec: c.Machine(batchOwner, "m1"), UserData: c.UserData(), Create: true, Standalone: tc.standalone}
				if _, err := p.EnsureMachine(t.Context(), req); err != nil {
					t.Fatal(err)
				}
				if reads, allowed := c.Count(isRead)-before, listeners.List()[0].Allowed; reads != tc.reads || len(allowed) != tc.ranges {
					t.Errorf("%d reads, and %v are allowed; want %d reads and %d ranges", reads, allowed, tc.reads, tc.ranges)
				}
			})
		})
	}
}

// Nodes connect to the endpoint from public addresses that no range of the spec contains. Each
// address is allowed while its node exists, also when many nodes are created at once.
func TestNodesReachTheEndpoint(t *testing.T) { synctest.Test(t, testNodesReachTheEndpoint) }

func testNodesReachTheEndpoint(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}, Group: "workers"}
	c, p, have := restrictedEndpoint(t, owner)
	allowed := func() []string {
		t.Helper()
		ls := c.Cloudscale().Listeners.List()
		if len(ls) != 1 {
			t.Fatalf("%d listeners", len(ls))
		}
		var out []string
		for _, a := range ls[0].Allowed {
			out = append(out, fmt.Sprint(a))
		}
		slices.Sort(out)
		return out
	}
	want := []string{"192.0.2.0/24"}
	var mu sync.Mutex
	var wg sync.WaitGroup
	var refs []cloud.MachineRef
	for i := range 5 {
		wg.Go(func() {
			result, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{
				Spec: c.Machine(owner, fmt.Sprint("m", i)), UserData: c.UserData(), Create: true,
			})
			if err != nil || result.Machine.Public == "" {
				t.Errorf("EnsureMachine: %+v, %v", result, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			want, refs = append(want, result.Machine.Public+"/32"), append(refs, result.Machine.Ref)
		})
	}
	wg.Wait()
	// A machine whose address could not be added exists: the next call
	// finds it and adds the address.
	if _, err := c.Faults().Add(faults.Fault{
		Route: "PATCH /v1/load-balancers/listeners/*", Effect: faults.Status,
		Status: http.StatusInternalServerError,
	}); err != nil {
		t.Fatal(err)
	}
	late := cloud.EnsureMachineRequest{Spec: c.Machine(owner, "late"), UserData: c.UserData(), Create: true}
	if result, err := p.EnsureMachine(t.Context(), late); !fault.Is(err, fault.Ambiguous) || result.Machine != nil {
		t.Errorf("the address could not be added: %+v, %v of kind %q", result, err, fault.KindOf(err))
	}
	late.Create = false
	result, err := p.EnsureMachine(t.Context(), late)
	if err != nil || result.Machine == nil {
		t.Fatalf("the next call: %+v, %v", result, err)
	}
	want, refs = append(want, result.Machine.Public+"/32"), append(refs, result.Machine.Ref)
	slices.Sort(want)
	if diff := cmp.Diff(want, allowed()); diff != "" {
		t.Errorf("allowed with nodes (-want +got):\n%s", diff)
	}
	// The next sync adds addresses that another process has overwritten.
	if err := c.Cloudscale().Listeners.Update(c.Cloudscale().Listeners.List()[0].UUID, project.ListenerSpec{Allowed: &[]string{"192.0.2.0/24"}}); err != nil {
		t.Fatal(err)
	}
	machine, err := p.GetMachine(t.Context(), refs[0])
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.SyncMembers(t.Context(), cloud.SyncMembersRequest{
		Owner: owner, Have: have, Members: []cloud.Member{{MachineID: machine.Ref.ID, Name: machine.Name, Address: "10.100.0.200"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, allowed()); diff != "" {
		t.Errorf("allowed after a sync (-want +got):\n%s", diff)
	}
	for _, ref := range refs {
		for gone := false; !gone; {
			if gone, err = p.DeleteMachine(t.Context(), ref); err != nil && !fault.Is(err, fault.Conflict) {
				t.Fatal(err)
			}
		}
	}
	if diff := cmp.Diff([]string{"192.0.2.0/24"}, allowed()); diff != "" {
		t.Errorf("allowed without nodes (-want +got):\n%s", diff)
	}
}
