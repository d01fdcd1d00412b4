package cloudscale_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
)

// controllers make resources in a project, as the vendor's controllers do.
type controllers struct {
	*project.Project
	t       *testing.T
	cleaner cloud.Cleaner
}

var (
	deletedOwner = cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u-demo"}}
	ofDeleted    = map[string]string{"ichor_cluster": "u-demo"}
	ofNeighbour  = map[string]string{"ichor_cluster": "u-neighbour"}
)

func startControllers(t *testing.T) controllers {
	t.Helper()
	c, _ := newCloud(t).(*testCloud)
	cleaner, _ := c.open(t).(cloud.Cleaner)
	return controllers{c.Cloudscale(), t, cleaner}
}

// settled checks the result of a change, and waits for its end.
func (c controllers) settled(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(10 * time.Minute / speed)
}

// subnet has the same range as all others.
func (c controllers) subnet(tags map[string]string) project.Subnet {
	c.t.Helper()
	n, err := c.Networks.Create("n", "lpg1", 0, false, tags)
	c.settled(err)
	s, err := c.Subnets.Create(project.SubnetSpec{Network: n.UUID, CIDR: "10.0.0.0/24", Tags: tags})
	c.settled(err)
	return s
}

func (c controllers) server(in project.Subnet, address string, tags map[string]string) string {
	c.t.Helper()
	s, err := c.Servers.Create(project.ServerSpec{
		Name: "node", Zone: "lpg1", Flavor: "flex-4-1", Image: "debian-12", RootGB: 20, Tags: tags, UserData: []byte("x"),
		Interfaces: []project.InterfaceSpec{{Network: in.Network, HasAddrs: true, Addresses: []project.AddressSpec{{Subnet: in.UUID, Address: address}}}},
	})
	c.settled(err)
	return s.UUID
}

func (c controllers) balancer(name string, tags map[string]string, in project.Subnet, members ...string) string {
	c.t.Helper()
	b, err := c.Balancers.Create(name, "lpg1", project.BalancerFlavor, nil, tags)
	c.settled(err)
	p, err := c.Pools.Create("tcp", b.UUID, "round_robin", "tcp", nil)
	c.settled(err)
	for _, m := range members {
		_, err := c.Members.Create(p.UUID, project.MemberSpec{MetaPatch: project.MetaPatch{Name: &m}, Subnet: in.UUID, Address: m, Port: 30080})
		c.settled(err)
	}
	return b.UUID
}

// want compares the names of what goes and of what stays, and returns what goes.
func (c controllers) want(found []cluster.ControllerResource, err error, goes, stays []string) (going []cluster.ControllerResource) {
	c.t.Helper()
	got := make([][]string, 2)
	for _, r := range found {
		if r.Stays == "" {
			got[0], going = append(got[0], r.Name), append(going, r)
		} else {
			got[1] = append(got[1], r.Name)
		}
	}
	if diff := cmp.Diff([][]string{goes, stays}, got); err != nil || diff != "" {
		c.t.Fatalf("%v; what goes and what stays (-want +got):\n%s", err, diff)
	}
	return going
}

func TestMadeBalancersInASharedSubnet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startControllers(t)
		shared, other := c.subnet(ofDeleted), c.subnet(ofNeighbour)
		node := c.server(shared, "10.0.0.11", ofDeleted)
		c.server(shared, "10.0.0.12", ofNeighbour)
		c.balancer("k8s-service-uid-1", nil, shared)
		c.balancer("k8s-service-unlisted", nil, shared, "10.0.0.11")
		c.balancer("k8s-service-of-the-neighbour", nil, shared, "10.0.0.12")
		c.balancer("by-hand", nil, shared, "10.0.0.11")
		req := cloud.FindBalancersRequest{Owner: deletedOwner, Listed: []cluster.BalancerObject{
			{Object: "named by its uid", UID: "uid-1"},
			{Object: "renamed", UID: "uid-2", ID: c.balancer("shop", nil, shared, "10.0.0.11")},
			{Object: "names a neighbour's", UID: "uid-3", ID: c.balancer("theirs", nil, shared, "10.0.0.12")},
			{Object: "names one with the same address", UID: "uid-4", ID: c.balancer("k8s-service-theirs", nil, other, "10.0.0.11")},
			{Object: "names one of both", UID: "uid-5", ID: c.balancer("both", nil, shared, "10.0.0.11", "10.0.0.12")},
			{Object: "names an empty one", UID: "uid-6", ID: c.balancer("empty", nil, shared)},
			{Object: "names an endpoint", UID: "uid-7", ID: c.balancer("neighbour-api", ofNeighbour, shared, "10.0.0.11")},
		}}
		goes := []string{"named by its uid", "k8s-service-unlisted", "renamed"}
		stays := []string{"by-hand", "names a neighbour's", "names one with the same address", "names one of both", "names an empty one"}
		found, err := c.cleaner.FindBalancers(t.Context(), req)
		for _, r := range c.want(found, err, goes, stays) {
			req.Confirmed = append(req.Confirmed, r.ID)
		}

		c.settled(c.Servers.Delete(node))
		found, err = c.cleaner.FindBalancers(t.Context(), req)
		for _, r := range c.want(found, err, goes, stays[1:]) {
			c.settled(c.cleaner.DeleteMade(t.Context(), deletedOwner, r))
			c.settled(c.cleaner.DeleteMade(t.Context(), deletedOwner, r))
		}
		found, err = c.cleaner.FindBalancers(t.Context(), req)
		c.want(found, err, nil, stays[1:])
		if left := c.Balancers.List(); len(left) != 7 {
			t.Errorf("%d are left", len(left))
		}
	})
}

// In an existing subnet a node may have the address of a lost machine of another cluster, whose load balancer still forwards to it.
func TestMadeBalancerOfAFormerNeighbour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startControllers(t)
		shared := c.subnet(nil)
		c.server(shared, "10.0.0.11", ofDeleted)
		c.balancer("k8s-service-theirs", nil, shared, "10.0.0.11")
		existing := &cluster.ExistingNetwork{Network: shared.Network, Subnet: shared.UUID}
		found, err := c.cleaner.FindBalancers(t.Context(), cloud.FindBalancersRequest{Owner: deletedOwner, Existing: existing})
		c.want(found, err, nil, []string{"k8s-service-theirs"})
	})
}

// A cluster without machines and without a list still has its subnet.
func TestMadeBalancerOfADeadCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startControllers(t)
		own := c.subnet(ofDeleted)
		c.balancer("k8s-service-ours", nil, own, "10.0.0.11")
		c.balancer("k8s-service-theirs", nil, c.subnet(nil), "10.0.0.11")
		if c.Networks.Delete(own.Network) == nil {
			t.Fatal("the load balancer does not keep the network in use")
		}
		found, err := c.cleaner.FindBalancers(t.Context(), cloud.FindBalancersRequest{Owner: deletedOwner})
		c.settled(c.cleaner.DeleteMade(t.Context(), deletedOwner, c.want(found, err, []string{"k8s-service-ours"}, nil)[0]))
		c.settled(c.Networks.Delete(own.Network))
	})
}

func TestMadeVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startControllers(t)
		server := c.server(c.subnet(nil), "10.0.0.11", nil)
		volume := func(name, madeAs string, servers ...string) cluster.VolumeObject {
			v, err := c.Volumes.Create(madeAs, "lpg1", project.VolumeSpec{SizeGB: 1}, "", servers, nil)
			c.settled(err)
			return cluster.VolumeObject{Name: name, Handle: v.UUID, Provisioned: true}
		}
		listed := []cluster.VolumeObject{
			volume("free", "free"), volume("late", "late"), volume("forged", "of-a-neighbour"), volume("attached", "attached", server),
			volume("copied", "copied"), volume("by-hand", "by-hand"),
			{Name: "gone", Handle: "../servers", Provisioned: true},
		}
		_, err := c.Snapshots.Create("copy", listed[4].Handle, nil)
		c.settled(err)
		listed[5].Provisioned = false
		const v = "PersistentVolume "
		found, err := c.cleaner.FindVolumes(t.Context(), listed)
		going := c.want(found, err, []string{v + "free", v + "late"}, []string{v + "forged", v + "attached", v + "copied", v + "by-hand"})

		c.settled(c.Volumes.Update(listed[1].Handle, project.VolumePatch{Attach: true, Servers: []string{server}}))
		if err := c.cleaner.DeleteMade(t.Context(), deletedOwner, going[1]); !fault.Is(err, fault.Conflict) {
			t.Errorf("one that was attached meanwhile: %v", err)
		}
		for range 2 {
			c.settled(c.cleaner.DeleteMade(t.Context(), deletedOwner, going[0]))
		}
		if left, err := c.cleaner.FindVolumes(t.Context(), listed); err != nil || len(left) != 5 || slices.Contains(left, going[0]) {
			t.Errorf("left: %v, %v", left, err)
		}
	})
}
