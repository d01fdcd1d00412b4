package aws_test

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// hideNewResources lets reads of EC2 return no resource that is created from now on.
func (c *testCloud) hideNewResources(t *testing.T) {
	t.Helper()
	if _, err := c.Injector.Add(faults.Fault{
		Route: ec2Path + "*", Contains: "Action=Describe", Count: -1, Effect: faults.StaleList, Duration: faults.Duration(time.Hour),
	}); err != nil {
		t.Fatal(err)
	}
}

// Two processes create the same infrastructure at the same time, and neither sees the resources of
// the other. Resources have no client tokens. In the end there is one of each, the same for both,
// and after the deletion none is left, also of a third process that was too late.
func TestTwoMakeTheSame(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testTwoMakeTheSame)
}

func testTwoMakeTheSame(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "twice"}}
	c := startCloud(t)
	one, two := c.open(t), c.open(t)
	steps, err := one.PlanInfrastructure(c.Infrastructure(owner))
	if err != nil {
		t.Fatal(err)
	}
	var have []cloud.Resource
	want, most := map[string]int{}, 0
	for _, s := range steps {
		req := cloud.EnsureResourceRequest{Owner: owner, Step: s, Have: have, Create: true}
		c.hideNewResources(t)
		var wg sync.WaitGroup
		for _, p := range []cloud.Infrastructure{one, two} {
			wg.Go(func() {
				// The cloud may refuse the create of the second process.
				if _, err := p.EnsureResource(t.Context(), req); err != nil && !fault.Is(err, fault.Ambiguous, fault.Conflict, fault.NotYet) {
					t.Errorf("%s: %v of kind %q", s.Title, err, fault.KindOf(err))
				}
			})
		}
		wg.Wait()
		c.Heal()
		want[s.Kind]++
		most = max(most, c.ResourceCounts(owner.Cluster.UID)[s.Kind])
		req.Create = false
		var kept [2]cloud.Resource
		for n, p := range []cloud.Infrastructure{one, two} {
			eventually(t, "one of "+s.Title, func() (bool, error) {
				result, err := p.EnsureResource(t.Context(), req)
				if err != nil || result.Resource == nil {
					return false, err
				}
				kept[n], err = p.GetResource(t.Context(), *result.Resource)
				return kept[n].Ready && c.ResourceCounts(owner.Cluster.UID)[s.Kind] == want[s.Kind], err
			})
		}
		if kept[0].ID != kept[1].ID {
			t.Fatalf("%s: one keeps %s, the other %s", s.Title, kept[0].ID, kept[1].ID)
		}
		have = append(have, kept[0])
	}
	if diff := cmp.Diff(want, c.ResourceCounts(owner.Cluster.UID)); diff != "" {
		t.Errorf("in the end (-want +got):\n%s", diff)
	}
	if most < 2 {
		t.Error("no resource was ever created twice, so the test has checked nothing")
	}

	c.hideNewResources(t)
	late := cloud.EnsureResourceRequest{Owner: owner, Step: steps[0], Create: true}
	if _, err := c.open(t).EnsureResource(t.Context(), late); err != nil && !fault.Is(err, fault.Ambiguous) {
		t.Fatalf("too late: %v", err)
	}
	c.Heal()
	if n := c.ResourceCounts(owner.Cluster.UID)[steps[0].Kind]; n != 2 {
		t.Fatalf("%d resources of the first step, want a second one", n)
	}
	eventually(t, "nothing to be left", func() (bool, error) {
		left, err := one.ListResources(t.Context(), owner)
		for _, r := range left {
			if gone, derr := one.DeleteResource(t.Context(), r); derr != nil || !gone {
				break // the next ones are in use by this one
			}
		}
		return len(c.ResourceCounts(owner.Cluster.UID)) == 0, err
	})
}

// A gateway cannot be attached while the VPC has its duplicate, which lists may show later.
func TestGatewayBesideAnUnlistedDuplicate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testGatewayBesideAnUnlistedDuplicate)
}

func testGatewayBesideAnUnlistedDuplicate(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "gateways"}}
	c := startCloud(t)
	p := c.open(t)
	steps, err := p.PlanInfrastructure(c.Infrastructure(owner))
	check(err)
	vpc := c.ensure(t, cloud.EnsureResourceRequest{Owner: owner, Step: steps[0]})
	req := cloud.EnsureResourceRequest{Owner: owner, Step: steps[1], Have: []cloud.Resource{vpc}}
	listed := c.ensure(t, req)
	v := c.account.Consistent()
	check(v.DetachInternetGateway(listed.ID, vpc.ID))
	duplicate := v.CreateInternetGateway(nil) // lists select by tags
	check(v.AttachInternetGateway(duplicate.ID, vpc.ID))

	eventually(t, "a refusal that is retried", func() (bool, error) {
		_, err := p.EnsureResource(t.Context(), req)
		if fault.Is(err, fault.Conflict) {
			return true, nil
		}
		return false, err
	})
	check(v.CreateTags([]string{duplicate.ID}, c.account.Tags(listed.ID)))
	kept := c.ensure(t, req)
	if all := v.InternetGateways(); len(all) != 1 || all[0].ID != kept.ID || all[0].VPC != vpc.ID {
		t.Errorf("gateways %+v, want %s alone, attached to %s", all, kept.ID, vpc.ID)
	}
}

// A spread placement group has at most seven machines in a zone. A larger node group has several,
// and a launch into a full one fails for lack of capacity.
func TestSpreadOverShards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testSpreadOverShards)
}

func testSpreadOverShards(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "spread"}, Group: "workers"}
	c := startCloud(t)
	p := c.open(t)
	limit := p.Capabilities().SpreadLimit
	groups := map[int]string{}
	launch := func(id, placement string) (result cloud.MachineResult, err error) {
		spec := c.Machine(owner, id)
		spec.PlacementGroup = placement
		eventually(t, "an answer for "+id, func() (bool, error) {
			result, err = p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec, UserData: c.UserData(), Create: true})
			return !fault.Is(err, fault.NotYet), nil // the placement group may not be visible yet
		})
		return result, err
	}
	for slot := range 2*limit + 1 {
		shard := plan.PlacementGroup(slot, limit)
		if groups[shard] == "" {
			step, err := p.PlacementStep(owner, zone, shard)
			if err != nil {
				t.Fatal(err)
			}
			groups[shard] = c.ensure(t, cloud.EnsureResourceRequest{Owner: owner, Step: step}).ID
		}
		if _, err := launch(fmt.Sprint("m", slot), groups[shard]); err != nil {
			t.Fatalf("machine %d: %v of kind %q", slot, err, fault.KindOf(err))
		}
	}
	if got := slices.Sorted(maps.Keys(groups)); !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("shards %v", got)
	}
	in := map[string]int{}
	for _, i := range c.account.Consistent().Instances() {
		in[i.Placement+" "+i.Zone]++
	}
	want := map[string]int{groups[0] + " " + zone: limit, groups[1] + " " + zone: limit, groups[2] + " " + zone: 1}
	if diff := cmp.Diff(want, in); diff != "" {
		t.Errorf("machines by placement group (-want +got):\n%s", diff)
	}
	if result, err := launch("one-too-many", groups[0]); !fault.Is(err, fault.Capacity) {
		t.Errorf("in a full group: %+v, %v of kind %q", result, err, fault.KindOf(err))
	}
}
