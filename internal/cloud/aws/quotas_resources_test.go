package aws_test

import (
	"fmt"
	"os"
	"strings"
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
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/elb"
)

// editPolicy gives the worker the documented policy with replacements, and forgets what was refused.
func (c *testCloud) editPolicy(t *testing.T, oldAndNew ...string) {
	t.Helper()
	body, err := os.ReadFile(policyFile)
	if err == nil {
		body = []byte(strings.NewReplacer(oldAndNew...).Replace(string(body)))
		err = c.front.Admit(standin.Principal{Name: "worker", Key: account.DefaultKey, Secret: account.DefaultSecret, Policy: body})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A first cluster has used up a quota of the region.
func TestResourceQuotas(t *testing.T) {
	vpcs := func(c *testCloud, n int) {
		s := c.account.Settings()
		s.VPCs, s.PageLimit = n, 1
		c.account.SetSettings(s)
	}
	balancers := func(c *testCloud, n int) { c.balancers.SetLimits(elb.Limits{LoadBalancers: n}) }
	groups := func(c *testCloud, n int) { c.balancers.SetLimits(elb.Limits{TargetGroups: n}) }
	for _, tc := range []struct {
		name, kind, service, code string
		looseGateways, used       int
		set                       func(*testCloud, int)
	}{
		{"VPCs", "vpc", "vpc", "L-F678F1CE", 0, 2, vpcs},
		{"internet gateways", "internet-gateway", "vpc", "L-A4707A72", 2, 3, vpcs},
		{"Network Load Balancers", "load-balancer", "elasticloadbalancing", "L-69A177A2", 0, 1, balancers},
		{"target groups", "target-group", "elasticloadbalancing", "L-B22855CB", 0, 1, groups},
	} {
		cloudtest.Simulate(t, tc.name, func(t *testing.T) {
			c := startCloud(t)
			c.build(t, c.Infrastructure(testOwner))
			clear(c.made)
			for range tc.looseGateways {
				c.account.Consistent().CreateInternetGateway(nil)
			}
			tc.set(c, tc.used)
			time.Sleep(time.Minute)
			needs := func(name string) cloud.Needs {
				return cloud.Needs{Infrastructure: c.Infrastructure(cloud.Owner{Cluster: cluster.Ref{Name: name}})}
			}
			next := needs("next")
			c.wantProblems(t, needs(testOwner.Cluster.Name))
			c.wantProblems(t, cloud.Needs{Infrastructure: next.Infrastructure, Exists: true})
			advice.Follow(t, c.checking(t, &next, func() { tc.set(c, tc.used+1) }), "the quota for "+tc.name,
				remedy.RaiseServiceQuota(account.Region, tc.service, tc.code, tc.used+1))

			// The policy of 0.7.0 cannot read the quota, so only the create names it.
			tc.set(c, tc.used)
			c.editPolicy(t, "servicequotas:*:*:vpc/", "servicequotas:*:*:ec2/", "servicequotas:*:*:elasticloadbalancing/", "servicequotas:*:*:ec2/")
			defer c.editPolicy(t)
			c.wantProblems(t, next)
			advice.Follow(t, c.creating(t, tc.kind, func() { tc.set(c, tc.used+1) }), "The maximum number", remedy.AskForQuota(tc.service, tc.code))

			own := c.existingNetworkBeyondQuota(t)
			c.editPolicy(t)
			c.wantProblems(t, cloud.Needs{Infrastructure: own})
		})
	}
}

// existingNetworkBeyondQuota returns infrastructure that needs neither a network nor a load balancer.
func (c *testCloud) existingNetworkBeyondQuota(t *testing.T) cloud.InfrastructureSpec {
	defer c.account.SetSettings(c.account.Settings())
	c.account.SetSettings(account.DefaultSettings())
	spec := c.existingNetwork(t, true)
	spec.Owner.Cluster.Name, spec.LoadBalancer = "third", nil
	return spec
}

// creating returns a person who watches the create of one resource of a new cluster, and carries out an instruction with do.
func (c *testCloud) creating(t *testing.T, kind string, do func()) advice.Person {
	p, spec := c.open(t), c.Infrastructure(cloud.Owner{Cluster: cluster.Ref{Name: "next", UID: "u-next"}})
	steps, err := p.PlanInfrastructure(spec)
	if err != nil {
		t.Fatal(err)
	}
	req := cloud.EnsureResourceRequest{Owner: spec.Owner, Create: true}
	for _, req.Step = range steps {
		if req.Step.Kind == kind {
			break
		}
		req.Have = append(req.Have, c.ensure(t, req))
	}
	return advice.Person{
		Sees: func() string { return fmt.Sprint(p.EnsureResource(t.Context(), req)) },
		Types: func([]string) string {
			do()
			c.ensure(t, req)
			time.Sleep(time.Minute) // until it is visible
			return ""
		},
	}
}

func TestQuotaCountsAClusterOnce(t *testing.T) { synctest.Test(t, testQuotaCountsAClusterOnce) }

func testQuotaCountsAClusterOnce(t *testing.T) {
	c := startCloud(t)
	c.account.SetSettings(account.NewAccount())
	for _, id := range []string{"a", "b"} {
		if _, err := c.launch(t, c.Machine(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers"}, id)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // until they are listed
	needs := func(name string, more bool) cloud.Needs {
		return cloud.Needs{
			Infrastructure: cloud.InfrastructureSpec{Owner: cloud.Owner{Cluster: cluster.Ref{Name: name}}},
			Machines:       []cloud.MachineNeeds{group("spec.nodeGroups[0]", "m6i.large", 2, 2)}, Exists: more,
		}
	}
	const full = "spec.nodeGroups[0].flavor|is 5 vCPUs, of which 4 are in use"
	c.wantProblems(t, needs("demo", false))
	c.wantProblems(t, needs("demo", true), full)
	c.wantProblems(t, needs("other", false), full)
}
