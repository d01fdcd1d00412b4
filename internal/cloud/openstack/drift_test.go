package openstack_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// deviations returns all of the cluster's resources and members, and checks that the comparison changes nothing.
func (w *project) deviations(members []cloud.Member) (out []string) {
	w.t.Helper()
	w.faults.ClearRequests()
	found, err := w.p.CompareMembers(w.t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: members})
	w.must(err)
	for i, s := range w.steps {
		more, err := w.p.CompareResource(w.t.Context(), cloud.EnsureResourceRequest{Owner: shop, Step: s, Have: w.have}, w.have[i])
		w.must(err)
		found = append(found, more...)
	}
	for _, d := range found {
		out = append(out, d.Text)
	}
	if w.requests(http.MethodGet, "") != len(w.faults.Requests(0)) {
		w.t.Error("a comparison has written")
	}
	return out
}

func (w *project) sync(members []cloud.Member) {
	w.t.Helper()
	w.until("sync", func() (bool, error) {
		_, err := w.p.SyncMembers(w.t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: members})
		return true, err
	})
	w.Finish()
}

func TestDriftIsFoundAndCorrected(t *testing.T) {
	set := func(table, kind string, fields sim.Record) func(*project) {
		return func(w *project) { w.Set(table, cloud.IDOf(w.have, kind), fields) }
	}
	for want, change := range map[string]func(*project){
		"admits every address": set("listeners", "listener", sim.Record{"allowed_cidrs": nil}),
		"does not admit " + adminRange + " to the Kubernetes API": set("listeners", "listener", sim.Record{"allowed_cidrs": []string{"10.200.0.0/24"}}),
		"does not have the name servers 192.0.2.53":               set("subnets", cloud.KindSubnet, sim.Record{"dns_nameservers": []string{}}),
		"is not reached at the endpoint's floating IP": func(w *project) {
			w.Do(http.MethodPut, "/network/v2.0/floatingips/"+cloud.IDOf(w.have, "floating-ip"), sim.Record{"floatingip": sim.Record{"port_id": nil}})
		},
		"does not admit " + adminRange + " to the Talos API": func(w *project) {
			for _, r := range w.List("security-group-rules") {
				if r.Text("remote_ip_prefix") == adminRange && r.Int("port_range_min") == 50000 {
					w.Do(http.MethodDelete, "/network/v2.0/security-group-rules/"+r.ID(), nil)
				}
			}
		},
		"does not forward to the control plane shop-a1": func(w *project) { w.Set("members", w.only("members").ID(), sim.Record{"admin_state_up": false}) },
		"is disabled": func(w *project) {
			for table, kind := range map[string]string{"loadbalancers": "load-balancer", "listeners": "listener", "pools": "pool"} {
				set(table, kind, sim.Record{"admin_state_up": false})(w)
			}
		},
		"the address of a former node": func(w *project) {
			w.Do(http.MethodDelete, "/compute/v2.1/servers/"+w.start("a2").Ref.Cloud, nil)
			w.Finish()
		},
	} {
		inProject(t, want, sim.Options{}, func(t *testing.T, w *project) {
			w.spec.NameServers = []string{"192.0.2.53"}
			w.build()
			m := w.start("a1")
			members := []cloud.Member{{Name: m.Name, Address: m.Private}}
			w.sync(members)
			if got := w.deviations(members); len(got) > 0 {
				t.Fatalf("a new cluster has %q", got)
			}
			change(w)
			if got := w.deviations(members); !slices.ContainsFunc(got, func(text string) bool { return strings.Contains(text, want) }) {
				t.Errorf("got %q", got)
			}
			w.build()
			w.sync(members)
			if got := w.deviations(members); len(got) > 0 {
				t.Errorf("afterwards: %q", got)
			}
			w.wantAdmitted(adminRange, w.spec.CIDR, m.Public+"/32")
		})
	}
}

func TestOpenRangeIsFound(t *testing.T) {
	inProject(t, "added by hand", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		w.Set("listeners", cloud.IDOf(w.have, "listener"), sim.Record{"allowed_cidrs": []string{adminRange, w.spec.CIDR, "0.0.0.0/0"}})
		if got := w.deviations(nil); !slices.Equal(got, []string{"opens the Kubernetes API to 0.0.0.0/0"}) {
			t.Errorf("got %q", got)
		}
	})
}

// correct does what one apply does: it compares, and then ensures only the steps that differ, and the members if they do.
func (w *project) correct(members []cloud.Member) {
	w.t.Helper()
	ctx := w.t.Context()
	have, err := w.p.ListResources(ctx, shop)
	w.must(err)
	stale, err := w.p.CompareMembers(ctx, cloud.SyncMembersRequest{Owner: shop, Have: have, Members: members})
	w.must(err)
	due := slices.DeleteFunc(slices.Clone(w.steps), func(s cloud.Step) bool {
		i := slices.IndexFunc(have, func(r cloud.Resource) bool { return r.Key == s.Key })
		if i < 0 {
			return false
		}
		found, err := w.p.CompareResource(ctx, cloud.EnsureResourceRequest{Owner: shop, Step: s, Have: have}, have[i])
		w.must(err)
		return len(found) == 0
	})
	for _, s := range due {
		result, err := w.p.EnsureResource(ctx, cloud.EnsureResourceRequest{Owner: shop, Step: s, Have: have, Create: true})
		w.must(err)
		w.Finish()
		have = append(have, *result.Resource)
	}
	if w.have = have; len(stale) > 0 {
		w.sync(members)
	}
}

func TestOneCorrectionRestoresTheEndpoint(t *testing.T) {
	for kind, table := range map[string]string{"load-balancer": "loadbalancers", "listener": "listeners", "pool": "pools"} {
		inProject(t, kind, sim.Options{}, func(t *testing.T, w *project) {
			w.build()
			m := w.start("a1")
			members := []cloud.Member{{Name: m.Name, Address: m.Private}}
			w.sync(members)
			w.Do(http.MethodDelete, "/load-balancer/v2.0/lbaas/"+table+"/"+cloud.IDOf(w.have, kind)+"?cascade=true", nil)
			w.Finish()
			w.correct(members)
			w.wantAdmitted(adminRange, w.spec.CIDR, m.Public+"/32")
			if l := w.only("listeners"); l.Text("default_pool_id") != w.only("pools").ID() || w.only("members").Text("address") != m.Private {
				t.Errorf("the listener does not forward to the control plane: %v", l)
			}
			port := w.only("loadbalancers").Text("vip_port_id")
			if !slices.ContainsFunc(w.List("floatingips"), func(f sim.Record) bool { return f.Text("port_id") == port }) {
				t.Error("the endpoint's address does not lead to the load balancer")
			}
		})
	}
}

func TestALoadBalancerWithoutTags(t *testing.T) {
	inProject(t, "is gone only if it was being deleted", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		b := w.have[slices.IndexFunc(w.have, func(r cloud.Resource) bool { return r.Kind == "load-balancer" })]
		w.Set("loadbalancers", b.ID, sim.Record{"tags": []string{}})
		_, err := w.p.DeleteResource(t.Context(), b)
		wantError(t, err, fault.Unsafe, b.ID)
		w.Set("loadbalancers", b.ID, sim.Record{"provisioning_status": "PENDING_DELETE"})
		if gone, err := w.p.DeleteResource(t.Context(), b); !gone || err != nil {
			t.Errorf("at the end of its deletion: %t, %v", gone, err)
		}
	})
}

func TestALoadBalancerThatFailsLater(t *testing.T) {
	inProject(t, "is named", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		id := cloud.IDOf(w.have, "load-balancer")
		w.Set("loadbalancers", id, sim.Record{"provisioning_status": "ERROR"})
		if got := w.deviations(nil); !slices.Equal(got, []string{"is in the state ERROR"}) {
			t.Errorf("got %q", got)
		}
		next := []cloud.Member{{Name: "new", Address: "10.200.0.12"}}
		_, err := w.p.SyncMembers(t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: next})
		wantError(t, err, fault.Conflict, "state ERROR", id)
	})
}

func TestOtherAdministrators(t *testing.T) {
	inProject(t, "what people have added stays", sim.Options{}, func(t *testing.T, w *project) {
		const byHand, next = "192.0.2.1/32", "192.0.2.128/25"
		w.build()
		m := w.start("a1")
		l := w.only("listeners")
		w.Set("listeners", l.ID(), sim.Record{"allowed_cidrs": append(l.Texts("allowed_cidrs"), byHand)})
		w.post("/network/v2.0/security-group-rules", "security_group_rule",
			sim.Record{"security_group_id": cloud.IDOf(w.have, "security-group"), "direction": "ingress", "remote_ip_prefix": byHand})
		w.spec.FormerCIDRs, w.spec.AllowedCIDRs = w.spec.AllowedCIDRs, []string{next}
		w.build()
		w.wantAdmitted(next, byHand, w.spec.CIDR, m.Public+"/32")
		var from []string
		for _, r := range w.List("security-group-rules") {
			from = append(from, r.Text("remote_ip_prefix"))
		}
		if got := slices.Compact(slices.Sorted(slices.Values(from))); !slices.Equal(got, []string{"", w.spec.CIDR, byHand, next}) {
			t.Errorf("the security group admits %q", got)
		}
	})
}

func TestNewMembersComeFirst(t *testing.T) {
	inProject(t, "one for another", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		w.sync([]cloud.Member{{Name: "old", Address: "10.200.0.11"}})
		w.inject(faults.Fault{Route: "PUT /load-balancer/v2.0/lbaas/pools/*/members", Nth: 2, Effect: faults.DropBeforeCommit})
		next := []cloud.Member{{Name: "new", Address: "10.200.0.12"}}
		_, err := w.p.SyncMembers(t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: next})
		if err == nil || len(w.List("members")) != 2 {
			t.Errorf("after the first request: %v, %v", w.List("members"), err)
		}
		if w.sync(next); w.only("members").Text("name") != "new" {
			t.Errorf("at the end: %v", w.List("members"))
		}
	})
}

func TestPortsOpenAndClose(t *testing.T) {
	inProject(t, "ports", sim.Options{}, func(t *testing.T, w *project) {
		for _, last := range []int{8010, 8020, 0} {
			var got, want []int
			if w.spec.Ports = nil; last > 0 {
				w.spec.Ports, want = []cluster.Port{{Port: 8000, EndPort: last, Protocol: "udp", From: []string{"198.51.100.0/25"}}}, []int{8000, last}
			}
			w.build()
			for _, r := range w.List("security-group-rules") {
				if r.Text("protocol") == "udp" && r.Text("remote_ip_prefix") == "198.51.100.0/25" {
					got = append(got, r.Int("port_range_min"), r.Int("port_range_max"))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("the ports %v are open, want %v", got, want)
			}
		}
	})
}
