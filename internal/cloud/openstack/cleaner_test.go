package openstack_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

func TestBalancersOfServices(t *testing.T) {
	inProject(t, "only the cluster's go", sim.Options{}, func(t *testing.T, w *project) {
		w.existing()
		elsewhere, uid := w.spec.Existing.Subnet, shop.Cluster.UID
		w.spec.CIDR, w.spec.Existing = "10.200.0.0/24", nil
		w.build()
		inside, public := cloud.IDOf(w.have, cloud.KindSubnet), w.List("networks")[0].ID()
		req := cloud.FindBalancersRequest{Owner: shop}
		balancer := func(name, subnet string, listed bool, tags ...string) sim.Record {
			b := w.post("/load-balancer/v2.0/lbaas/loadbalancers", "loadbalancer",
				sim.Record{"name": name, "vip_subnet_id": subnet, "tags": append(tags, name)})
			if listed {
				req.Listed = append(req.Listed, cluster.BalancerObject{Object: name, ID: b.ID()})
			}
			return b
		}
		address := func(description string, port any) string {
			return w.post("/network/v2.0/floatingips", "floatingip",
				sim.Record{"floating_network_id": public, "description": description, "port_id": port}).Text("floating_ip_address")
		}
		const allocated = "Floating IP for Kubernetes external service default/web from cluster "
		own := "kube_service_" + uid + "_default_"
		address(allocated+uid, balancer(own+"web", inside, false).Text("vip_port_id"))
		brought := address("reserved by hand", balancer(own+"fixed", inside, true).Text("vip_port_id"))
		kept := address(allocated+uid, nil)
		balancer("kube_service_kubernetes_default_other-controller", inside, true)
		balancer(own+"shared", inside, true, "kube_service_another_default_web")
		balancer("kube_service_another_default_named-by-a-user", elsewhere, true)
		balancer("by-hand", inside, false)
		balancer("kube_service_another_default_web", elsewhere, false)
		w.post("/network/v2.0/security-groups", "security_group",
			sim.Record{"name": "lb-sg-1-default-web", "description": "Security Group for default/web Service LoadBalancer in cluster " + uid})

		var stay []string
		w.until("the deletion", func() (bool, error) {
			found, err := w.p.FindBalancers(t.Context(), req)
			stay = nil
			for _, r := range found {
				if r.Stays != "" {
					stay = append(stay, r.Name)
					continue
				}
				req.Confirmed = append(req.Confirmed, r.ID)
				if r.Kind != "floating-ip" || len(w.List("loadbalancers")) == 5 { // it outlives the proof
					_ = w.p.DeleteMade(t.Context(), shop, r) // refused while it is being deleted
				}
			}
			return len(found) == len(stay), err
		})
		if diff := cmp.Diff([]string{own + "shared", "kube_service_another_default_named-by-a-user", "by-hand", kept}, stay,
			cmpopts.SortSlices(func(a, b string) bool { return a < b })); diff != "" {
			t.Errorf("named as staying:\n%s", diff)
		}
		var addresses []string
		for _, f := range w.List("floatingips") {
			addresses = append(addresses, f.Text("floating_ip_address"))
		}
		if !slices.Equal(addresses, []string{w.p.EndpointHost(w.have), brought, kept}) || len(w.List("loadbalancers")) != 5 ||
			slices.ContainsFunc(w.List("security-groups"), func(g sim.Record) bool { return g.Text("name") == "lb-sg-1-default-web" }) {
			t.Errorf("left: %v, %v, %v", addresses, w.List("loadbalancers"), w.List("security-groups"))
		}
	})
}

func TestVolumesOfClaims(t *testing.T) {
	inProject(t, "only those that the driver made", sim.Options{}, func(t *testing.T, w *project) {
		volume := func(name string) string {
			return w.post("/volume/v3/"+sim.ProjectID+"/volumes", "volume", sim.Record{"name": name, "size": 1}).ID()
		}
		listed := []cluster.VolumeObject{
			{Name: "pvc-1", Handle: volume("pvc-1"), Provisioned: true},
			{Name: "pvc-2", Handle: volume("a database"), Provisioned: true},
			{Name: "pvc-3", Handle: volume("pvc-3"), Provisioned: true},
			{Name: "pvc-4", Handle: "gone", Provisioned: true},
		}
		w.Set("volumes", listed[2].Handle, sim.Record{"attachments": []sim.Record{{"server_id": "another"}}})
		found, err := w.p.FindVolumes(t.Context(), listed)
		if err != nil || len(found) != 3 || found[0].Stays != "" || found[1].Stays == "" || found[2].Stays == "" {
			t.Fatalf("FindVolumes = %+v, %v", found, err)
		}
		w.must(w.p.DeleteMade(t.Context(), shop, found[0]))
		if w.Finish(); len(w.List("volumes")) != 2 {
			t.Errorf("left: %v", w.List("volumes"))
		}
	})
}
