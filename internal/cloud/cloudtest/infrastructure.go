package cloudtest

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// infrastructure returns the provider if it implements cloud.Infrastructure. Other providers pass
// these tests.
func infrastructure(t *testing.T, w Cloud) (cloud.Infrastructure, bool) {
	t.Helper()
	i, ok := w.Open(t).(cloud.Infrastructure)
	return i, ok
}

func clusterOwner(uid string) cloud.Owner {
	return cloud.Owner{Cluster: owner(uid).Cluster}
}

func ensureResource(p cloud.Infrastructure, req cloud.EnsureResourceRequest) func(context.Context, bool) (*cloud.Resource, error) {
	return func(ctx context.Context, create bool) (*cloud.Resource, error) {
		req.Create = create
		result, err := p.EnsureResource(ctx, req)
		return result.Resource, err
	}
}

// build creates the resources of a plan and waits until they are ready.
func build(t *testing.T, w Cloud, o cloud.Owner) ([]cloud.Step, []cloud.Resource) {
	t.Helper()
	return buildWith(t, w, o, func(cloud.Step) {})
}

func buildWith(t *testing.T, w Cloud, o cloud.Owner, before func(cloud.Step)) ([]cloud.Step, []cloud.Resource) {
	t.Helper()
	p, _ := infrastructure(t, w)
	steps, err := p.PlanInfrastructure(w.Infrastructure(o))
	if err != nil {
		t.Fatal(err)
	}
	var have []cloud.Resource
	for _, s := range steps {
		before(s)
		r, err := drive(t.Context(), settings(t, w), ensureResource(p, cloud.EnsureResourceRequest{Owner: o, Step: s, Have: needed(t, steps, s, have)}))
		if err != nil {
			t.Fatalf("%s: %v", s.Title, err)
		}
		if r.Kind != s.Kind || r.Key != s.Key || r.ID == "" {
			t.Errorf("%s: got %+v", s.Title, r)
		}
		until(t, s.Title, func() (bool, error) {
			now, err := p.GetResource(t.Context(), *r)
			if err == nil {
				*r = now
			}
			return now.Ready, err
		})
		have = append(have, *r)
	}
	return steps, have
}

// needed returns the resources that certainly exist when a step begins: those that it needs, and what these need.
func needed(t *testing.T, steps []cloud.Step, s cloud.Step, have []cloud.Resource) (out []cloud.Resource) {
	t.Helper()
	if !slices.ContainsFunc(steps, func(s cloud.Step) bool { return len(s.Needs) > 0 }) {
		return have
	}
	keys := slices.Clone(s.Needs)
	for i := 0; i < len(keys); i++ {
		at := slices.IndexFunc(have, func(r cloud.Resource) bool { return r.Key == keys[i] })
		if at < 0 {
			t.Fatalf("%s needs %q, which no earlier step creates", s.Title, keys[i])
		}
		keys = append(keys, steps[at].Needs...)
	}
	return slices.DeleteFunc(slices.Clone(have), func(r cloud.Resource) bool { return !slices.Contains(keys, r.Key) })
}

// tearDown deletes all listed resources and checks that none remains.
func tearDown(t *testing.T, w Cloud, o cloud.Owner) {
	t.Helper()
	p, _ := infrastructure(t, w)
	list, err := p.ListResources(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range list {
		until(t, "delete "+r.Kind+" "+r.Name, func() (bool, error) { return p.DeleteResource(t.Context(), r) })
	}
	for _, r := range list { // deleting a missing resource succeeds
		if gone, err := p.DeleteResource(t.Context(), r); !gone || err != nil {
			t.Errorf("delete of %s, which is gone, = %t, %v", r.Kind, gone, err)
		}
	}
	if left, err := p.ListResources(t.Context(), o); err != nil || len(left) != 0 {
		t.Errorf("after deleting everything: %+v, %v", left, err)
	}
	if books := w.ResourceCounts(o.Cluster.UID); total(books) != 0 {
		t.Errorf("the cloud still has %v", books)
	}
}

func total(books map[string]int) (n int) {
	for _, c := range books {
		n += c
	}
	return n
}

func testInfrastructure(t *testing.T, w Cloud) {
	p, ok := infrastructure(t, w)
	if !ok {
		return
	}
	o, other := clusterOwner("u1"), clusterOwner("u2")
	steps, have := build(t, w, o)
	build(t, w, other) // with the same name
	again, err := p.PlanInfrastructure(w.Infrastructure(o))
	if diff := cmp.Diff(steps, again); diff != "" || err != nil {
		t.Errorf("a second plan differs (%v):\n%s", err, diff)
	}
	keys := map[string]bool{}
	for i, s := range steps {
		if keys[s.Key] {
			t.Errorf("key %q twice", s.Key)
		}
		keys[s.Key] = true
		until(t, s.Title+" again", func() (bool, error) { // it may not be visible yet
			result, err := p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: o, Step: s, Have: have[:i]})
			return result.Resource != nil, err
		})
		result, err := p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: o, Step: s, Have: have[:i], Create: true})
		if err != nil || result.Created || result.Resource == nil || result.Resource.ID != have[i].ID {
			t.Errorf("%s again: %+v, %v; want %s adopted", s.Title, result, err, have[i].ID)
		}
	}
	if p.EndpointHost(have) == "" {
		t.Error("the load balancer has no address")
	}
	if p.EndpointHost(nil) != "" {
		t.Error("an endpoint without resources")
	}
	spec := attach(w.Machine(owner("u1"), "m1"), have)
	if settings(t, w).SpreadLimit > 0 {
		spec.PlacementGroup = createPlacementGroups(t, w, p, spec)
	}
	m := runs(t, w, create(t, w, spec).Ref)
	if m.Private == "" {
		t.Error("a machine in a private subnet has no private address")
	}
	if m.Details.Known && m.Details.InPlacementGroup != (spec.PlacementGroup != "") {
		t.Errorf("a machine in the placement group %q has %+v", spec.PlacementGroup, m.Details)
	}
	remove(t, w.Open(t), m.Ref)
	tearDown(t, w, o)
	if n := total(w.ResourceCounts("u2")); n != len(steps) {
		t.Errorf("the other cluster has %d resources, want %d", n, len(steps))
	}
}

// createPlacementGroups creates the placement groups for two shards of a machine's node group and
// returns the first one.
func createPlacementGroups(t *testing.T, w Cloud, p cloud.Infrastructure, m cloud.MachineSpec) string {
	t.Helper()
	var ids []string
	for shard := range 2 {
		s, err := p.PlacementStep(m.Owner, m.Zone, shard)
		if err != nil {
			t.Fatal(err)
		}
		r, err := drive(t.Context(), settings(t, w), ensureResource(p, cloud.EnsureResourceRequest{Owner: m.Owner, Step: s}))
		if err != nil || slices.Contains(ids, r.ID) {
			t.Fatalf("shard %d is %+v, %v; others are %v", shard, r, err, ids)
		}
		ids = append(ids, r.ID)
	}
	return ids[0]
}

// testInfrastructureLost lets the first create of every step fail.
func testInfrastructureLost(t *testing.T, w Cloud) {
	if _, ok := infrastructure(t, w); !ok {
		return
	}
	o := clusterOwner("u1")
	for _, e := range []Effect{LostReply, Dropped} {
		steps, _ := buildWith(t, w, o, func(cloud.Step) {
			w.Heal()
			w.Inject(t, Fault{On: CreateResource, Effect: e})
		})
		if w.Fired() != 1 {
			t.Errorf("%s: the last step met no fault", e)
		}
		w.Heal()
		if n := total(w.ResourceCounts("u1")); n != len(steps) {
			t.Errorf("%s: the cloud has %v, want %d resources", e, w.ResourceCounts("u1"), len(steps))
		}
		tearDown(t, w, o)
	}
}

// testForeign checks that an existing network is used and not deleted.
func testForeign(t *testing.T, w Cloud) {
	p, ok := infrastructure(t, w)
	if !ok {
		return
	}
	_, theirs := build(t, w, clusterOwner("u2"))
	i := slices.IndexFunc(theirs, func(r cloud.Resource) bool { return r.Kind == cloud.KindSubnet })
	o := clusterOwner("u1")
	spec := w.Infrastructure(o)
	spec.Existing = &cluster.ExistingNetwork{Network: theirs[i].Parent, Subnet: theirs[i].ID, CIDR: spec.CIDR}
	spec.CIDR, spec.LoadBalancer = "", nil
	if theirs[i].Zone != "" { // one subnet serves one zone
		spec.Zone, spec.Zones = theirs[i].Zone, nil
	}
	steps, err := p.PlanInfrastructure(spec)
	if err != nil {
		t.Fatal(err)
	}
	var have, own []cloud.Resource
	for _, s := range steps {
		r, err := drive(t.Context(), settings(t, w), ensureResource(p, cloud.EnsureResourceRequest{Owner: o, Step: s, Have: needed(t, steps, s, have)}))
		if err != nil {
			t.Fatalf("%s: %v", s.Title, err)
		}
		have = append(have, *r)
		if !r.Foreign { // another resource than the network, for example a firewall
			own = append(own, *r)
			continue
		}
		if gone, err := p.DeleteResource(t.Context(), *r); gone || err == nil {
			t.Errorf("delete of a foreign %s = %t, %v", s.Kind, gone, err)
		}
		// Also if the field Foreign was lost.
		for _, key := range []string{r.Key, "something"} {
			bare := *r
			bare.Foreign, bare.Key = false, key
			if gone, err := p.DeleteResource(t.Context(), bare); gone || !fault.Is(err, fault.Unsafe) {
				t.Errorf("delete of %s, which is another cluster's %s, = %t, %v", key, s.Kind, gone, err)
			}
		}
	}
	if !slices.ContainsFunc(have, func(r cloud.Resource) bool { return r.Kind == cloud.KindSubnet && r.Foreign && r.ID == theirs[i].ID }) {
		t.Errorf("the existing subnet is not among %+v", have)
	}
	until(t, "the list of resources", func() (bool, error) {
		list, err := p.ListResources(t.Context(), o)
		for _, r := range list {
			if !slices.ContainsFunc(own, func(x cloud.Resource) bool { return x.ID == r.ID }) {
				t.Fatalf("a foreign %s is listed as ours: %+v", r.Kind, r)
			}
		}
		return len(list) == len(own), err
	})
	before := len(theirs)
	tearDown(t, w, o)
	if n := total(w.ResourceCounts("u2")); n != before {
		t.Errorf("the owner of the network has %d resources left of %d", n, before)
	}
}

func testMembers(t *testing.T, w Cloud) {
	p, ok := infrastructure(t, w)
	if !ok {
		return
	}
	o := clusterOwner("u1")
	_, have := build(t, w, o)
	req := cloud.SyncMembersRequest{Owner: o, Have: have}
	var members []cloud.Member
	for _, id := range []string{"c1", "c2", "c3"} {
		m := runs(t, w, create(t, w, attach(w.Machine(owner("u1"), id), have)).Ref)
		members = append(members, cloud.Member{MachineID: id, Name: m.Name, Address: m.Private})
	}
	sync := func(want []cloud.Member) {
		t.Helper()
		req.Members = want
		var st cloud.MembersStatus
		until(t, "SyncMembers", func() (bool, error) {
			var err error
			st, err = w.Open(t).(cloud.Infrastructure).SyncMembers(t.Context(), req)
			return err == nil, err
		})
		if st.Total != len(want) || st.Healthy > st.Total {
			t.Errorf("members %+v, want %d", st, len(want))
		}
		if n := w.ResourceCounts("u1")["member"]; n != len(want) {
			t.Errorf("the cloud has %d members, want %d", n, len(want))
		}
	}
	sync(members[:1])
	sync(members)
	before := w.WriteRequests()
	sync(members)
	if n := w.WriteRequests() - before; n != 0 {
		t.Errorf("a sync without a change made %d writes", n)
	}
	testCompare(t, w, req)
	for _, e := range []Effect{LostReply, Dropped, ServerError} {
		w.Inject(t, Fault{On: Write, Effect: e})
		sync(members[1:])
		w.Heal()
		w.Inject(t, Fault{On: Write, Effect: e})
		sync(members)
		w.Heal()
	}
	sync(nil)
	sync(members[:2])
	for _, m := range members {
		remove(t, w.Open(t), cloud.MachineRef{Owner: owner("u1"), ID: m.MachineID})
	}
	tearDown(t, w, o)
	req.Members = nil
	if _, err := p.SyncMembers(t.Context(), req); err != nil {
		t.Errorf("no members in an endpoint that is gone: %v", err)
	}
	req.Members = members
	_, err := p.SyncMembers(t.Context(), req)
	wantKind(t, err, fault.NotFound)
}
