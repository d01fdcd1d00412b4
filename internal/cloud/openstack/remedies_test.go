package openstack_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

func threePlanes() *cloud.MachineNeeds {
	return &cloud.MachineNeeds{
		Field: "spec.controlPlane", Role: cluster.RoleControlPlane, Zones: []string{"nova"}, Flavor: "small", DiskGiB: 20, Now: 3, Max: 3,
	}
}

// checking returns a person who reads the check of the account, and carries out an instruction with do. It must leave no problem.
func (w *project) checking(m *cloud.MachineNeeds, do func()) advice.Person {
	check := func() string {
		found, err := w.p.CheckAccount(w.t.Context(), cloud.Needs{Infrastructure: w.spec, Machines: []cloud.MachineNeeds{*m}})
		if err == nil && len(found) == 0 {
			return ""
		}
		return fmt.Sprint(found, err)
	}
	return advice.Person{Sees: check, Types: func([]string) string {
		if do(); check() != "" {
			w.t.Errorf("left: %s", check())
		}
		return ""
	}}
}

func TestAdviceForProjects(t *testing.T) {
	inProject(t, "quota and role", sim.Options{Quotas: map[string]int{"cores": 4}}, func(t *testing.T, w *project) {
		advice.Follow(t, w.checking(threePlanes(), func() { w.SetQuota("cores", 6) }), "quota cores is 4", remedy.RaiseProjectQuota("cores", 6))
		w.inject(faults.Fault{Route: "GET /load-balancer/**", Effect: faults.Status, Status: http.StatusForbidden, Count: -1})
		advice.Follow(t, w.checking(threePlanes(), w.faults.Clear), "may not use load balancers", remedy.AskForRole("load-balancer_member"))
	})
	inProject(t, "few services", sim.Options{NoOctavia: true, NoCinder: true}, func(t *testing.T, w *project) {
		m := threePlanes()
		advice.Follow(t, w.checking(m, func() { w.spec.LoadBalancer = nil }), "no service for load balancers", remedy.SetEndpointAddress())
		m.Flavor = "diskless"
		advice.Follow(t, w.checking(m, func() { m.Flavor = "small" }), "no service for volumes", remedy.ChooseFlavorWithDisk(20))
		m.Image = "talos"
		advice.Follow(t, w.checking(m, func() { m.Image = sim.StockImage }), "no active image", remedy.ListImages())
	})
	inProject(t, "no flavors of load balancers", sim.Options{}, func(t *testing.T, w *project) {
		w.spec.LoadBalancer.Flavor = "large"
		w.inject(faults.Fault{Route: "GET /load-balancer/v2.0/lbaas/flavors", Effect: faults.Status, Status: http.StatusOK, Body: `{"flavors": []}`, Count: -1})
		advice.Follow(t, w.checking(threePlanes(), func() { w.spec.LoadBalancer.Flavor = "" }), "no load balancer flavor large", remedy.RemoveField())
	})
}

func TestAdviceForNetworks(t *testing.T) {
	inProject(t, "an existing one", sim.Options{Networks: []sim.Network{external, shared}}, func(t *testing.T, w *project) {
		w.existing()
		e, router := w.spec.Existing, "/network/v2.0/routers/"+w.only("routers").ID()
		second := w.post("/network/v2.0/subnets", "subnet", sim.Record{"network_id": e.Network, "cidr": "10.8.0.0/24", "ip_version": 4})
		advice.Follow(t, w.checking(threePlanes(), func() { w.Do(http.MethodDelete, "/network/v2.0/subnets/"+second.ID(), nil) }),
			"several IPv4 subnets", remedy.UseNetworkWithOneSubnet())
		w.Do(http.MethodPut, router+"/remove_router_interface", sim.Record{"subnet_id": e.Subnet})
		advice.Follow(t, w.checking(threePlanes(), func() { w.Do(http.MethodPut, router+"/add_router_interface", sim.Record{"subnet_id": e.Subnet}) }),
			"has no router", remedy.ConnectRouter(e.Subnet))
		w.spec.DirectAddresses = true
		advice.Follow(t, w.checking(threePlanes(), func() { w.Set("subnets", e.Subnet, sim.Record{"gateway_ip": nil}) }),
			"two default routes", remedy.RemoveGateway(e.Subnet))
	})
	inProject(t, "none with public addresses", sim.Options{}, func(t *testing.T, w *project) {
		w.existing()
		existing := w.spec.Existing
		w.spec.CIDR, w.spec.Existing = "10.200.0.0/24", nil
		w.Set("networks", w.List("networks")[0].ID(), sim.Record{"router:external": false})
		advice.Follow(t, w.checking(threePlanes(), func() {
			w.spec.CIDR, w.spec.Existing, w.spec.PrivateNodes, w.spec.LoadBalancer.Private = "", existing, true, true
		}), "has no external network", remedy.UsePrivateNetwork())
	})
}

func TestAdviceForCredentials(t *testing.T) {
	inProject(t, "refused, or for no project", sim.Options{}, func(t *testing.T, w *project) {
		good := w.options.Credentials
		use := func(v secrets.Value) func() { return func() { w.options.Credentials = v; w.reopen() } }
		use(secrets.NewValue([]byte(strings.Replace(good.RevealString(), sim.CredentialSecret, "an-old-secret", 1))))()
		advice.Follow(t, w.checking(threePlanes(), use(good)), "wrong, expired or deleted", remedy.DownloadCredentials())
		w.reopen()
		w.inject(faults.Fault{Route: "POST /identity/v3/auth/tokens", Effect: faults.Status, Status: http.StatusCreated, Body: `{"token": {}}`, Count: -1})
		advice.Follow(t, w.checking(threePlanes(), w.faults.Clear), "are for no project", remedy.NameProject())
	})
}

func TestAdviceForFailures(t *testing.T) {
	inProject(t, "too few hosts", sim.Options{Hosts: 1}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		owner := cloud.Owner{Cluster: shop.Cluster, Group: cluster.ControlPlaneGroup}
		step, err := w.p.PlacementStep(owner, "nova", 0)
		w.must(err)
		made, err := w.p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: owner, Step: step, Create: true})
		w.must(err)
		group, n := made.Resource.ID, 0
		another := func() string {
			n++
			req := w.request(fmt.Sprint("a", n))
			req.Spec.Owner, req.Spec.Role, req.Spec.PlacementGroup = owner, cluster.RoleControlPlane, group
			return w.settled(w.create(req)).Refusal.Message
		}
		another()
		advice.Follow(t, advice.Person{Sees: another, Types: func([]string) string { group = ""; return "" }}, "No valid host", remedy.ShareHosts())
	})
	inProject(t, "a load balancer fails", sim.Options{}, func(t *testing.T, w *project) {
		w.inject(faults.Fault{Route: "POST /load-balancer/v2.0/lbaas/loadbalancers", Effect: faults.ErrorState})
		failure := w.tryBuild()
		id := w.only("loadbalancers").ID()
		advice.Follow(t, advice.Person{
			Sees: func() string { return fmt.Sprint(failure) },
			Types: func([]string) string { // the operator fixes the cloud, and the creation is repeated after its rollback
				w.tearDown()
				time.Sleep(time.Minute)
				failure = w.tryBuild()
				return ""
			},
		}, "the state ERROR", remedy.AskOperator(id))
	})
}

func TestAdviceForDeletions(t *testing.T) {
	inProject(t, "a port keeps the network", sim.Options{}, func(t *testing.T, w *project) {
		steps, err := w.p.PlanInfrastructure(w.spec)
		w.must(err)
		step := steps[slices.IndexFunc(steps, func(s cloud.Step) bool { return s.Kind == "network" })]
		made, err := w.p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: shop, Step: step, Create: true})
		w.must(err)
		w.post("/network/v2.0/subnets", "subnet", sim.Record{"network_id": made.Resource.ID, "cidr": "10.8.0.0/24", "ip_version": 4})
		port := w.post("/network/v2.0/ports", "port", sim.Record{"network_id": made.Resource.ID})
		deletion := func() string {
			_, err := w.p.DeleteResource(t.Context(), *made.Resource)
			return fmt.Sprint(err)
		}
		advice.Follow(t, advice.Person{Sees: deletion, Types: func([]string) string {
			w.Do(http.MethodDelete, "/network/v2.0/ports/"+port.ID(), nil)
			return ""
		}}, "still has ports", remedy.DeletePorts(port.ID()))
	})
	inProject(t, "a disk keeps the image", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		spec := cloud.ImageSpec{Name: "talos", Arch: "amd64", URL: w.options.FactoryURL + "/image/talos.qcow2"}
		made, err := w.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: shop, Create: true})
		w.must(err)
		w.inject(faults.Fault{Route: "DELETE /image/v2/images/*", Effect: faults.Status, Status: http.StatusConflict, Count: -1})
		release := func() string { return fmt.Sprint(w.p.ReleaseImage(t.Context(), spec, shop)) }
		own := w.start("a1")
		if got := release(); got != "true <nil>" {
			t.Errorf("while the cluster has a machine: %s", got)
		}
		w.delete(own.Ref)
		tag := "ichor_" + strings.TrimPrefix(cluster.TagImageUser, cluster.TagPrefix) + shop.Cluster.UID
		advice.Follow(t, advice.Person{Sees: release, Types: func([]string) string {
			w.Do(http.MethodDelete, "/image/v2/images/"+made.Image.ID+"/tags/"+tag, nil)
			return ""
		}}, "still based on it", remedy.KeepImage(made.Image.ID, tag))
		if left, err := w.p.ListImages(t.Context(), shop); len(left) > 0 || err != nil {
			t.Errorf("the cluster has %v, %v", left, err)
		}
	})
}
