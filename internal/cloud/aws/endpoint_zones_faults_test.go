package aws_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// growZones builds a load balancer in zone a, and returns members in the zones a, b and c.
func growZones(t *testing.T) (*testCloud, cloud.SyncMembersRequest) {
	c := startCloud(t)
	spec := c.Infrastructure(testOwner)
	spec.Zones = []string{zone}
	c.build(t, spec)
	spec.Zones = append(spec.Zones, "eu-central-1b", "eu-central-1c")
	return c, cloud.SyncMembersRequest{
		Owner: testOwner, Have: c.build(t, spec), Members: []cloud.Member{{Address: "10.100.0.10"}, {Address: "10.100.32.10"}, {Address: "10.100.64.10"}},
	}
}

// wantZones requires that the load balancer has one network interface in each zone with these letters.
func (c *testCloud) wantZones(t *testing.T, req cloud.SyncMembersRequest, want string) {
	t.Helper()
	var letters []string
	for _, i := range c.account.Consistent().Interfaces() {
		subnet := req.Have[slices.IndexFunc(req.Have, func(r cloud.Resource) bool { return r.ID == i.Subnet })]
		letters = append(letters, strings.TrimPrefix(subnet.Zone, "eu-central-1"))
	}
	if slices.Sort(letters); strings.Join(letters, "") != want {
		t.Errorf("the load balancer is in the zones %v, want %s", letters, want)
	}
}

func (c *testCloud) syncZones(t *testing.T, req cloud.SyncMembersRequest) {
	t.Helper()
	if _, err := c.open(t).SyncMembers(t.Context(), req); err != nil {
		t.Error(err)
	}
	c.wantZones(t, req, "abc")
}

func TestSetSubnetsIsInterrupted(t *testing.T) {
	for name, tc := range map[string]struct {
		fault  faults.Fault
		killed bool
		zones  string // before the next attempt
		writes int
	}{
		"answer lost":   {faults.Fault{Effect: faults.CommitThenDrop}, false, "abc", 1},
		"answered 500":  {faults.Fault{Effect: faults.CommitThenFail}, false, "abc", 1},
		"request lost":  {faults.Fault{Effect: faults.DropBeforeCommit}, false, "a", 1},
		"killed before": {faults.Fault{Effect: faults.Hang}, true, "a", 1},
		"killed after":  {faults.Fault{Effect: faults.DelayThenCommit, Delay: faults.Duration(2 * time.Second * speed)}, true, "abc", 1},
		"done late":     {faults.Fault{Effect: faults.DelayThenCommit, Delay: faults.Duration(30 * time.Second * speed)}, true, "a", 2},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c, req := growZones(t)
			tc.fault.Route, tc.fault.Count = elbPath+"SetSubnets", 1
			if _, err := c.Injector.Add(tc.fault); err != nil {
				t.Fatal(err)
			}
			ctx, kill := context.WithCancel(t.Context())
			defer kill()
			time.AfterFunc(time.Second, kill)
			if _, err := c.open(t).SyncMembers(ctx, req); err == nil || tc.killed != (ctx.Err() != nil) || !tc.killed && !fault.KindOf(err).Retryable() {
				t.Errorf("the first attempt: %v (%s)", err, fault.KindOf(err))
			}
			time.Sleep(5 * time.Second)
			c.wantZones(t, req, tc.zones)
			c.syncZones(t, req)
			time.Sleep(time.Minute)
			c.wantZones(t, req, "abc")
			if n := c.policyUsage().Calls["elasticloadbalancing:SetSubnets"]; n != tc.writes {
				t.Errorf("the subnets were set %d times, want %d", n, tc.writes)
			}
		})
	}
}

// A second attempt runs between the read and the write of the first. The API has no conditional write, so an attempt with
// outdated members takes a zone away. That is drift, which the next attempt corrects.
func TestSetSubnetsTwiceAtOnce(t *testing.T) {
	for name, zones := range map[string]string{"same members": "abc", "outdated members": "ab"} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c, req := growZones(t)
			c.observe = func(route, _ string, _ int, _ time.Duration) {
				if route == "elasticloadbalancing:DescribeLoadBalancers" {
					c.observe = nil
					c.syncZones(t, req)
				}
			}
			first := req
			first.Members = req.Members[:len(zones)]
			if _, err := c.open(t).SyncMembers(t.Context(), first); err != nil || c.policyUsage().Calls["elasticloadbalancing:SetSubnets"] != 2 {
				t.Fatalf("%v; calls: %v", err, c.policyUsage().Calls)
			}
			c.wantZones(t, req, zones)
			if drift, err := c.open(t).CompareMembers(t.Context(), req); err != nil || len(drift) != len(req.Members)-len(zones) {
				t.Errorf("drift: %v, %v", drift, err)
			}
			c.syncZones(t, req)
		})
	}
}
