package openstack_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

type record = openstack.Record

// Each option changes the status of a request. A body gets the id of the record that was created before.
func TestOptions(t *testing.T) {
	type request struct {
		route string
		body  func(id string) record
	}
	fixed := func(route string, body record) request { return request{route, func(string) record { return body }} }
	network := fixed("POST /network/v2.0/networks", record{"network": record{}})
	image := fixed("POST /image/v2/images", record{"id": "i1", "disk_format": "qcow2"})
	balancer := []request{
		network,
		{"POST /network/v2.0/subnets", func(id string) record { return record{"subnet": record{"network_id": id, "cidr": "10.0.0.0/24"}} }},
		{"POST /load-balancer/v2/lbaas/loadbalancers", func(id string) record { return record{"loadbalancer": record{"vip_subnet_id": id}} }},
	}
	ovn := openstack.Options{BalancerProviders: []string{"ovn"}}
	for name, tc := range map[string]struct {
		options  openstack.Options
		requests []request
		want     int
	}{
		"quota":      {openstack.Options{Quotas: map[string]int{"network": 1}}, []request{network, network}, http.StatusConflict},
		"only raw":   {openstack.Options{RawOnly: true}, []request{image}, http.StatusBadRequest},
		"no Octavia": {openstack.Options{NoOctavia: true}, balancer, http.StatusNotFound},
		"no role":    {openstack.Options{NoBalancerRole: true}, balancer, http.StatusForbidden},
		"no Cinder":  {openstack.Options{NoCinder: true}, []request{fixed("GET /volume/v3/"+openstack.ProjectID+"/limits", nil)}, http.StatusNotFound},
		"only uploads": {openstack.Options{NoWebDownload: true}, []request{
			image, fixed("POST /image/v2/images/i1/import", record{"method": record{"name": "web-download", "uri": "http://files.example/a"}}),
		}, http.StatusBadRequest},
		"OVN's algorithm": {ovn, append(balancer, request{"POST /load-balancer/v2/lbaas/pools", func(id string) record {
			return record{"pool": record{"loadbalancer_id": id, "lb_algorithm": "ROUND_ROBIN"}}
		}}), http.StatusNotImplemented},
		"OVN's ranges": {ovn, append(balancer, request{"POST /load-balancer/v2/lbaas/listeners", func(id string) record {
			return record{"listener": record{"loadbalancer_id": id, "allowed_cidrs": []string{"192.0.2.0/24"}}}
		}}), http.StatusNotImplemented},
	} {
		t.Run(name, func(t *testing.T) {
			last := func(o openstack.Options) (status int) {
				c, id := openstack.New(o), ""
				for _, r := range tc.requests {
					method, path, _ := strings.Cut(r.route, " ")
					var answer record
					status, answer = c.Do(method, path, r.body(id))
					for key := range answer {
						id = answer.Sub(key).ID()
					}
					c.Finish()
				}
				return status
			}
			if without, with := last(openstack.Options{}), last(tc.options); without >= http.StatusBadRequest || with != tc.want {
				t.Errorf("got status %d without the option and %d with it, want a success and %d", without, with, tc.want)
			}
		})
	}
}

func TestRegionsHaveTheirOwnRecords(t *testing.T) {
	c := openstack.New(openstack.Options{Regions: []string{"one", "two"}})
	status, answer := c.Region("two").Do(http.MethodPost, "/image/v2/images", record{"name": "talos"})
	if status != http.StatusCreated {
		t.Fatalf("got %d %v", status, answer)
	}
	for path, want := range map[string]int{"/image/v2/images/": http.StatusNotFound, "/regions/two/image/v2/images/": http.StatusOK} {
		if status, _ := c.Do(http.MethodGet, path+answer.ID(), nil); status != want {
			t.Errorf("%s: got status %d, want %d", path, status, want)
		}
	}
}
