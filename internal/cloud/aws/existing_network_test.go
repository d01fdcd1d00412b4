package aws_test

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// existingNetwork creates a network without the provider. Its subnet is in a secondary range of the
// VPC, and has a route to an internet gateway if it is public.
func (c *testCloud) existingNetwork(t *testing.T, public bool) cloud.InfrastructureSpec {
	t.Helper()
	v := c.account.Consistent()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	vpc, err := v.CreateVPC("10.7.0.0/16", nil)
	check(err)
	check(v.AddRange(vpc.ID, "100.64.0.0/16"))
	subnet, err := v.CreateSubnet(vpc.ID, "100.64.1.0/24", zone, nil)
	check(err)
	igw := v.CreateInternetGateway(nil)
	check(v.AttachInternetGateway(igw.ID, vpc.ID))
	table, err := v.CreateRouteTable(vpc.ID, "", nil)
	check(err)
	_, err = v.AssociateRouteTable(table.ID, subnet.ID)
	check(err)
	if public {
		check(v.CreateRoute(table.ID, "0.0.0.0/0", igw.ID))
		check(v.ModifySubnet(subnet.ID, &public))
	}
	// An existing network is visible. Its route table was created last.
	eventually(t, "the existing network is visible", func() (bool, error) {
		return slices.ContainsFunc(c.account.View("DescribeRouteTables").RouteTables(), func(r account.RouteTable) bool { return r.ID == table.ID }), nil
	})
	return cloud.InfrastructureSpec{
		Owner: testOwner, Zone: zone, LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"127.0.0.0/8"},
		Existing: &cluster.ExistingNetwork{Network: vpc.ID, Subnet: subnet.ID, CIDR: "100.64.1.0/24"},
	}
}

// The load balancer checks and forwards from the existing subnet, which may be in any range of its
// VPC. It has public addresses only if the subnet has a route to the internet.
func TestEndpointInExistingNetwork(t *testing.T) {
	for _, test := range []struct {
		name   string
		public bool
		scheme string
	}{{"public", true, "internet-facing"}, {"private", false, "internal"}} {
		cloudtest.Simulate(t, test.name, func(t *testing.T) {
			c := startCloud(t)
			have := c.build(t, c.existingNetwork(t, test.public))
			groups := c.account.Consistent().SecurityGroups()
			i := slices.IndexFunc(groups, func(g account.SecurityGroup) bool {
				return slices.ContainsFunc(have, func(r cloud.Resource) bool { return r.ID == g.ID })
			})
			if i < 0 || !slices.ContainsFunc(groups[i].Ingress, func(r account.Rule) bool {
				return r.CIDR == netip.MustParsePrefix("100.64.1.0/24") && r.From == 6443
			}) {
				t.Errorf("no rule allows the load balancer's range: %+v", groups)
			}
			b := c.balancers.State().LoadBalancers
			if len(b) != 1 || b[0].Detail != test.scheme {
				t.Errorf("load balancers %+v, want one that is %s", b, test.scheme)
			}
		})
	}
}

// Names of security groups must not start with "sg-", as their ids do.
func TestClusterNamedLikeAGroup(t *testing.T) { synctest.Test(t, testClusterNamedLikeAGroup) }

func testClusterNamedLikeAGroup(t *testing.T) {
	c := startCloud(t)
	spec := c.Infrastructure(cloud.Owner{Cluster: cluster.Ref{Name: "sg", UID: "u-sg"}})
	spec.LoadBalancer = nil
	c.build(t, spec)
}

// A new VPC may not be visible to the load balancing API, which then answers as to a wrong request.
func TestTargetGroupOfANewVPC(t *testing.T) { synctest.Test(t, testTargetGroupOfANewVPC) }

func testTargetGroupOfANewVPC(t *testing.T) {
	c := startCloud(t)
	s := c.account.Settings()
	s.Visibility["CreateTargetGroup"] = account.Duration(20 * time.Second)
	c.account.SetSettings(s)
	c.build(t, c.Infrastructure(testOwner))
}

// If a read does not show an existing target group, the create is refused, and the next read finds
// it.
func TestTargetGroupThatIsThereAlready(t *testing.T) {
	synctest.Test(t, testTargetGroupThatIsThereAlready)
}

func testTargetGroupThatIsThereAlready(t *testing.T) {
	c := startCloud(t)
	spec := c.Infrastructure(testOwner)
	have := c.build(t, spec)
	p := c.open(t)
	steps, err := p.PlanInfrastructure(spec)
	if err != nil {
		t.Fatal(err)
	}
	n := slices.IndexFunc(steps, func(s cloud.Step) bool { return s.Kind == "target-group" })
	req := cloud.EnsureResourceRequest{Owner: testOwner, Step: steps[n], Have: have, Create: true}
	if _, err := c.Injector.Add(faults.Fault{
		Route: elbPath + "DescribeTargetGroups", Effect: faults.StaleList,
		Duration: faults.Duration(time.Hour),
	}); err != nil {
		t.Fatal(err)
	}
	if result, err := p.EnsureResource(t.Context(), req); !fault.Is(err, fault.Conflict) || result.Resource != nil {
		t.Errorf("a second create: %+v, %v", result, err)
	}
	result, err := p.EnsureResource(t.Context(), req)
	if err != nil || result.Created || result.Resource == nil || result.Resource.ID != have[n].ID {
		t.Errorf("the next read: %+v, %v", result, err)
	}
}
