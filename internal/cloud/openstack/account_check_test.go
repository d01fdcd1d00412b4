package openstack_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

func TestCheckAccount(t *testing.T) {
	quota := func(name string, limit int) sim.Options { return sim.Options{Quotas: map[string]int{name: limit}} }
	type change = func(w *project, m *cloud.MachineNeeds)
	for _, tc := range []struct {
		options sim.Options
		change  change
		// want is the field and a part of the only problem.
		want  string
		later bool
	}{
		{},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.existing() }},
		{options: quota("instances", 2), want: ": the project's quota instances is 2, of which 0 are in use, and the cluster needs 3, or 5 at the max"},
		{options: quota("instances", 4), want: "raise instances to 5", later: true},
		{options: quota("cores", 5), want: "raise cores to 10"},
		{options: quota("floatingip", 3), want: "raise floatingip to 6"},
		{options: quota("router", 0), want: "raise router to 1"},
		{options: quota("load_balancer", 0), want: "raise load_balancer to 1"},
		{options: quota("gigabytes", 1)},
		{options: quota("gigabytes", 1), change: func(_ *project, m *cloud.MachineNeeds) { m.DiskGiB = 50 }, want: "raise gigabytes to 250"},
		{options: sim.Options{NoCinder: true}},
		{options: sim.Options{NoCinder: true}, change: func(_ *project, m *cloud.MachineNeeds) { m.Flavor = "diskless" }, want: "spec.controlPlane.diskGiB: "},
		{options: sim.Options{NoOctavia: true}, want: "spec.endpoint: the region has no service for load balancers; set spec.endpoint.address"},
		{options: sim.Options{NoOctavia: true}, change: func(w *project, _ *cloud.MachineNeeds) { w.spec.LoadBalancer = nil }},
		{options: sim.Options{NoBalancerRole: true}, want: "the role load-balancer_member"},
		{options: sim.Options{BalancerProviders: []string{"ovn"}}, want: "write ovn"},
		{
			options: sim.Options{BalancerProviders: []string{"ovn"}, Networks: []sim.Network{shared}},
			change:  func(w *project, _ *cloud.MachineNeeds) { w.spec.DirectAddresses = true }, want: "only through a router",
		},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.spec.LoadBalancer.Provider = "ovn" }, want: "write amphora"},
		{options: sim.Options{Zones: []string{"a", "b"}}, want: `spec.cloud.zone: the region has no zone "nova"; write one of a, b`},
		{options: sim.Options{Networks: []sim.Network{shared}}, want: "spec.network.publicAddresses: the project has no external network; write direct"},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.spec.PublicNetwork = "pubic" }, want: "no external network pubic; write public"},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.spec.VolumeType = "fast" }, want: "spec.cloud.volumeType: the project has no volume type fast"},
		{change: func(_ *project, m *cloud.MachineNeeds) { m.Image = sim.StockImage }},
		{change: func(_ *project, m *cloud.MachineNeeds) { m.Image = "22222222-2222-4222-8222-222222222222" }, want: "spec.controlPlane.image: "},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.existing(); w.spec.Existing.CIDR = "10.8.0.0/24" }, want: "write 10.9.0.0/24"},
		{change: func(w *project, _ *cloud.MachineNeeds) { w.existing(); w.spec.Existing.Subnet = "none" }, want: "(10.9.0.0/24)"},
		{
			change: func(w *project, _ *cloud.MachineNeeds) {
				w.existing()
				w.Do(http.MethodPut, "/network/v2.0/routers/"+w.only("routers").ID()+"/remove_router_interface",
					sim.Record{"subnet_id": w.spec.Existing.Subnet})
			},
			want: "openstack router add subnet",
		},
		{
			change: func(w *project, _ *cloud.MachineNeeds) {
				w.existing()
				w.post("/network/v2.0/subnets", "subnet", sim.Record{"network_id": w.spec.Existing.Network, "cidr": "10.8.0.0/24", "ip_version": 4})
			},
			want: "several IPv4 subnets",
		},
		{
			options: sim.Options{Networks: []sim.Network{external, shared}}, want: "two default routes",
			change: func(w *project, _ *cloud.MachineNeeds) { w.existing(); w.spec.DirectAddresses = true },
		},
	} {
		inProject(t, tc.want, tc.options, func(t *testing.T, w *project) {
			m := *threePlanes()
			m.Max = 5
			if tc.change != nil {
				tc.change(w, &m)
			}
			found, err := w.p.CheckAccount(t.Context(), cloud.Needs{Infrastructure: w.spec, Machines: []cloud.MachineNeeds{m}})
			w.must(err)
			if tc.want == "" && len(found) > 0 ||
				tc.want != "" && (len(found) != 1 || !strings.Contains(found[0].Field+": "+found[0].Text(), tc.want) || found[0].Later != tc.later) {
				t.Errorf("got %+v", found)
			}
			if writes := len(w.faults.Requests(0)) - w.requests(http.MethodGet, ""); writes != 1 {
				t.Errorf("%d requests that are no reads, want only the login", writes)
			}
		})
	}
}
