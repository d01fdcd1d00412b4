package backup

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// timedStore has streams that were completed at one time.
type timedStore struct {
	activities.Store
	at time.Time
}

func (s timedStore) StreamTime(context.Context, cluster.Ref, string) (time.Time, error) {
	return s.at, nil
}

func TestCheckSnapshotTellsItsAge(t *testing.T) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	backup := backupPrefix(fixture.Ref) + "etcd/scheduled-20260101T000000.000Z"
	for key, want := range map[string]time.Time{backup: at.Add(time.Hour), "etcd/upgrade": at} {
		s := fixture.New()
		s.Rec.AheadSince, s.Stored = at, map[string]string{key: "all"}
		stores := newStores(s)
		present, _ := stores.Open(t.Context(), "")
		present.(*fakeStore).bodies[key] = "all"
		e := activitiesOf(s).Restores
		e.Stores, e.Store = stores, timedStore{Store: e.Store, at: at}
		out, err := fixture.Act(t, e.CheckSnapshot,
			CheckSnapshotInput{Ref: fixture.Ref, Snapshot: wire.SnapshotResult{Key: key, SHA256: cluster.Digest([]byte("all"))}})
		fixture.WantType(t, err, "")
		if !out.TakenBy.Equal(want) {
			t.Errorf("%s was taken by %v", key, out.TakenBy)
		}
	}
}

// After a change of spec.backup.where, a restore reads a backup from the former store that has it, and marks it there if it is damaged.
func TestReadSnapshotOfAFormerStore(t *testing.T) {
	const silent = "s3://silent"
	key := backupPrefix(fixture.Ref) + "etcd/scheduled-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		body   string // empty for none
		former []string
		want   fault.Kind
	}{
		"complete":                    {body: "all", former: []string{"s3://old", "s3://newer"}},
		"damaged":                     {body: "damaged", former: []string{"s3://old", "s3://newer"}, want: fault.Invalid},
		"another one does not answer": {body: "all", former: []string{"s3://old", silent}},
		"none has it":                 {former: []string{"s3://old"}, want: fault.NotFound},
		"one may have it":             {former: []string{silent, "s3://old"}, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Spec.Backup, s.Rec.Former.Backups = &cluster.Backup{Where: "s3://present"}, tc.former
			stores := newStores(s)
			stores.broken = silent
			open, _ := stores.Open(t.Context(), "s3://old")
			old := open.(*fakeStore)
			if tc.body != "" {
				old.bodies[key] = tc.body
			}
			u := activitiesOf(s)
			u.Stores = stores
			_, err := fixture.Act(t, u.CheckSnapshot, CheckSnapshotInput{Ref: fixture.Ref, Snapshot: wire.SnapshotResult{Key: key}})
			fixture.WantType(t, err, tc.want)
			if marked := old.proofs[key].Damage != ""; marked != (tc.want == fault.Invalid) {
				t.Errorf("marked as damaged: %v", marked)
			}
		})
	}
}
