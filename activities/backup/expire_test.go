package backup

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Scheduled backups make room for newer ones that are proven. Others stay, and so do those that the store protects.
func TestPruneBackups(t *testing.T) {
	at := func(n int) string { return time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC).Format(wire.SnapshotTime) }
	for name, tc := range map[string]struct {
		newest    string // the result of its check
		protected bool
		restoring string
		left      []string
		kept      int
	}{
		"the newest is proven":   {newest: "proven", left: []string{"asked-" + at(0), "scheduled-" + at(3), "scheduled-" + at(4)}},
		"the newest is not read": {left: []string{"asked-" + at(0), "scheduled-" + at(2), "scheduled-" + at(3), "scheduled-" + at(4)}},
		"the newest is damaged": {
			newest: "damaged", left: []string{"asked-" + at(0), "scheduled-" + at(2), "scheduled-" + at(3), "scheduled-" + at(4)},
		},
		"a restore loads one": {
			newest: "proven", restoring: "scheduled-" + at(1),
			left: []string{"asked-" + at(0), "scheduled-" + at(1), "scheduled-" + at(3), "scheduled-" + at(4)},
		},
		"the store protects them": {
			newest: "proven", protected: true,
			left: []string{"asked-" + at(0), "scheduled-" + at(1), "scheduled-" + at(2), "scheduled-" + at(3), "scheduled-" + at(4)}, kept: 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			stores := newStores(s)
			stores.protected, s.Rec.Restoring.Key = tc.protected, backupPrefix(fixture.Ref)+"etcd/"+tc.restoring
			open, _ := stores.Open(t.Context(), "")
			backups := open.(*fakeStore)
			for _, n := range []string{"asked-" + at(0), "scheduled-" + at(1), "scheduled-" + at(2), "scheduled-" + at(3), "scheduled-" + at(4)} {
				key := backupPrefix(fixture.Ref) + "etcd/" + n
				backups.bodies[key], backups.proofs[key] = "all", cluster.BackupProof{}
				if strings.HasSuffix(n, at(4)) && tc.newest != "proven" {
					delete(backups.proofs, key)
					if tc.newest != "" {
						backups.proofs[key] = cluster.BackupProof{Damage: tc.newest}
					}
				}
			}
			out, err := fixture.Act(t, backupsOf(s, stores, nil).PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
			fixture.WantType(t, err, "")
			var left []string
			for _, key := range plan.SortedKeys(backups.bodies) {
				left = append(left, strings.TrimPrefix(key, backupPrefix(fixture.Ref)+"etcd/"))
			}
			if !slices.Equal(left, tc.left) || out.Kept != tc.kept {
				t.Errorf("%+v, left are %v, want %v", out, left, tc.left)
			}
		})
	}
}

// After a change of spec.backup.where, backups in the new store replace those in the former one, which is forgotten when it has none.
func TestPruneBackupsInFormerStores(t *testing.T) {
	s := fixture.New()
	next := s.Rec.Spec
	next.Backup = &cluster.Backup{Where: "file:///new"}
	s.Rec.Former.Backups = cluster.FormerBackups(s.Rec, next)
	s.Rec.Spec = next
	stores := newStores(s)
	b := backupsOf(s, stores, nil)
	former, _ := stores.Open(t.Context(), "")
	present, _ := stores.Open(t.Context(), "file:///new")
	add := func(to BackupStore, kind string, hour int) {
		key := backupPrefix(fixture.Ref) + "etcd/" + kind + "-" + time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC).Format(wire.SnapshotTime)
		to.(*fakeStore).bodies[key], to.(*fakeStore).proofs[key] = "all", cluster.BackupProof{}
	}
	prune := func(in, left int, remembered ...string) PruneBackupsResult {
		t.Helper()
		out, err := fixture.Act(t, b.PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
		fixture.WantType(t, err, "")
		if n := len(former.(*fakeStore).bodies); n != left || len(present.(*fakeStore).bodies) != in || !slices.Equal(s.Rec.Former.Backups, remembered) {
			t.Errorf("%d are left of the former ones, want %d; %d present ones, want %d; remembered: %q", n, left, len(present.(*fakeStore).bodies), in,
				s.Rec.Former.Backups)
		}
		return out
	}
	add(former, "scheduled", 1)
	add(former, "scheduled", 2)
	add(present, "scheduled", 3)
	prune(1, 1, "")
	stores.broken = "file:///former"
	s.Rec.Former.Backups = append(s.Rec.Former.Backups, stores.broken)
	add(present, "scheduled", 4)
	if out := prune(2, 0, stores.broken); len(out.Unread) != 1 || !strings.Contains(out.Unread[0], "no answer") {
		t.Errorf("the result lacks the store that cannot be read: %+v", out)
	}
	add(former, "asked", 0)
	s.Rec.Former.Backups = []string{""}
	prune(2, 1, "")

	// The end of the cluster is the end of all.
	if err := activities.EndBackups(t.Context(), stores, s.Rec, b.Now().Add(-cluster.DefaultAfterDelete)); err != nil {
		t.Fatal(err)
	}
	s.Rec.Phase = cluster.PhaseDeleted
	_, err := fixture.Act(t, b.ExpireBackups, ExpireBackupsInput{})
	fixture.WantType(t, err, "")
	if n := len(former.(*fakeStore).bodies) + len(present.(*fakeStore).bodies); n > 0 {
		t.Errorf("%d backups are left", n)
	}
}

// The backup that tells when an etcd was last started stays until the next test is due. Otherwise each day has one.
func TestPruneBackupsKeepsTheTestedOne(t *testing.T) {
	s := fixture.New()
	stores := newStores(s)
	open, _ := stores.Open(t.Context(), "")
	backups := open.(*fakeStore)
	started := 0
	b := backupsOf(s, stores, func() error { started++; return nil })
	begin := b.Now()
	for i := range 15 * 4 {
		now := begin.Add(time.Duration(i) * 6 * time.Hour)
		b.Now = func() time.Time { return now }
		key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + now.Format(wire.SnapshotTime)
		backups.bodies[key] = "all"
		_, err := fixture.Act(t, b.CheckBackup, CheckBackupInput{Ref: fixture.Ref, Key: key})
		fixture.WantType(t, err, "")
		_, err = fixture.Act(t, b.PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
		fixture.WantType(t, err, "")
	}
	if started != 3 || len(backups.bodies) != 3 {
		t.Errorf("%d tests in 15 days, want 3; %d backups are left, want 2 and the tested one", started, len(backups.bodies))
	}
}

// The last backup before a database went back has writes that the later ones lack.
func TestPruneBackupsKeepsWhatADatabaseHasLost(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec.Datastore = cluster.DatastoreKine
	stores := newStores(s)
	open, _ := stores.Open(t.Context(), "")
	backups := open.(*fakeStore)
	var keys []string
	for minute, revision := range []int64{100, 200, 200 + leastRaise, 300 + leastRaise} {
		key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC).Format(wire.SnapshotTime)
		backups.bodies[key], backups.proofs[key] = "all", cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Revision: revision}}
		keys = append(keys, key)
	}
	_, err := fixture.Act(t, backupsOf(s, stores, nil).PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, "")
	if left, want := plan.SortedKeys(backups.bodies), []string{keys[1], keys[3]}; !slices.Equal(left, want) {
		t.Errorf("left are %v, want %v", left, want)
	}
}

// Two URLs may lead to one store, such as after a change of a parameter. No backup in it replaces itself.
func TestPruneBackupsOfOneStoreWithTwoURLs(t *testing.T) {
	s := fixture.New()
	s.Rec.Former.Backups, s.Rec.Spec.Backup = []string{"s3://one"}, &cluster.Backup{Where: "s3://one?ssetype=AES256"}
	stores := newStores(s)
	opened, _ := stores.Open(t.Context(), "s3://one")
	one := opened.(*fakeStore)
	stores.stores["s3://one?ssetype=AES256"] = one
	for hour := range 3 {
		key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC).Format(wire.SnapshotTime)
		one.bodies[key], one.proofs[key] = "all", cluster.BackupProof{}
	}
	_, err := fixture.Act(t, backupsOf(s, stores, nil).PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
	if fixture.WantType(t, err, ""); len(one.bodies) != 2 {
		t.Errorf("%d backups are left, want 2", len(one.bodies))
	}
}

// Backups outlive their cluster for the time in its spec, and for good if it was recovered.
func TestExpireBackups(t *testing.T) {
	var stores *fakeStores
	for name, tc := range map[string]struct {
		grace   time.Duration
		set     func(*fixture.Cluster)
		deleted bool
	}{
		"not yet":         {time.Hour, func(s *fixture.Cluster) { s.Rec.Phase = cluster.PhaseDeleted }, false},
		"due":             {0, func(s *fixture.Cluster) { s.Rec.Phase = cluster.PhaseDeleted }, true},
		"a later cluster": {0, func(s *fixture.Cluster) { s.Rec.Ref.UID = "later" }, true},
		"recovered":       {0, func(s *fixture.Cluster) { s.Rec.Phase = cluster.PhaseReady }, false},
		"recovered by another installation": {0, func(s *fixture.Cluster) {
			s.Rec.Phase = cluster.PhaseDeleted
			backups, _ := stores.Open(t.Context(), "file:///b")
			backups.(*fakeStore).bodies[backupPrefix(fixture.Ref)+"etcd/scheduled-20261101T120000.001Z"] = "all"
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			stores = newStores(s)
			b := backupsOf(s, stores, nil)
			s.Rec.Spec.Backup = &cluster.Backup{Where: "file:///b", AfterDelete: new(cluster.Duration(tc.grace))}
			open, _ := stores.Open(t.Context(), "file:///b")
			open.(*fakeStore).bodies[backupPrefix(fixture.Ref)+"etcd/asked-20260101T000000.000Z"] = "all"
			if err := activities.EndBackups(t.Context(), stores, s.Rec, b.Now()); err != nil {
				t.Fatal(err)
			}
			tc.set(s)
			for range 2 {
				_, err := fixture.Act(t, b.ExpireBackups, ExpireBackupsInput{})
				fixture.WantType(t, err, "")
			}
			if gone := len(open.(*fakeStore).bodies) == 0; gone != tc.deleted {
				t.Errorf("deleted: %v, want %v", gone, tc.deleted)
			}
		})
	}
}

// A store that does not answer keeps the backups in it and in older stores, but none in newer ones. They are tried again.
func TestExpireBackupsWithoutAFormerStore(t *testing.T) {
	all := []string{"s3://oldest", "s3://older", "s3://present"}
	for name, tc := range map[string]struct {
		broken    string
		recovered bool
		left      []string
		forgotten bool
	}{
		"the oldest":                {broken: "s3://oldest", left: all[:1]},
		"another":                   {broken: "s3://older", left: all[:2]},
		"the present one":           {broken: "s3://present", left: all},
		"the cluster was recovered": {broken: "s3://oldest", recovered: true, left: all, forgotten: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Phase = cluster.PhaseDeleted
			stores := newStores(s)
			b := backupsOf(s, stores, nil)
			for _, where := range all {
				open, _ := stores.Open(t.Context(), where)
				open.(*fakeStore).bodies[backupPrefix(fixture.Ref)+"etcd/asked-20260101T000000.000Z"] = "all"
			}
			if tc.recovered {
				stores.stores["s3://older"].bodies[backupPrefix(fixture.Ref)+"etcd/scheduled-20261101T120000.001Z"] = "all"
			}
			if err := stores.End(t.Context(),
				activities.EndedBackups{Ref: fixture.Ref, Where: all[2], Former: all[:2], At: b.Now(), Until: b.Now()}); err != nil {
				t.Fatal(err)
			}
			expire := func(want fault.Kind, left []string) {
				t.Helper()
				_, err := fixture.Act(t, b.ExpireBackups, ExpireBackupsInput{})
				fixture.WantType(t, err, want)
				have := slices.DeleteFunc(slices.Clone(all), func(where string) bool { return len(stores.stores[where].bodies) == 0 })
				if !slices.Equal(have, left) {
					t.Errorf("backups are left in %v, want %v", have, left)
				}
			}
			stores.broken = tc.broken
			if tc.forgotten {
				expire("", tc.left)
			} else {
				expire(fault.Unavailable, tc.left)
				stores.broken = ""
				expire("", nil)
			}
			if len(stores.ended) > 0 {
				t.Errorf("the note stays: %+v", stores.ended)
			}
		})
	}
}

// Backups that cannot be deleted do not keep those of other clusters.
func TestExpireBackupsOfOthers(t *testing.T) {
	s := fixture.New()
	s.Rec.Phase = cluster.PhaseDeleted
	stores := newStores(s)
	b := backupsOf(s, stores, nil)
	stores.broken = "s3://gone"
	for i, where := range []string{"s3://gone", "s3://there"} {
		if err := stores.End(t.Context(), activities.EndedBackups{Ref: cluster.Ref{Name: "demo", UID: string(rune('a' + i))}, Where: where}); err != nil {
			t.Fatal(err)
		}
	}
	_, err := fixture.Act(t, b.ExpireBackups, ExpireBackupsInput{})
	fixture.WantType(t, err, fault.Unavailable, "(uid a)")
	if len(stores.ended) != 1 || stores.ended[0].Ref.UID != "a" {
		t.Errorf("left are %+v", stores.ended)
	}
}

// A former store loses its last backup and is forgotten, whenever the worker is killed. The new store keeps its backups.
func TestPruneFormerStoresAtEveryMoment(t *testing.T) {
	const present = "file:///new"
	var stores *fakeStores
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Rec.Former.Backups, s.Rec.Spec.Backup = []string{""}, &cluster.Backup{Where: present}
		stores = newStores(s)
		for hour, where := range []string{"", "", present, present} {
			opened, _ := stores.Open(t.Context(), where)
			key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC).Format(wire.SnapshotTime)
			opened.(*fakeStore).bodies[key], opened.(*fakeStore).proofs[key] = "all", cluster.BackupProof{}
		}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		_, err := backupsOf(s, stores, nil).PruneBackups(ctx, PruneBackupsInput{Ref: fixture.Ref})
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if former, kept := len(stores.stores[""].bodies), len(stores.stores[present].bodies); former != 0 || kept != 2 || len(s.Rec.Former.Backups) > 0 {
			t.Errorf("the former store has %d backups, the new one %d, remembered are %q", former, kept, s.Rec.Former.Backups)
		}
	})
}
