package cloudtest

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
)

// testTalosListener makes and removes one despite lost answers, beside an endpoint that must not notice it. The last one is left to the
// deletion of the cluster.
func testTalosListener(t *testing.T, w Cloud) {
	p, ok := w.Open(t).(cloud.TalosForwarder)
	if !ok {
		return
	}
	infra, _ := infrastructure(t, w)
	o := clusterOwner("u1")
	_, have := build(t, w, o)
	m := runs(t, w, create(t, w, attach(w.Machine(owner("u1"), "c1"), have)).Ref)
	req := cloud.TalosListenerRequest{Allowed: []string{"198.51.100.0/24"}}
	req.Owner, req.Have, req.Members = o, have, []cloud.Member{{MachineID: "c1", Name: m.Name, Address: m.Private}}
	until(t, "SyncMembers", func() (bool, error) {
		_, err := infra.SyncMembers(t.Context(), req.SyncMembersRequest)
		return true, err
	})
	ensure := func() {
		until(t, "EnsureTalosListener", func() (bool, error) { return true, p.EnsureTalosListener(t.Context(), req) })
	}
	before := w.ResourceCounts(o.Cluster.UID)
	for _, e := range []Effect{LostReply, Dropped} {
		w.Inject(t, Fault{On: Write, Effect: e})
		ensure()
		w.Heal()
		testCompare(t, w, req.SyncMembersRequest)
		writes := w.WriteRequests()
		if ensure(); w.WriteRequests() != writes {
			t.Errorf("%s: a listener that exists is changed", e)
		}
		if gone, err := p.RemoveTalosListener(t.Context(), clusterOwner("u2")); !gone || w.WriteRequests() != writes {
			t.Errorf("%s: the listener counts for another cluster: %v", e, err)
		}
		w.Inject(t, Fault{On: Write, Effect: e})
		until(t, "RemoveTalosListener", func() (bool, error) { return p.RemoveTalosListener(t.Context(), o) })
		if w.Heal(); w.WriteRequests() == writes {
			t.Errorf("%s: nothing was removed", e)
		}
		if diff := cmp.Diff(before, w.ResourceCounts(o.Cluster.UID)); diff != "" {
			t.Errorf("%s: the resources after the removal (-want +got):\n%s", e, diff)
		}
	}
	ensure()
	remove(t, w.Open(t), m.Ref)
	tearDown(t, w, o)
	if gone, err := p.RemoveTalosListener(t.Context(), o); !gone || err != nil {
		t.Errorf("the listener outlives its cluster: %v", err)
	}
}
