package activities

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

var newerAPIServer = cluster.Components{APIServer: "v1.36.2"}

// The record forgets a version only if no config with it can have arrived.
func TestRefusedConfigIsNotAhead(t *testing.T) {
	for name, tc := range map[string]struct {
		earlier, runs bool
		first         fault.Kind
		stays, since  bool
	}{
		"refused":                        {first: fault.Invalid},
		"refused after a lost answer":    {first: fault.Ambiguous, stays: true, since: true},
		"refused after an attempt":       {first: fault.Invalid, earlier: true, stays: true, since: true},
		"refused by a node that runs it": {first: fault.Invalid, runs: true, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			if tc.earlier {
				goAhead(&s.rec, newerAPIServer, time.Unix(1, 0))
			}
			if tc.runs {
				s.nodes[planes[0].Node.Address].facts.APIServer = "registry.k8s.io/kube-apiserver:v1.36.2"
			}
			next := tc.first
			s.hook = func(method, _ string, _ bool) error {
				if !strings.HasPrefix(method, "apply") {
					return nil
				}
				err := fault.New(next, "apply", "no")
				next = fault.Invalid
				return err
			}
			_, err := act(t, s.upgrades().ApplyMachineConfig, ApplyConfigInput{NodeWorkInput: workOn(planes[0]), Components: newerAPIServer})
			wantType(t, err, fault.Invalid)
			if (s.rec.Ahead == newerAPIServer) != tc.stays || s.rec.AheadSince.IsZero() == tc.since {
				t.Errorf("%+v since %v", s.rec.Ahead, s.rec.AheadSince)
			}
		})
	}
}

func TestOlderDataDropsAhead(t *testing.T) {
	since := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		since, taken time.Time
		stays        bool
	}{
		"older":             {since: since, taken: since.Add(-time.Second)},
		"newer":             {since: since, taken: since.Add(time.Second), stays: true},
		"of an unknown age": {since: since, stays: true},
		"set by hand":       {taken: since, stays: true},
	} {
		restored, recovered := newFixture(), newFixture()
		restored.rec.Ahead, restored.rec.AheadSince = newerAPIServer, tc.since
		recovered.rec.Ahead, recovered.rec.AheadSince = newerAPIServer, tc.since
		_, err := act(t, restored.upgrades().UpdateRecord, RecordChange{Ref: testRef, Restored: tc.taken})
		wantType(t, err, "")
		_, err = act(t, recovered.upgrades().ReopenRecord, ReopenRecordInput{Ref: testRef, Recovery: cluster.Recovery{ID: "run"}, TakenBy: tc.taken})
		wantType(t, err, "")
		if (restored.rec.Ahead == newerAPIServer) != tc.stays || recovered.rec.Ahead != restored.rec.Ahead {
			t.Errorf("%s: %+v after a restore, %+v after a recovery", name, restored.rec.Ahead, recovered.rec.Ahead)
		}
	}
}

// timedStore has streams that were completed at one time.
type timedStore struct {
	Store
	at time.Time
}

func (s timedStore) StreamTime(context.Context, cluster.Ref, string) (time.Time, error) {
	return s.at, nil
}

func TestCheckSnapshotTellsItsAge(t *testing.T) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	backup := backupPrefix(testRef) + "etcd/scheduled-20260101T000000.000Z"
	for key, want := range map[string]time.Time{backup: at.Add(time.Hour), "etcd/upgrade": at} {
		s := newFixture()
		s.rec.AheadSince, s.streams = at, map[string]string{key: "all"}
		stores := newStores(s)
		present, _ := stores.Open(t.Context(), "")
		present.(*fakeStore).bodies[key] = "all"
		e := s.upgrades().Restores
		e.Stores, e.Store = stores, timedStore{Store: e.Store, at: at}
		out, err := act(t, e.CheckSnapshot, CheckSnapshotInput{Ref: testRef, Snapshot: SnapshotResult{Key: key, SHA256: cluster.Digest([]byte("all"))}})
		wantType(t, err, "")
		if !out.TakenBy.Equal(want) {
			t.Errorf("%s was taken by %v", key, out.TakenBy)
		}
	}
}
