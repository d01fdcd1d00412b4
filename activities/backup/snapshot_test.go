package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// TestStoreSnapshot stores snapshots of control planes in all states. Those with a leader are tried
// first, then the others; if none answers, that is an error.
func TestStoreSnapshot(t *testing.T) {
	silent := fault.New(fault.Unavailable, "dial", "no answer")
	// demo-cp-2 is the leader, which is asked after the followers.
	for name, tc := range map[string]struct {
		set  func(s *fixture.Cluster)
		from string
		want fault.Kind
	}{
		"all are well":            {func(*fixture.Cluster) {}, "demo-cp-1", ""},
		"one is silent":           {func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Err = silent }, "demo-cp-3", ""},
		"one has lost its leader": {func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd.Leader = 0 }, "demo-cp-3", ""},
		"one is left, without quorum": {func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Err, s.Nodes["192.0.2.2"].Err, s.Nodes["192.0.2.3"].Etcd.Leader = silent, silent, 0
		}, "demo-cp-3", ""},
		"a stream breaks": {func(s *fixture.Cluster) {
			s.Hook = func(method, address string, after bool) error {
				if method == "snapshot" && after && address == "192.0.2.1" {
					return fault.New(fault.Unavailable, "snapshot", "the stream broke")
				}
				return nil
			}
		}, "demo-cp-3", ""},
		"none answers": {func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Err = silent
			}
		}, "", fault.Unavailable},
		"etcd runs nowhere": {func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Etcd = live.EtcdHealth{}
			}
		}, "", fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			for _, p := range fixture.Planes {
				s.Rec.ControlPlanes = append(s.Rec.ControlPlanes, p.Node)
			}
			tc.set(s)
			out, err := fixture.Act(t, activitiesOf(s).StoreSnapshot, StoreSnapshotInput{Ref: fixture.Ref, At: time.Unix(1767225600, 0)})
			fixture.WantType(t, err, tc.want)
			key := "etcd/asked-20260101T000000.000Z"
			if out.Leaderless {
				key += "-leaderless"
			}
			if out.Leaderless != (name == "one is left, without quorum") || out.Node != tc.from || tc.from != "" &&
				s.Stored[key] != fixture.Canary+" snapshot of "+
					tc.from {
				t.Errorf("%+v, stored %v", out, s.Stored)
			}
			if tc.from == "" && len(s.Stored) > 0 {
				t.Errorf("stored %v", s.Stored)
			}
		})
	}
}

// TestScheduledSnapshotsMakeRoom checks that scheduled snapshots replace the oldest ones of their
// kind, and no others.
func TestScheduledSnapshotsMakeRoom(t *testing.T) {
	const asked, upgrade = "etcd/asked-20250101T000000Z", "etcd/upgrade-1-1"
	day := func(n int) time.Time { return time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC) }
	stored := func(n int) string { return wire.ScheduledSnapshot + day(n).Format(wire.SnapshotTime) }
	for name, tc := range map[string]struct {
		settings SnapshotSettings
		phase    cluster.Phase
		at       int
		left     []string
		breaks   fault.Kind // how each stream ends before it is complete
	}{
		"the oldest goes":            {SnapshotSettings{time.Hour, 3}, cluster.PhaseReady, 9, []string{stored(2), stored(3), stored(9)}, ""},
		"no new one is complete":     {SnapshotSettings{time.Hour, 1}, cluster.PhaseReady, 9, []string{stored(1), stored(2), stored(3)}, fault.Unavailable},
		"fewer are wanted":           {SnapshotSettings{time.Hour, 1}, cluster.PhaseReady, 9, []string{stored(9)}, ""},
		"there is room":              {SnapshotSettings{time.Hour, 7}, cluster.PhaseReady, 9, []string{stored(1), stored(2), stored(3), stored(9)}, ""},
		"the clock went back":        {SnapshotSettings{time.Hour, 3}, cluster.PhaseReady, 0, []string{stored(0), stored(1), stored(2), stored(3)}, ""},
		"none are wanted":            {SnapshotSettings{0, 3}, cluster.PhaseReady, 9, []string{stored(1), stored(2), stored(3)}, ""},
		"the cluster is deleted now": {SnapshotSettings{time.Hour, 1}, cluster.PhaseDeleting, 9, []string{stored(1), stored(2), stored(3)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node}
			s.Rec.Phase = tc.phase
			for _, key := range []string{asked, upgrade, stored(1), stored(2), stored(3)} {
				s.Stored[key] = "before"
			}
			s.Hook = func(method, _ string, after bool) error {
				if tc.breaks != "" && method == "snapshot" && after {
					return fault.New(tc.breaks, "snapshot", "the stream broke")
				}
				return nil
			}
			u := activitiesOf(s)
			u.Settings = tc.settings
			for range 2 { // it may be repeated
				_, err := fixture.Act(t, u.StoreSnapshot, StoreSnapshotInput{Ref: fixture.Ref, At: day(tc.at), Scheduled: true})
				fixture.WantType(t, err, tc.breaks)
			}
			got, want := slices.Sorted(maps.Keys(s.Stored)), slices.Sorted(slices.Values(append(tc.left, asked, upgrade)))
			if !slices.Equal(got, want) {
				t.Errorf("left are %v, want %v", got, want)
			}
		})
	}
}

// Without a leader no snapshot is deleted, however many there are. They are deleted together with
// the others of their time.
func TestLeaderlessSnapshotsRemoveNone(t *testing.T) {
	s := fixture.New()
	s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node}
	u := activitiesOf(s)
	u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 2}
	store := func(days ...int) {
		t.Helper()
		for _, n := range days {
			_, err := fixture.Act(t, u.StoreSnapshot, StoreSnapshotInput{Ref: fixture.Ref, At: time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC), Scheduled: true})
			fixture.WantType(t, err, "")
		}
	}
	left := func(want ...string) {
		t.Helper()
		var got []string
		for _, name := range slices.Sorted(maps.Keys(s.Stored)) {
			got = append(got, strings.Replace(strings.TrimPrefix(name, wire.ScheduledSnapshot+"202601"), "T020000.000Z", "", 1))
		}
		if !slices.Equal(got, want) {
			t.Errorf("left are %v, want %v", got, want)
		}
	}
	store(1, 2)
	s.Lead(0)
	store(3, 4, 5)
	left("01", "02", "03-leaderless", "04-leaderless", "05-leaderless")
	s.Lead(1)
	store(6)
	left("02", "03-leaderless", "04-leaderless", "05-leaderless", "06")
	store(7)
	left("06", "07")
}

// A snapshot is stored once, and replaces one other, whenever the worker is killed.
func TestScheduledSnapshotAtEveryMoment(t *testing.T) {
	day := func(n int) string {
		return wire.ScheduledSnapshot + time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC).Format(wire.SnapshotTime)
	}
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node, fixture.Planes[1].Node}
		s.Stored[day(1)], s.Stored[day(2)] = "before", "before"
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		u := activitiesOf(s)
		u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 2}
		_, err := u.StoreSnapshot(ctx, StoreSnapshotInput{Ref: fixture.Ref, At: time.Date(2026, 1, 3, 2, 0, 0, 0, time.UTC), Scheduled: true})
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(s.Stored)); !slices.Equal(got, []string{day(2), day(3)}) {
			t.Errorf("left are %v", got)
		}
	})
}

// A stored snapshot is returned even if no control plane answers. If the cluster has been deleted,
// the snapshot is deleted, too.
func TestStoredSnapshotOfALostWorker(t *testing.T) {
	const name = "etcd/asked-20260101T000000.000Z"
	in := StoreSnapshotInput{Ref: fixture.Ref, At: time.Unix(1767225600, 0)}
	for _, tc := range []struct {
		what    string
		set     func(*fixture.Cluster)
		skipped string
		left    []string
	}{
		{what: "the control planes died", left: []string{name}, set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Err = fault.New(fault.Unavailable, "dial", "no answer")
			}
		}},
		{what: "the cluster was deleted", skipped: clusterEnds, set: func(s *fixture.Cluster) { s.Rec.Phase, s.Objects = cluster.PhaseDeleted, nil }},
		{what: "another has its name", skipped: clusterEnds, set: func(s *fixture.Cluster) { s.Rec.Ref.UID = "u2" }},
	} {
		t.Run(tc.what, func(t *testing.T) {
			s := fixture.New()
			s.Stored[name] = "before"
			tc.set(s)
			out, err := fixture.Act(t, activitiesOf(s).StoreSnapshot, in)
			fixture.WantType(t, err, "")
			if out.Skipped != tc.skipped || out.Node != "" || !slices.Equal(slices.Sorted(maps.Keys(s.Stored)), tc.left) {
				t.Errorf("%+v, stored %v", out, s.Stored)
			}
		})
	}
}

// Concurrent and delayed activities never delete the snapshot of the other, even if only one is
// kept.
func TestSnapshotsMakeRoomAtOnce(t *testing.T) {
	at := func(n int) time.Time { return time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC) }
	s := fixture.New()
	s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node}
	u := activitiesOf(s)
	u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 1}
	newest := wire.ScheduledSnapshot + at(2).Format(wire.SnapshotTime)
	for range 2 {
		s.Hook = func(method, _ string, after bool) error {
			if method == "put stream" && after {
				time.Sleep(time.Second) // both have stored theirs
			}
			return nil
		}
		fixture.WantType(t, fixture.Do(t, func(ctx context.Context, _ int) error {
			errs := make([]error, 2)
			var both sync.WaitGroup
			for i := range errs {
				both.Go(func() {
					_, errs[i] = u.StoreSnapshot(ctx, StoreSnapshotInput{Ref: fixture.Ref, At: at(i + 1), Scheduled: true})
				})
			}
			both.Wait()
			return errors.Join(errs...)
		}, 0), "")
		if _, ok := s.Stored[newest]; !ok {
			t.Fatalf("the newest is gone: %v", s.Stored)
		}
	}
	// The older activity was delayed after it had stored its snapshot, which a newer one has
	// replaced.
	s.Stored = map[string]string{newest: "newer"}
	fixture.WantType(t, fixture.Do(t, func(ctx context.Context, _ int) error {
		_, err := u.makeRoom(ctx, fixture.Ref, wire.ScheduledSnapshot+at(1).Format(wire.SnapshotTime))
		return err
	}, 0), "")
	if len(s.Stored) != 1 {
		t.Errorf("left are %v", s.Stored)
	}
}

func TestSnapshotEtcdIsTakenOnce(t *testing.T) {
	s := fixture.New()
	u := activitiesOf(s)
	in := SnapshotInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Name: "before"}
	s.Hook = func(method, _ string, after bool) error {
		if method == "snapshot" && after && s.Count("snapshot") == 1 {
			return fault.New(fault.Unavailable, "snapshot", "the stream broke")
		}
		return nil
	}
	_, err := fixture.Act(t, u.SnapshotEtcd, in)
	fixture.WantType(t, err, fault.Unavailable)
	if len(s.Stored) != 0 {
		t.Fatal("half a snapshot is kept")
	}
	first, err := fixture.Act(t, u.SnapshotEtcd, in)
	fixture.WantType(t, err, "")
	in.Target = fixture.Planes[1]
	again, err := fixture.Act(t, u.SnapshotEtcd, in)
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(first, again); diff != "" || s.Count("snapshot") != 2 || first.Bytes == 0 {
		t.Errorf("taken %d times: %s", s.Count("snapshot"), diff)
	}
}
