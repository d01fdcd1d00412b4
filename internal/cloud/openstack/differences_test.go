package openstack_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

var (
	external = sim.Network{Name: "public", CIDR: "198.51.100.0/24", External: true}
	shared   = sim.Network{Name: "direct", CIDR: "192.0.2.0/24", Shared: true, NameServers: []string{"192.0.2.53"}}
)

func TestPublicAddresses(t *testing.T) {
	inProject(t, "floating IPs", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		m := w.start("a1")
		if got := w.only("servers").Text("_user_data"); m.State != cloud.MachineRunning || got != "a config for "+m.Public {
			t.Errorf("%+v has the user data %q", m, got)
		}
		addresses := w.List("floatingips")
		if len(addresses) != 2 || addresses[0].Text("floating_ip_address") != w.p.EndpointHost(w.have) ||
			addresses[0].Text("port_id") != w.only("loadbalancers").Text("vip_port_id") || addresses[1].Text("fixed_ip_address") != m.Private {
			t.Errorf("the endpoint is %s and the machine %+v, with the floating IPs %v", w.p.EndpointHost(w.have), m, addresses)
		}
		w.wantAdmitted(adminRange, w.spec.CIDR, m.Public+"/32")
		w.delete(m.Ref)
		w.only("floatingips")
		w.wantAdmitted(adminRange, w.spec.CIDR)
		w.tearDown()
	})
	inProject(t, "a shared network", sim.Options{Networks: []sim.Network{shared}}, func(t *testing.T, w *project) {
		w.spec.DirectAddresses = true
		w.build()
		m := w.start("a1")
		if w.only("servers").Text("_user_data") != "a config" || !strings.HasPrefix(m.Public, "192.0.2.") ||
			!strings.HasPrefix(m.Private, "10.200.0.") || !strings.HasPrefix(w.p.EndpointHost(w.have), "192.0.2.") {
			t.Errorf("the endpoint is %s and the machine %+v", w.p.EndpointHost(w.have), m)
		}
		if own := w.List("subnets")[1]; own.Text("gateway_ip") != "" || len(w.List("routers"))+len(w.List("floatingips")) > 0 {
			t.Errorf("machines get a second default route from %v", own)
		}
		_, err := w.p.SyncMembers(t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: w.have, Members: []cloud.Member{{Name: m.Name, Address: m.Private}}})
		w.must(err)
		if got := w.only("members").Text("subnet_id"); got != cloud.IDOf(w.have, cloud.KindSubnet) {
			t.Errorf("the member is sought in the subnet %q", got)
		}
		w.wantAdmitted(adminRange, w.spec.CIDR, m.Public+"/32")
		w.tearDown()
	})
	other := sim.Network{Name: "other", CIDR: "192.0.2.0/24", External: true}
	inProject(t, "two external networks", sim.Options{Networks: []sim.Network{external, other}}, func(t *testing.T, w *project) {
		wantError(t, w.tryBuild(), fault.Invalid, "spec.network.publicNetwork", "write one of other, public")
		w.spec.PublicNetwork = "other"
		w.build()
		if m := w.start("a1"); !strings.HasPrefix(m.Public, "192.0.2.") || !strings.HasPrefix(w.p.EndpointHost(w.have), "192.0.2.") {
			t.Errorf("the endpoint is %s and the machine %+v", w.p.EndpointHost(w.have), m)
		}
	})
}

// existing makes a network with a router by hand, and returns the router's public address.
func (w *project) existing() (nat string) {
	network := w.post("/network/v2.0/networks", "network", sim.Record{"name": "mine"})
	subnet := w.post("/network/v2.0/subnets", "subnet", sim.Record{"network_id": network.ID(), "cidr": "10.9.0.0/24", "ip_version": 4})
	router := w.post("/network/v2.0/routers", "router", sim.Record{"external_gateway_info": sim.Record{"network_id": w.List("networks")[0].ID()}})
	w.Do(http.MethodPut, "/network/v2.0/routers/"+router.ID()+"/add_router_interface", sim.Record{"subnet_id": subnet.ID()})
	w.spec.CIDR, w.spec.Existing = "", &cluster.ExistingNetwork{Network: network.ID(), Subnet: subnet.ID(), CIDR: "10.9.0.0/24"}
	return router.Sub("external_gateway_info").Records("external_fixed_ips")[0].Text("ip_address")
}

func TestPrivateNodes(t *testing.T) {
	for name, private := range map[string]bool{"a public load balancer": false, "a private load balancer": true} {
		inProject(t, name, sim.Options{}, func(t *testing.T, w *project) {
			nat := w.existing()
			w.spec.PrivateNodes, w.spec.LoadBalancer.Private = true, private
			w.build()
			m := w.start("a1")
			if m.Public != "" || m.Address() != m.Private || strings.HasPrefix(w.p.EndpointHost(w.have), "10.9.0.") != private {
				t.Errorf("the endpoint is %s and the machine %+v", w.p.EndpointHost(w.have), m)
			}
			if private {
				w.wantAdmitted(adminRange, "10.9.0.0/24")
			} else {
				w.wantAdmitted(adminRange, "10.9.0.0/24", nat+"/32")
			}
			// Workflows pass what a list shows, which lacks the existing subnet.
			own, err := w.p.ListResources(t.Context(), shop)
			w.must(err)
			_, err = w.p.SyncMembers(t.Context(), cloud.SyncMembersRequest{Owner: shop, Have: own, Members: []cloud.Member{{Name: m.Name, Address: m.Private}}})
			w.must(err)
			if got := w.only("members").Text("subnet_id"); got != w.spec.Existing.Subnet {
				t.Errorf("the member is sought in the subnet %q", got)
			}
			w.tearDown()
			w.only("routers")
		})
	}
}

func TestBootVolumes(t *testing.T) {
	for _, tc := range []struct {
		name, flavor, volumeType string
		gib                      int
		volume                   bool
	}{
		{"the flavor's disk is large enough", "small", "", 15, false},
		{"the flavor's disk is too small", "small", "", 50, true},
		{"the flavor has no disk", "diskless", "", 20, true},
		{"the spec has a type", "small", "fast", 20, true},
	} {
		inProject(t, tc.name, sim.Options{VolumeTypes: []string{"slow", "fast"}}, func(t *testing.T, w *project) {
			w.spec.VolumeType = tc.volumeType
			w.build()
			req := w.request("a1")
			req.Spec.Flavor, req.Spec.DiskGiB = tc.flavor, tc.gib
			listed := []cloud.Machine{w.settled(w.create(req))}
			w.must(w.p.SetDiskSizes(t.Context(), listed))
			volumes := w.List("volumes")
			if m := listed[0]; m.State != cloud.MachineRunning || m.Details.DiskGiB != tc.gib || m.ImageID != sim.StockImage || len(volumes) == 1 != tc.volume {
				t.Fatalf("%+v has the volumes %v", m, volumes)
			}
			if tc.volumeType != "" && volumes[0].Text("volume_type") != tc.volumeType {
				t.Errorf("the volume is %v", volumes[0])
			}
			w.tearDown()
		})
	}
}

func TestImageImports(t *testing.T) {
	for _, tc := range []struct {
		name, format string
		options      sim.Options
		uploads      int
	}{
		{name: "the cloud fetches it", format: "qcow2"},
		{name: "the cloud fetches nothing", format: "qcow2", options: sim.Options{NoWebDownload: true}, uploads: 1},
		{name: "the cloud does not reach the factory", format: "qcow2", options: sim.Options{Files: http.NotFoundHandler()}, uploads: 1},
		{name: "the cloud takes only raw disks", format: "raw", options: sim.Options{RawOnly: true}, uploads: 1},
	} {
		inProject(t, tc.name, tc.options, func(t *testing.T, w *project) {
			spec := cloud.ImageSpec{Name: "talos", Arch: "amd64", URL: w.options.FactoryURL + "/image/talos.qcow2"}
			result, err := w.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: shop, Create: true})
			w.must(err)
			w.reopen()
			w.until("the import", func() (bool, error) {
				now, err := w.p.GetImage(t.Context(), result.Image.ID)
				return now.State == cloud.ImageReady, err
			})
			all := w.List("images")
			made := all[len(all)-1]
			n := w.requests(http.MethodPut, "/file")
			if n != tc.uploads || made.Text("disk_format") != tc.format || tc.format == "raw" && made.Int("size") != rawBytes {
				t.Errorf("after %d uploads the image is %v", n, made)
			}
		})
	}
}

func TestAStalledImageIsReplaced(t *testing.T) {
	inProject(t, "Glance has ended during an upload", sim.Options{NoWebDownload: true}, func(t *testing.T, w *project) {
		ensure := func() string {
			spec := cloud.ImageSpec{Name: "talos", Arch: "amd64", URL: w.options.FactoryURL + "/image/talos.qcow2"}
			result, err := w.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: shop, Create: true})
			w.must(err)
			return result.Image.ID
		}
		first := ensure()
		w.Set("images", first, sim.Record{"status": "saving"})
		if time.Sleep(time.Hour); ensure() != first {
			t.Error("an upload that may still run is given up")
		}
		if time.Sleep(3 * time.Hour); ensure() == first {
			t.Error("the image is still waited for")
		}
		if ensure(); slices.ContainsFunc(w.List("images"), func(i sim.Record) bool { return i.ID() == first }) {
			t.Error("it is left")
		}
	})
}

func TestLoadBalancers(t *testing.T) {
	inProject(t, "OVN", sim.Options{BalancerProviders: []string{"amphora", "ovn"}}, func(t *testing.T, w *project) {
		w.spec.LoadBalancer.Provider = "ovn"
		w.build()
		w.start("a1")
		w.wantAdmitted()
		if !slices.ContainsFunc(w.List("security-group-rules"), func(r sim.Record) bool {
			return r.Text("remote_ip_prefix") == "0.0.0.0/0" && r.Int("port_range_min") == 6443
		}) {
			t.Error("nodes cannot reach the control planes from their public addresses")
		}
		w.tearDown()
	})
	inProject(t, "OVN as the default", sim.Options{BalancerProviders: []string{"ovn", "amphora"}}, func(t *testing.T, w *project) {
		wantError(t, w.tryBuild(), fault.Invalid, "spec.endpoint.loadBalancer.provider", "write ovn")
		w.tearDown()
	})
	for name, o := range map[string]sim.Options{"no Octavia": {NoOctavia: true}, "no role there": {NoBalancerRole: true}} {
		inProject(t, name, o, func(t *testing.T, w *project) {
			w.spec.LoadBalancer = nil
			w.build()
			if m := w.start("a1"); m.State != cloud.MachineRunning {
				t.Errorf("the machine is %+v", m)
			}
			made, err := w.p.FindBalancers(t.Context(), cloud.FindBalancersRequest{Owner: shop})
			if err != nil || len(made) > 0 {
				t.Errorf("FindBalancers = %v, %v", made, err)
			}
			w.tearDown()
		})
	}
}

func TestRegions(t *testing.T) {
	inProject(t, "two", sim.Options{Regions: []string{"one", "two"}}, func(t *testing.T, w *project) {
		_, err := w.p.ListMachines(t.Context(), shop)
		wantError(t, err, fault.Invalid, "spec.cloud.region", "write one of one, two")
		offer, err := w.p.Survey(t.Context())
		if diff := cmp.Diff(cloud.Offer{Regions: []string{"one", "two"}}, offer); diff != "" || err != nil {
			t.Errorf("Survey (%v):\n%s", err, diff)
		}
		w.options.Region = "two"
		w.reopen()
		w.build()
		if len(w.List("routers")) != 0 || len(w.Region("two").List("routers")) != 1 {
			t.Error("the cluster is in the other region")
		}
		account, err := w.p.Account(t.Context())
		labels, _ := w.p.AccountLabels(t.Context(), "nova")
		if err != nil || account != sim.ProjectID+".two" || cloud.TagValue(labels, "topology.kubernetes.io/region") != "two" {
			t.Errorf("the account is %q, %v, with the labels %v", account, err, labels)
		}
	})
}

func TestSurvey(t *testing.T) {
	inProject(t, "all", sim.Options{Networks: []sim.Network{external, shared}, Zones: []string{"b", "a"}}, func(t *testing.T, w *project) {
		offer, err := w.p.Survey(t.Context())
		want := cloud.Offer{
			Regions: []string{"one"}, Region: "one", Zones: []string{"a", "b"}, PublicNetworks: []string{"public"}, SharedNetworks: []string{"direct"},
			NameServers: shared.NameServers, VolumeTypes: []string{"__DEFAULT__"}, LoadBalancers: true, LoadBalancerProviders: []string{"amphora"},
		}
		if diff := cmp.Diff(want, offer); diff != "" || err != nil {
			t.Errorf("Survey (%v):\n%s", err, diff)
		}
	})
	inProject(t, "few services", sim.Options{NoCinder: true, NoBalancerRole: true}, func(t *testing.T, w *project) {
		if offer, err := w.p.Survey(t.Context()); err != nil || offer.LoadBalancers || len(offer.VolumeTypes) > 0 {
			t.Errorf("Survey = %+v, %v", offer, err)
		}
	})
	inProject(t, "an old Nova", sim.Options{Microversion: 60}, func(t *testing.T, w *project) {
		_, err := w.p.Survey(t.Context())
		wantError(t, err, fault.Invalid, "2.72")
	})
}
