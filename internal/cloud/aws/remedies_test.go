package aws_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	standin "github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// The commands that are advised are typed in testsuite/peers-aws. These tests carry out the instructions.

// checking returns a person who reads the check of the account, and carries out an instruction with do. It must leave no problem.
func (c *testCloud) checking(t *testing.T, n *cloud.Needs, do func()) advice.Person {
	return advice.Person{
		Sees: func() string { return fmt.Sprint(c.open(t).CheckAccount(t.Context(), *n)) },
		Types: func([]string) string {
			do()
			time.Sleep(time.Minute) // until it is visible
			c.wantProblems(t, *n)
			return ""
		},
	}
}

func TestAdviceForSubnets(t *testing.T) { synctest.Test(t, testAdviceForSubnets) }

func testAdviceForSubnets(t *testing.T) {
	c := startCloud(t)
	v := c.ownVPC(t)
	behindNAT, public, closed := v.subnet(zone, natGateway, true), v.subnet(zone, v.gateway, true), v.subnet(zone, "", true)
	n := &cloud.Needs{Infrastructure: v.privateNodes(cluster.LoadBalancer{Private: true}, public)}
	spec, existing := &n.Infrastructure, n.Infrastructure.Existing
	by := func(do func()) advice.Person { return c.checking(t, n, do) }
	advice.Follow(t, by(func() { existing.Subnets[0].ID = behindNAT.ID }), "has no NAT", remedy.UseSubnetWithNAT())

	spec.PrivateNodes = false
	advice.Follow(t, by(func() { spec.PrivateNodes = true }), "cannot reach behind the NAT gateway", remedy.MakeNodesPrivate())

	spec.LoadBalancer = &cluster.LoadBalancer{Subnets: []cluster.PublicSubnet{closed}}
	advice.Follow(t, by(func() { spec.LoadBalancer.Subnets[0] = public }), "no client would reach", remedy.UsePublicSubnet())

	existing.CIDR = "10.7.0.0/16"
	advice.Follow(t, by(func() { existing.CIDR = behindNAT.CIDR }), "which is outside of", remedy.WidenCIDR(behindNAT.CIDR))

	existing.Network = "vpc-0123456789abcdef0"
	spec.LoadBalancer = nil
	advice.Follow(t, by(func() { existing.Network = v.id }), "is in the VPC", remedy.WriteOneOf(v.id))

	spec.PrivateNodes, existing.CIDR, existing.Subnets[0].ID = false, "", closed.ID
	tables := v.view.RouteTables()
	table := tables[slices.IndexFunc(tables, func(r account.RouteTable) bool {
		return len(r.Associations) == 1 && r.Associations[0].Subnet == closed.ID
	})].ID
	advice.Follow(t, by(func() { v.must(v.view.CreateRoute(table, "0.0.0.0/0", v.gateway)) }), "has no route to the internet", remedy.AddDefaultRoute())

	n.Machines = []cloud.MachineNeeds{{Field: "spec.nodeGroups[0]", Zones: []string{zone}, Flavor: "m6i.large", Now: 1, Max: 300}}
	advice.Follow(t, by(func() {
		large, err := v.view.CreateSubnet(v.id, "10.7.0.0/23", zone, nil)
		v.must(err)
		v.must(v.view.ModifySubnet(large.ID, new(true)))
		_, err = v.view.AssociateRouteTable(table, large.ID)
		v.must(err)
		existing.Subnets[0].ID = large.ID
	}), "free addresses; the cluster needs", remedy.UseLargerSubnet(300))
}

func TestAdviceForAccounts(t *testing.T) { synctest.Test(t, testAdviceForAccounts) }

func testAdviceForAccounts(t *testing.T) {
	c := startCloud(t)
	n := &cloud.Needs{Machines: []cloud.MachineNeeds{{Field: "spec.controlPlane", Zones: []string{"eu-central-1c"}, Flavor: "c7g.large", Now: 1, Max: 1}}}
	m := &n.Machines[0]
	advice.Follow(t, c.checking(t, n, func() { m.Zones = []string{zone} }), "is not offered in", remedy.ChooseZone([]string{zone, otherZone}))

	s := c.account.Settings()
	s.FreePlan = true
	c.account.SetSettings(s)
	advice.Follow(t, c.checking(t, n, func() { m.Flavor = "c7i-flex.large" }), "Free plan", remedy.ChooseFreeFlavor())

	admit := func(policy []byte) {
		if err := c.front.Admit(standin.Principal{Name: "worker", Key: account.DefaultKey, Secret: account.DefaultSecret, Policy: policy}); err != nil {
			t.Fatal(err)
		}
	}
	documented, err := os.ReadFile(policyFile)
	if err != nil {
		t.Fatal(err)
	}
	admit([]byte(`{"Version": "2012-10-17", "Statement": [{"Sid": "Read", "Effect": "Allow", "Action": ["ec2:Describe*"], "Resource": ["*"]}]}`))
	advice.Follow(t, c.checking(t, n, func() { admit(documented) }), "lack permission", remedy.AttachWorkerPolicy())
}

func TestAdviceWithoutLoadBalancers(t *testing.T) { synctest.Test(t, testAdviceWithoutLoadBalancers) }

func testAdviceWithoutLoadBalancers(t *testing.T) {
	c := startCloud(t)
	allow := func(allowed bool) {
		s := c.account.Settings()
		s.NoLoadBalancers = !allowed
		c.account.SetSettings(s)
	}
	allow(false)
	advice.Follow(t, c.creating(t, "load-balancer", func() { allow(true) }), "OperationNotPermitted", remedy.AllowLoadBalancers())
}

// clearing returns a person who reads the deviations, removes what is in the way with do, and lets Ichor correct the rest.
func (d *drifting) clearing(do func()) advice.Person {
	return advice.Person{
		Sees: func() string {
			_, found := d.deviating()
			return fmt.Sprint(found)
		},
		Types: func([]string) string {
			do()
			time.Sleep(time.Minute) // until it is visible
			for _, s := range d.steps {
				d.ensure(d.t, d.request(s))
			}
			if step, found := d.deviating(); len(found) > 0 {
				d.t.Errorf("%q still has the deviations %+v", step.Title, found)
			}
			return ""
		},
	}
}

func TestAdviceForForeignResources(t *testing.T) {
	cloudtest.Simulate(t, "gateway and route", func(t *testing.T) {
		d := startDrifting(t)
		vpc, other := d.id("vpc"), d.attachForeign()
		advice.Follow(t, d.clearing(func() { d.must(d.hand.DetachInternetGateway(other, vpc)) }), "has the gateway", remedy.DetachGateway(other, vpc))
		d.routeTo(natGateway)
		advice.Follow(t, d.clearing(func() { d.routeTo("") }), "routes 0.0.0.0/0 to", remedy.DeleteRoute())
	})
	cloudtest.Simulate(t, "route table", func(t *testing.T) {
		d := startDrifting(t)
		d.disassociate()
		table, err := d.hand.CreateRouteTable(d.id("vpc"), "", nil)
		d.must(err)
		association, err := d.hand.AssociateRouteTable(table.ID, d.id("subnet"))
		d.must(err)
		advice.Follow(t, d.clearing(func() { d.must(d.hand.DisassociateRouteTable(association)) }), "uses the route table", remedy.RemoveAssociation())
	})
}
