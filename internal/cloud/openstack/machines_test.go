package openstack_test

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

const createServer, createAddress = "POST /compute/v2.1/servers", "POST /network/v2.0/floatingips"

// withoutEndpoint builds a cluster whose only floating IPs are those of machines.
func (w *project) withoutEndpoint() {
	w.t.Helper()
	w.spec.LoadBalancer = nil
	w.build()
}

func TestFloatingIPsAreNeitherDoubledNorLeft(t *testing.T) {
	for _, route := range []string{createAddress, createServer} {
		for _, effect := range []string{faults.CommitThenDrop, faults.DropBeforeCommit} {
			inProject(t, route[len("POST /"):]+" "+effect, sim.Options{}, func(t *testing.T, w *project) {
				w.withoutEndpoint()
				w.inject(faults.Fault{Route: route, Effect: effect})
				_, err := w.p.EnsureMachine(t.Context(), w.request("a1"))
				wantError(t, err, fault.Ambiguous)
				w.reopen()
				m := w.start("a1")
				if f := w.only("floatingips"); f.Text("floating_ip_address") != m.Public || w.only("servers").Text("_user_data") != "a config for "+m.Public {
					t.Errorf("%+v has %v", m, f)
				}
			})
		}
	}
	inProject(t, "the machine is given up without a server", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		w.inject(faults.Fault{Route: createServer, Effect: faults.DropBeforeCommit, Count: 2})
		for _, id := range []string{"a1", "a2"} {
			_, err := w.p.EnsureMachine(t.Context(), w.request(id))
			wantError(t, err, fault.Ambiguous)
		}
		w.delete(cloud.MachineRef{Owner: workers, ID: "a1"})
		w.only("floatingips")
		w.tearDown()
	})
	inProject(t, "the machine is forgotten without a server", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		w.inject(faults.Fault{Route: createServer, Effect: faults.DropBeforeCommit})
		_, err := w.p.EnsureMachine(t.Context(), w.request("a1"))
		wantError(t, err, fault.Ambiguous)
		unconnected := w.create(w.request("a2"))
		w.delete(w.create(w.request("a3")))
		if n := len(w.List("floatingips")); n != 2 {
			t.Errorf("%d floating IPs, while a create may still use that of a1", n)
		}
		time.Sleep(2 * time.Hour)
		w.delete(w.create(w.request("a4")))
		if m := w.settled(unconnected); w.only("floatingips").Text("floating_ip_address") != m.Public {
			t.Errorf("%+v has lost its address", m)
		}
	})
	inProject(t, "a lost server's address fills the quota", sim.Options{Quotas: map[string]int{"floatingip": 1}}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		w.Do(http.MethodDelete, "/compute/v2.1/servers/"+w.start("a1").Ref.Cloud, nil)
		w.Finish()
		if m := w.start("a2"); w.only("floatingips").Text("floating_ip_address") != m.Public {
			t.Errorf("%+v does not have the only floating IP", m)
		}
	})
	for quota, want := range map[int]fault.Kind{1: fault.Conflict, 2: ""} {
		inProject(t, "a lost server's address stays, quota "+strconv.Itoa(quota), sim.Options{Quotas: map[string]int{"floatingip": quota}},
			func(t *testing.T, w *project) {
				w.withoutEndpoint()
				w.Do(http.MethodDelete, "/compute/v2.1/servers/"+w.start("a1").Ref.Cloud, nil)
				w.Finish()
				w.inject(faults.Fault{Route: "DELETE /network/v2.0/floatingips/*", Effect: faults.Status, Status: http.StatusConflict})
				if _, err := w.p.EnsureMachine(t.Context(), w.request("a2")); fault.KindOf(err) != want {
					t.Errorf("got %v, want the kind %q", err, want)
				}
			})
	}
	const lost = 15
	inProject(t, "many creates meet many lost servers", sim.Options{Quotas: map[string]int{"floatingip": lost}}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		for i := range lost {
			w.start("a" + strconv.Itoa(i))
		}
		for _, s := range w.List("servers") {
			w.Do(http.MethodDelete, "/compute/v2.1/servers/"+s.ID(), nil)
		}
		w.Finish()
		var all sync.WaitGroup
		for i := range lost {
			all.Go(func() {
				if _, err := w.p.EnsureMachine(t.Context(), w.request("b"+strconv.Itoa(i))); err != nil {
					t.Error(err)
				}
			})
		}
		if all.Wait(); w.requests(http.MethodDelete, "") != lost {
			t.Errorf("%d requests delete %d floating IPs", w.requests(http.MethodDelete, ""), lost)
		}
	})
	inProject(t, "the server is refused", sim.Options{Quotas: map[string]int{"instances": 0}}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		_, err := w.p.EnsureMachine(t.Context(), w.request("a1"))
		if wantError(t, err, fault.Quota); len(w.List("floatingips")) > 0 {
			t.Error("its floating IP is left")
		}
	})
	inProject(t, "the floating IP is refused", sim.Options{Quotas: map[string]int{"floatingip": 0}}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		_, err := w.p.EnsureMachine(t.Context(), w.request("a1"))
		if wantError(t, err, fault.Quota, "floatingip"); len(w.List("servers")) > 0 {
			t.Error("there is a server that nobody can reach")
		}
	})
	inProject(t, "three processes at once", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		var all sync.WaitGroup
		for range 3 {
			w.reopen()
			p := w.p
			all.Go(func() {
				if _, err := p.EnsureMachine(t.Context(), w.request("a1")); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if n := len(w.List("servers")); n != 3 {
			t.Fatalf("the creates have not overlapped: %d servers", n)
		}
		m := w.start("a1")
		if w.only("floatingips").Text("fixed_ip_address") != m.Private || w.only("servers").Text("_user_data") != "a config for "+m.Public {
			t.Errorf("%+v has %v", m, w.List("floatingips"))
		}
	})
	inProject(t, "a locked server keeps it", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		m := w.start("a1")
		w.inject(faults.Fault{Route: "DELETE /compute/v2.1/servers/*", Effect: faults.BadDelete})
		_, err := w.p.DeleteMachine(t.Context(), m.Ref)
		wantError(t, err, fault.Conflict)
		w.only("floatingips")
	})
}

func TestAMachineRunsWhenItsAddressLeadsToIt(t *testing.T) {
	inProject(t, "lists change nothing", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.create(w.request("a1"))
		w.Finish()
		listed, err := w.p.ListMachines(t.Context(), workers)
		if err != nil || listed[0].State != cloud.MachineCreating || !strings.Contains(listed[0].Note, "not associated") ||
			w.only("floatingips").Text("port_id") != "" {
			t.Errorf("ListMachines = %+v, %v", listed, err)
		}
		w.settled(ref)
		w.Do(http.MethodDelete, "/network/v2.0/floatingips/"+w.only("floatingips").ID(), nil)
		if m := w.settled(ref); m.State != cloud.MachineUnknown || !strings.Contains(m.Note, "ichor replace shop shop-a1") {
			t.Errorf("without its floating IP the machine is %+v", m)
		}
	})
}

func TestLateRefusals(t *testing.T) {
	for _, tc := range []struct {
		name   string
		quotas map[string]int
		change func(*cloud.MachineSpec)
		want   fault.Kind
	}{
		{"no host", nil, func(s *cloud.MachineSpec) { s.Flavor = "huge" }, fault.Capacity},
		{"volume quota", map[string]int{"gigabytes": 10}, func(s *cloud.MachineSpec) { s.Flavor = "diskless" }, fault.Quota},
	} {
		inProject(t, tc.name, sim.Options{Quotas: tc.quotas}, func(t *testing.T, w *project) {
			w.build()
			req := w.request("a1")
			tc.change(&req.Spec)
			if m := w.settled(w.create(req)); m.State != cloud.MachineFailed || m.Refusal.Kind != tc.want || m.Zone != "nova" {
				t.Errorf("the machine is %+v", m)
			}
			w.tearDown()
		})
	}
	inProject(t, "a server that has run is none", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.start("a1").Ref
		w.Set("servers", ref.Cloud, sim.Record{"status": "ERROR", "fault": sim.Record{"message": sim.NoHost}}) // as after an evacuation
		if m := w.settled(ref); m.State != cloud.MachineFailed || m.Refusal.Kind != "" || !strings.Contains(m.Note, "ERROR: No valid host") {
			t.Errorf("the machine is %+v", m)
		}
		w.Set("servers", ref.Cloud, sim.Record{"status": "SHELVED_OFFLOADED"})
		if m, err := w.p.GetMachine(t.Context(), ref); err != nil || m.State != cloud.MachineStopped || m.Note != "the cloud reports SHELVED_OFFLOADED" {
			t.Errorf("the machine is %+v, %v", m, err)
		}
	})
	for group, want := range map[string]fault.Kind{cluster.ControlPlaneGroup: fault.Capacity, "workers": ""} {
		inProject(t, "two of "+group+" on one host", sim.Options{Hosts: 1}, func(t *testing.T, w *project) {
			w.withoutEndpoint()
			owner := cloud.Owner{Cluster: shop.Cluster, Group: group}
			step, err := w.p.PlacementStep(owner, "nova", 0)
			w.must(err)
			placement, err := w.p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: owner, Step: step, Create: true})
			w.must(err)
			var last cloud.Machine
			for _, id := range []string{"a1", "a2"} {
				req := w.request(id)
				req.Spec.Owner, req.Spec.Role, req.Spec.PlacementGroup = owner, cluster.RoleControlPlane, placement.Resource.ID
				last = w.settled(w.create(req))
			}
			if last.Refusal.Kind != want || strings.Contains(last.Refusal.Message, "antiAffinity: false") != (want != "") {
				t.Errorf("the second is %+v", last)
			}
		})
	}
	inProject(t, "the failed one of two is deleted", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		req := w.request("a1")
		req.Spec.Flavor = "huge"
		failed := w.settled(w.create(req))
		time.Sleep(time.Minute)
		w.inject(faults.Fault{Route: "GET /compute/v2.1/servers/detail", Effect: faults.Status, Status: http.StatusOK, Body: `{"servers": []}`})
		younger := w.create(w.request("a1"))
		if kept := w.start("a1"); kept.Ref != younger || kept.Ref == failed.Ref || w.only("servers").ID() != younger.Cloud {
			t.Errorf("%+v is kept", kept)
		}
		w.only("floatingips")
	})
}

// A page with a marker has nothing of a cell that does not answer, and looks like the last one.
func TestACellThatFailsBetweenPages(t *testing.T) {
	inProject(t, "seven servers", sim.Options{PageSize: 5}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		for i := range 7 {
			w.create(w.request("a" + strconv.Itoa(i)))
		}
		w.Finish()
		if all, err := w.p.ListMachines(t.Context(), shop); err != nil || len(all) != 7 {
			t.Fatalf("%d machines, %v", len(all), err)
		}
		w.inject(faults.Fault{Route: "GET /compute/v2.1/servers/detail", Nth: 2, Effect: faults.Status, Status: http.StatusOK, Body: `{"servers": []}`})
		w.inject(faults.Fault{Route: "GET /compute/v2.1/servers/detail", Nth: 3, Effect: faults.ErrorState, State: sim.CellDown})
		_, err := w.p.ListMachines(t.Context(), shop)
		wantError(t, err, fault.Unavailable, "a database of its compute service")
	})
}

func TestOneListServesABatch(t *testing.T) {
	const n = 20
	inProject(t, "creates and deletions", sim.Options{PageSize: 1000}, func(t *testing.T, w *project) {
		w.build()
		w.start("first")
		each := func(f func(id string) error) {
			w.faults.ClearRequests()
			var all sync.WaitGroup
			for i := range n {
				all.Go(func() {
					if err := f("a" + strconv.Itoa(i)); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
		}
		each(func(id string) error {
			_, err := w.p.EnsureMachine(t.Context(), w.request(id))
			return err
		})
		// A server and a floating IP for each, and lists for all.
		if got := len(w.faults.Requests(0)); got > 2*n+2 {
			t.Errorf("%d requests for %d creates", got, n)
		}
		batch := cloud.InBatch(t.Context())
		each(func(id string) error {
			_, err := w.p.DeleteMachine(batch, cloud.MachineRef{Owner: workers, ID: id})
			return err
		})
		if got := len(w.faults.Requests(0)); got > 2*n+4 {
			t.Errorf("%d requests for %d deletions", got, n)
		}
	})
}

func TestRestart(t *testing.T) {
	inProject(t, "hard", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.start("a1").Ref
		w.must(w.p.RestartMachine(t.Context(), ref))
		if got := w.only("servers").Text("status"); got != "HARD_REBOOT" {
			t.Errorf("the server is %s", got)
		}
		ref.ID = "another"
		wantError(t, w.p.RestartMachine(t.Context(), ref), fault.Conflict)
	})
}
