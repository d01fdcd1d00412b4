package activities

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// TestStoreSnapshot stores snapshots of control planes in all states. Those with a leader are tried
// first, then the others; if none answers, that is an error.
func TestStoreSnapshot(t *testing.T) {
	silent := fault.New(fault.Unavailable, "dial", "no answer")
	// demo-cp-2 is the leader, which is asked after the followers.
	for name, tc := range map[string]struct {
		set  func(s *clusterFixture)
		from string
		want fault.Kind
	}{
		"all are well":            {func(*clusterFixture) {}, "demo-cp-1", ""},
		"one is silent":           {func(s *clusterFixture) { s.nodes["192.0.2.1"].err = silent }, "demo-cp-3", ""},
		"one has lost its leader": {func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd.Leader = 0 }, "demo-cp-3", ""},
		"one is left, without quorum": {func(s *clusterFixture) {
			s.nodes["192.0.2.1"].err, s.nodes["192.0.2.2"].err, s.nodes["192.0.2.3"].etcd.Leader = silent, silent, 0
		}, "demo-cp-3", ""},
		"a stream breaks": {func(s *clusterFixture) {
			s.hook = func(method, address string, after bool) error {
				if method == "snapshot" && after && address == "192.0.2.1" {
					return fault.New(fault.Unavailable, "snapshot", "the stream broke")
				}
				return nil
			}
		}, "demo-cp-3", ""},
		"none answers": {func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.err = silent
			}
		}, "", fault.Unavailable},
		"etcd runs nowhere": {func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.etcd = cluster.EtcdHealth{}
			}
		}, "", fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			for _, p := range planes {
				s.rec.ControlPlanes = append(s.rec.ControlPlanes, p.Node)
			}
			tc.set(s)
			out, err := act(t, s.upgrades().StoreSnapshot, StoreSnapshotInput{Ref: testRef, At: time.Unix(1767225600, 0)})
			wantType(t, err, tc.want)
			key := "etcd/asked-20260101T000000.000Z"
			if out.Leaderless {
				key += "-leaderless"
			}
			if out.Leaderless != (name == "one is left, without quorum") || out.Node != tc.from || tc.from != "" && s.streams[key] != canary+" snapshot of "+
				tc.from {
				t.Errorf("%+v, stored %v", out, s.streams)
			}
			if tc.from == "" && len(s.streams) > 0 {
				t.Errorf("stored %v", s.streams)
			}
		})
	}
}

// TestScheduledSnapshotsMakeRoom checks that scheduled snapshots replace the oldest ones of their
// kind, and no others.
func TestScheduledSnapshotsMakeRoom(t *testing.T) {
	const asked, upgrade = "etcd/asked-20250101T000000Z", "etcd/upgrade-1-1"
	day := func(n int) time.Time { return time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC) }
	stored := func(n int) string { return scheduledSnapshot + day(n).Format(snapshotTime) }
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
			s := newFixture()
			s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node}
			s.rec.Phase = tc.phase
			for _, key := range []string{asked, upgrade, stored(1), stored(2), stored(3)} {
				s.streams[key] = "before"
			}
			s.hook = func(method, _ string, after bool) error {
				if tc.breaks != "" && method == "snapshot" && after {
					return fault.New(tc.breaks, "snapshot", "the stream broke")
				}
				return nil
			}
			u := s.upgrades()
			u.Settings = tc.settings
			for range 2 { // it may be repeated
				_, err := act(t, u.StoreSnapshot, StoreSnapshotInput{Ref: testRef, At: day(tc.at), Scheduled: true})
				wantType(t, err, tc.breaks)
			}
			got, want := slices.Sorted(maps.Keys(s.streams)), slices.Sorted(slices.Values(append(tc.left, asked, upgrade)))
			if !slices.Equal(got, want) {
				t.Errorf("left are %v, want %v", got, want)
			}
		})
	}
}

// Without a leader no snapshot is deleted, however many there are. They are deleted together with
// the others of their time.
func TestLeaderlessSnapshotsRemoveNone(t *testing.T) {
	s := newFixture()
	s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node}
	u := s.upgrades()
	u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 2}
	store := func(days ...int) {
		t.Helper()
		for _, n := range days {
			_, err := act(t, u.StoreSnapshot, StoreSnapshotInput{Ref: testRef, At: time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC), Scheduled: true})
			wantType(t, err, "")
		}
	}
	left := func(want ...string) {
		t.Helper()
		var got []string
		for _, name := range slices.Sorted(maps.Keys(s.streams)) {
			got = append(got, strings.Replace(strings.TrimPrefix(name, scheduledSnapshot+"202601"), "T020000.000Z", "", 1))
		}
		if !slices.Equal(got, want) {
			t.Errorf("left are %v, want %v", got, want)
		}
	}
	store(1, 2)
	s.lead(0)
	store(3, 4, 5)
	left("01", "02", "03-leaderless", "04-leaderless", "05-leaderless")
	s.lead(1)
	store(6)
	left("02", "03-leaderless", "04-leaderless", "05-leaderless", "06")
	store(7)
	left("06", "07")
}

// A snapshot is stored once, and replaces one other, whenever the worker is killed.
func TestScheduledSnapshotAtEveryMoment(t *testing.T) {
	day := func(n int) string {
		return scheduledSnapshot + time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC).Format(snapshotTime)
	}
	everyMoment(t, func() *clusterFixture {
		s := newFixture()
		s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node, planes[1].Node}
		s.streams[day(1)], s.streams[day(2)] = "before", "before"
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		u := s.upgrades()
		u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 2}
		_, err := u.StoreSnapshot(ctx, StoreSnapshotInput{Ref: testRef, At: time.Date(2026, 1, 3, 2, 0, 0, 0, time.UTC), Scheduled: true})
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(s.streams)); !slices.Equal(got, []string{day(2), day(3)}) {
			t.Errorf("left are %v", got)
		}
	})
}

// A stored snapshot is returned even if no control plane answers. If the cluster has been deleted,
// the snapshot is deleted, too.
func TestStoredSnapshotOfALostWorker(t *testing.T) {
	const name = "etcd/asked-20260101T000000.000Z"
	in := StoreSnapshotInput{Ref: testRef, At: time.Unix(1767225600, 0)}
	for _, tc := range []struct {
		what    string
		set     func(*clusterFixture)
		skipped string
		left    []string
	}{
		{what: "the control planes died", left: []string{name}, set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.err = fault.New(fault.Unavailable, "dial", "no answer")
			}
		}},
		{what: "the cluster was deleted", skipped: clusterEnds, set: func(s *clusterFixture) { s.rec.Phase, s.objects = cluster.PhaseDeleted, nil }},
		{what: "another has its name", skipped: clusterEnds, set: func(s *clusterFixture) { s.rec.Ref.UID = "u2" }},
	} {
		t.Run(tc.what, func(t *testing.T) {
			s := newFixture()
			s.streams[name] = "before"
			tc.set(s)
			out, err := act(t, s.upgrades().StoreSnapshot, in)
			wantType(t, err, "")
			if out.Skipped != tc.skipped || out.Node != "" || !slices.Equal(slices.Sorted(maps.Keys(s.streams)), tc.left) {
				t.Errorf("%+v, stored %v", out, s.streams)
			}
		})
	}
}

// Concurrent and delayed activities never delete the snapshot of the other, even if only one is
// kept.
func TestSnapshotsMakeRoomAtOnce(t *testing.T) {
	at := func(n int) time.Time { return time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC) }
	s := newFixture()
	s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node}
	u := s.upgrades()
	u.Settings = SnapshotSettings{Interval: time.Hour, Keep: 1}
	newest := scheduledSnapshot + at(2).Format(snapshotTime)
	for range 2 {
		s.hook = func(method, _ string, after bool) error {
			if method == "put stream" && after {
				time.Sleep(time.Second) // both have stored theirs
			}
			return nil
		}
		wantType(t, do(t, func(ctx context.Context, _ int) error {
			errs := make([]error, 2)
			var both sync.WaitGroup
			for i := range errs {
				both.Go(func() {
					_, errs[i] = u.StoreSnapshot(ctx, StoreSnapshotInput{Ref: testRef, At: at(i + 1), Scheduled: true})
				})
			}
			both.Wait()
			return errors.Join(errs...)
		}, 0), "")
		if _, ok := s.streams[newest]; !ok {
			t.Fatalf("the newest is gone: %v", s.streams)
		}
	}
	// The older activity was delayed after it had stored its snapshot, which a newer one has
	// replaced.
	s.streams = map[string]string{newest: "newer"}
	wantType(t, do(t, func(ctx context.Context, _ int) error {
		_, err := u.makeRoom(ctx, testRef, scheduledSnapshot+at(1).Format(snapshotTime))
		return err
	}, 0), "")
	if len(s.streams) != 1 {
		t.Errorf("left are %v", s.streams)
	}
}

// ended counts deleted schedules.
type ended struct {
	Schedules
	BackupSchedules
	n int
}

func (e *ended) DeleteSchedule(context.Context, cluster.Ref) error {
	e.n++
	return nil
}

func (e *ended) DeleteBackups(context.Context, cluster.Ref) error {
	e.n++
	return nil
}

// A delayed activity that deletes a cluster keeps the schedules of a new cluster with the same
// name.
func TestSchedulesOfALaterCluster(t *testing.T) {
	for uid, want := range map[string]int{testRef.UID: 2, "later": 0} {
		s, e := newFixture(), &ended{}
		s.rec.Ref.UID = uid
		sweeps := &Sweeps{Store: fixtureStore{clusterFixture: s}, Schedules: e, Backups: e}
		wantType(t, do(t, sweeps.DeleteSweep, EnsureSweepInput{Ref: testRef}), "")
		if e.n != want {
			t.Errorf("record of %s: ended %d schedules, want %d", uid, e.n, want)
		}
	}
}
