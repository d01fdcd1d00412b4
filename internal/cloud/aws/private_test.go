package aws_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

const (
	natGateway = "nat-0123456789abcdef0"
	otherZone  = "eu-central-1b"
)

// ownVPC is a network of the user.
type ownVPC struct {
	t           *testing.T
	view        account.View
	id, gateway string
	subnets     int
}

func (c *testCloud) ownVPC(t *testing.T) *ownVPC {
	t.Helper()
	v := &ownVPC{t: t, view: c.account.Consistent()}
	vpc, err := v.view.CreateVPC("10.7.0.0/16", nil)
	v.must(err)
	v.must(v.view.AddRange(vpc.ID, "100.64.0.0/16"))
	v.id, v.gateway = vpc.ID, v.view.CreateInternetGateway(nil).ID
	v.must(v.view.AttachInternetGateway(v.gateway, v.id))
	return v
}

func (v *ownVPC) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// subnet adds a subnet in the VPC's second range, with a default route to a gateway unless that is empty.
func (v *ownVPC) subnet(zone, gateway string, givesPublic bool) cluster.PublicSubnet {
	v.t.Helper()
	cidr := fmt.Sprintf("100.64.%d.0/24", v.subnets)
	v.subnets++
	s, err := v.view.CreateSubnet(v.id, cidr, zone, nil)
	v.must(err)
	v.must(v.view.ModifySubnet(s.ID, &givesPublic))
	table, err := v.view.CreateRouteTable(v.id, "", nil)
	v.must(err)
	_, err = v.view.AssociateRouteTable(table.ID, s.ID)
	v.must(err)
	if gateway != "" {
		v.must(v.view.CreateRoute(table.ID, "0.0.0.0/0", gateway))
	}
	time.Sleep(time.Minute) // until all is visible
	return cluster.PublicSubnet{Zone: zone, ID: s.ID, CIDR: cidr}
}

// privateNodes returns a cluster whose nodes are in some subnets.
func (v *ownVPC) privateNodes(lb cluster.LoadBalancer, subnets ...cluster.PublicSubnet) cloud.InfrastructureSpec {
	spec := cloud.InfrastructureSpec{
		Owner: testOwner, Zone: subnets[0].Zone, PrivateNodes: true, LoadBalancer: &lb, AllowedCIDRs: []string{"192.0.2.0/24"},
		Existing: &cluster.ExistingNetwork{Network: v.id, CIDR: "100.64.0.0/20"},
	}
	for _, s := range subnets {
		spec.Zones, spec.Existing.Subnets = append(spec.Zones, s.Zone), append(spec.Existing.Subnets, cluster.ZoneSubnet{Zone: s.Zone, ID: s.ID})
	}
	return spec
}

func TestPrivateNodes(t *testing.T) {
	for _, scheme := range []string{"internal", "internet-facing"} {
		cloudtest.Simulate(t, scheme, func(t *testing.T) {
			c := startCloud(t)
			v := c.ownVPC(t)
			nodes := []cluster.PublicSubnet{v.subnet(zone, natGateway, true), v.subnet(otherZone, natGateway, true)}
			lb, balancerIn := cluster.LoadBalancer{Private: true}, nodes
			if scheme != "internal" {
				balancerIn = []cluster.PublicSubnet{v.subnet(zone, v.gateway, false), v.subnet(otherZone, v.gateway, false)}
				lb = cluster.LoadBalancer{Subnets: balancerIn}
			}
			spec := v.privateNodes(lb, nodes...)
			c.wantProblems(t, cloud.Needs{Infrastructure: spec})
			have := c.build(t, spec)

			if b := c.balancers.State().LoadBalancers; len(b) != 1 || b[0].Detail != scheme {
				t.Errorf("load balancers %+v, want one that is %s", b, scheme)
			}
			var in []string
			for _, i := range v.view.Interfaces() {
				in = append(in, i.Subnet)
			}
			if diff := cmp.Diff(slices.Sorted(slices.Values([]string{balancerIn[0].ID, balancerIn[1].ID})), slices.Sorted(slices.Values(in))); diff != "" {
				t.Errorf("subnets of the load balancer (-want +got):\n%s", diff)
			}
			group := have[slices.IndexFunc(have, func(r cloud.Resource) bool { return r.Key == "nodes" })]
			for _, s := range balancerIn {
				if !slices.ContainsFunc(v.view.SecurityGroups(), func(g account.SecurityGroup) bool {
					return g.ID == group.ID &&
						slices.ContainsFunc(g.Ingress, func(r account.Rule) bool { return r.CIDR == netip.MustParsePrefix(s.CIDR) && r.From == 6443 })
				}) {
					t.Errorf("no rule admits the load balancer from %s", s.CIDR)
				}
			}

			time.Sleep(time.Minute) // until the group is visible
			m := c.Machine(testOwner, "m1")
			m.Private, m.Subnets, m.Params = true, []string{nodes[0].ID}, group.Machine
			p := c.open(t)
			made, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: c.UserData(), Create: true})
			v.must(err)
			time.Sleep(time.Minute)
			now, err := p.GetMachine(t.Context(), made.Machine.Ref)
			if err != nil || now.Public != "" || now.Private == "" || now.Address() != now.Private {
				t.Errorf("the machine is %+v, %v; want one with only a private address", now, err)
			}
			if !slices.ContainsFunc(v.view.Interfaces(), func(i account.Interface) bool {
				return i.Instance == now.Ref.Cloud && i.Subnet == nodes[0].ID && slices.Equal(i.Groups, []string{group.ID})
			}) {
				t.Errorf("the machine lacks its subnet or its security group: %+v", v.view.Interfaces())
			}
		})
	}
}

func TestCheckSubnets(t *testing.T) { synctest.Test(t, testCheckSubnets) }

func testCheckSubnets(t *testing.T) {
	c := startCloud(t)
	v := c.ownVPC(t)
	const first, second, balancer = "spec.network.existing.subnets[0]|", "spec.network.existing.subnets[1]", "spec.endpoint.loadBalancer.subnets[0]|"
	private := cluster.LoadBalancer{Private: true}
	nat, closed, public := v.subnet(zone, natGateway, true), v.subnet(otherZone, "", false), v.subnet(zone, v.gateway, false)
	want := func(spec cloud.InfrastructureSpec, problems ...string) {
		t.Helper()
		c.wantProblems(t, cloud.Needs{Infrastructure: spec}, problems...)
	}
	behind := func(s cluster.PublicSubnet) cloud.InfrastructureSpec {
		return v.privateNodes(cluster.LoadBalancer{Subnets: []cluster.PublicSubnet{s}}, nat)
	}
	publicNodes := func(s cluster.PublicSubnet) cloud.InfrastructureSpec {
		spec := v.privateNodes(cluster.LoadBalancer{}, s)
		spec.PrivateNodes = false
		return spec
	}
	want(v.privateNodes(private, nat, closed), second+"|has no NAT")
	want(v.privateNodes(private, public), first+"has no NAT: its route leads to the internet gateway")
	want(v.privateNodes(private, cluster.PublicSubnet{Zone: otherZone, ID: nat.ID}), first+"is in the zone "+zone)
	want(behind(nat), balancer+"has no route to an internet gateway")
	want(behind(cluster.PublicSubnet{Zone: zone, ID: public.ID, CIDR: nat.CIDR}), balancer+"is outside of "+nat.CIDR)
	want(publicNodes(nat), first+"cannot reach behind the NAT gateway")
	want(publicNodes(public), first+"gives machines no public addresses")

	// Each zone has half of the machines.
	spec := v.privateNodes(private, nat, v.subnet(otherZone, natGateway, false))
	c.wantProblems(t, cloud.Needs{Infrastructure: spec, Machines: []cloud.MachineNeeds{group("spec.nodeGroups[0]", "m6i.large", 2, 300)}})

	want(behind(public))
	v.must(v.view.DetachInternetGateway(v.gateway, v.id))
	want(behind(public), balancer+"has no route to an internet gateway")
}
