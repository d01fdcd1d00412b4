package snapshot

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// fail makes all members without a machine fail.
func (e *fakeGroup) fail() {
	for i := range e.members {
		if m := &e.members[i]; m.Phase == api.MemberWanted {
			m.Phase, m.Failure = api.MemberFailed, &api.Failure{Kind: fault.Quota, Message: "no servers left"}
		}
	}
	e.lengths[e.run]++
	e.write()
}

func idsShown(t *testing.T, s *Source) []string {
	t.Helper()
	var out []string
	for _, l := range lines(t, s, group) {
		id, _, _ := strings.Cut(l, " ")
		out = append(out, id)
	}
	return out
}

// many is a group with a hundred failed members: more than a memo names.
func many(t *testing.T) (*world, *fakeGroup, *Source) {
	t.Helper()
	w := newWorld()
	e := w.add(worker, 0, 200, 0)
	s := w.start(t)
	if err := s.IncreaseSize(t.Context(), group, 100); err != nil {
		t.Fatal(err)
	}
	w.lock(func() { e.work(w.now); e.fail() })
	mustRefresh(t, s)
	if e.memo.More != 100-api.MemoInstances {
		t.Fatalf("the memo counts %d more", e.memo.More)
	}
	return w, e, s
}

// After a restart without a worker the target is right, and the members that the memo names have their
// ids. The others are unnamed, and requests to delete them are refused.
func TestMoreMembersThanAMemoNamesAfterARestart(t *testing.T) {
	synctest.Test(t, testMoreMembersThanAMemoNamesAfterARestart)
}

func testMoreMembersThanAMemoNamesAfterARestart(t *testing.T) {
	w, _, s := many(t)
	before := idsShown(t, s)
	w.lock(func() { w.up = false })
	again := w.start(t)
	ids, kept := idsShown(t, again), 0
	for _, id := range ids {
		if slices.Contains(before, id) {
			kept++
		}
	}
	if n := again.Numbers().Unnamed; len(ids) != 100 || kept != api.MemoInstances || n != 100-api.MemoInstances {
		t.Errorf("%d members, %d with their old ids, %d unnamed", len(ids), kept, n)
	}
	wantKind(t, again.DeleteNodes(t.Context(), group, []provider.NodeRef{{ProviderID: "ichor://demo/worker/unnamed-0"}}), fault.Unavailable)
	if err := again.DeleteNodes(provider.WithRequestID(t.Context(), "later"), group, []provider.NodeRef{{ProviderID: "ichor://demo/worker/r1-0"}}); err != nil {
		t.Error(err)
	}
	if g, _ := again.Group(group); g.Target != 99 {
		t.Errorf("target %d", g.Target)
	}
}

// A provider that was not restarted knows all members, and why they failed.
func TestMoreMembersThanAMemoNamesStayFailed(t *testing.T) {
	synctest.Test(t, testMoreMembersThanAMemoNamesStayFailed)
}

func testMoreMembersThanAMemoNamesStayFailed(t *testing.T) {
	w, e, s := many(t)
	want := lines(t, s, group)
	w.lock(func() { w.up = false; e.lengths[0]++ })
	mustRefresh(t, s)
	if s.Numbers().Silent != 1 {
		t.Fatal("the group answered")
	}
	if got := lines(t, s, group); !slices.Equal(want, got) {
		t.Errorf("without a worker: %q, before: %q", got, want)
	}
}

// Deleted members do not come back when the group stops answering.
func TestDeletedMembersStayDeleted(t *testing.T) { synctest.Test(t, testDeletedMembersStayDeleted) }

func testDeletedMembersStayDeleted(t *testing.T) {
	w, e, s := many(t)
	gone := []provider.NodeRef{{ProviderID: "ichor://demo/worker/r1-70"}, {ProviderID: "ichor://demo/worker/r1-3"}}
	if err := s.DeleteNodes(t.Context(), group, gone); err != nil {
		t.Fatal(err)
	}
	w.lock(func() { e.work(w.now); e.write() })
	mustRefresh(t, s)
	want := idsShown(t, s)
	w.lock(func() { w.up = false; e.lengths[0]++ })
	mustRefresh(t, s)
	if got := idsShown(t, s); !slices.Equal(want, got) || len(got) != 98 {
		t.Errorf("%d ids without a worker: %q, before: %q", len(got), got, want)
	}
}

// If one of the counted members may be ready now, a request to delete any of them is refused.
func TestMembersThatMayBeReadyAreNotDeleted(t *testing.T) {
	synctest.Test(t, testMembersThatMayBeReadyAreNotDeleted)
}

func testMembersThatMayBeReadyAreNotDeleted(t *testing.T) {
	w, e, s := many(t)
	w.lock(func() {
		e.members[99].Phase, e.members[99].Failure, e.members[99].ProviderID = api.MemberReady, nil, "cloudscale://m0099"
		e.lengths[0]++
		e.write()
		w.up = false
	})
	mustRefresh(t, s)
	if g, _ := s.Group(group); g.Target != 100 {
		t.Errorf("target %d", g.Target)
	}
	for _, id := range []string{"ichor://demo/worker/r1-99", "ichor://demo/worker/r1-98"} {
		wantKind(t, s.DeleteNodes(t.Context(), group, []provider.NodeRef{{ProviderID: id}}), fault.Unavailable)
	}
}
