package aws_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	balancing "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// A cluster of one zone gets control planes in two more. An older release has registered one of them, which the load balancer does not use.
func TestEndpointServesAddedZones(t *testing.T) { synctest.Test(t, testEndpointServesAddedZones) }

func testEndpointServesAddedZones(t *testing.T) {
	c := startCloud(t)
	p, spec := c.open(t), c.Infrastructure(testOwner)
	spec.Zones = []string{"eu-central-1a"}
	c.build(t, spec)
	spec.Zones = append(spec.Zones, "eu-central-1b", "eu-central-1c")
	req := cloud.SyncMembersRequest{Owner: testOwner, Have: c.build(t, spec), Members: []cloud.Member{{Address: "10.100.0.10"}, {Address: "10.100.32.10"}}}
	group := sdk.String(cloud.IDOf(req.Have, "target-group"))
	client := balancing.New(balancing.Options{
		Region: account.Region, BaseEndpoint: sdk.String(c.endpoints["elasticloadbalancing"]), HTTPClient: c.client,
		Credentials: credentials.NewStaticCredentialsProvider(account.DefaultKey, account.DefaultSecret, ""),
	})
	time.Sleep(5 * time.Minute)
	if _, err := client.RegisterTargets(t.Context(), &balancing.RegisterTargetsInput{
		TargetGroupArn: group, Targets: []types.TargetDescription{{Id: &req.Members[0].Address}, {Id: &req.Members[1].Address}},
	}); err != nil {
		t.Fatal(err)
	}
	if drift, err := p.CompareMembers(t.Context(), req); err != nil || len(drift) != 1 || !strings.Contains(drift[0].Text, "eu-central-1b") {
		t.Errorf("drift: %v, %v", drift, err)
	}
	c.deny("SetSubnets")
	if _, err := p.SyncMembers(t.Context(), req); err == nil || !strings.Contains(err.Error(), "update the policy") {
		t.Errorf("with the policy of that release: %v", err)
	}
	c.deny()
	before := c.policyUsage().Calls["elasticloadbalancing:SetSubnets"]
	for _, added := range [][]cloud.Member{nil, {{Address: "10.100.64.10"}}, nil} {
		req.Members = append(req.Members, added...)
		if _, err := p.SyncMembers(t.Context(), req); err != nil {
			t.Fatal(err)
		}
		out, err := client.DescribeTargetHealth(t.Context(), &balancing.DescribeTargetHealthInput{TargetGroupArn: group})
		if err != nil {
			t.Fatal(err)
		}
		used := slices.DeleteFunc(out.TargetHealthDescriptions, func(d types.TargetHealthDescription) bool {
			return d.TargetHealth.State == types.TargetHealthStateEnumUnused
		})
		if drift, err := p.CompareMembers(t.Context(), req); len(used) != len(req.Members) || len(drift) > 0 || err != nil {
			t.Errorf("%d of %d targets are used; drift: %v, %v", len(used), len(req.Members), drift, err)
		}
	}
	if n := c.policyUsage().Calls["elasticloadbalancing:SetSubnets"] - before; n != 2 {
		t.Errorf("the subnets were set %d times, want once for each zone when it got a control plane", n)
	}
}

func (c *testCloud) deny(actions ...string) {
	s := c.account.Settings()
	s.Denied = actions
	c.account.SetSettings(s)
}
