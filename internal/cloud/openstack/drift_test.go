package openstack_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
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
		"does not lead to the load balancer": func(w *project) {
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
		if _, err := w.p.SyncMembers(t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: next}); err == nil || len(w.List("members")) != 2 {
			t.Errorf("after the first request: %v, %v", w.List("members"), err)
		}
		if w.sync(next); w.only("members").Text("name") != "new" {
			t.Errorf("at the end: %v", w.List("members"))
		}
	})
}
