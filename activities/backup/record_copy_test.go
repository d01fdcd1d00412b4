package backup

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A store that was restored from an archive gets the record back that was copied beside the backups. No other store does.
func TestOutdatedRecordIsReplaced(t *testing.T) {
	key := backupPrefix(fixture.Ref) + "etcd/asked-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		// How far the copy is ahead of the record.
		epochs int
		time   time.Duration
		phase  cluster.Phase
		// bundle says that they have different ones.
		bundle bool
		// Whether a recovery, and a backup or a restore, replace the record.
		recovery, others bool
	}{
		"the same":                                 {},
		"the record is newer":                      {time: -time.Hour},
		"the copy is newer":                        {time: time.Hour, recovery: true},
		"secrets were rotated":                     {epochs: 2, time: time.Hour, recovery: true, others: true},
		"and the old record was written since":     {epochs: 2, time: -time.Hour, recovery: true, others: true},
		"secrets were rotated since the last copy": {epochs: -1, time: time.Hour},
		"an older release has rotated them":        {bundle: true, time: time.Hour, recovery: true, others: true},
		"the cluster is being deleted":             {epochs: 2, time: time.Hour, phase: cluster.PhaseDeleting},
	} {
		for _, caller := range []string{"recovery", "backup", "restore"} {
			t.Run(name+"/"+caller, func(t *testing.T) {
				s := fixture.New()
				s.Rec.Epoch, s.Rec.UpdatedAt = 5, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
				s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node}
				stores := newStores(s)
				open, _ := stores.Open(t.Context(), "")
				backups, copied := open.(*fakeStore), s.Rec
				copied.Epoch, copied.UpdatedAt, copied.SpecDigest = s.Rec.Epoch+tc.epochs, s.Rec.UpdatedAt.Add(tc.time), "copied"
				copied.Temporal, s.Rec.Temporal = cluster.TemporalNamespace{ID: "lost"}, cluster.TemporalNamespace{ID: "own", Since: s.Rec.UpdatedAt}
				if tc.bundle {
					copied.Pinned.Bundle = "rotated"
					s.Objects["rotated"] = s.Objects[s.Rec.Pinned.Bundle]
				}
				backups.bodies[key], backups.copies = "all", []cluster.Record{copied}
				if tc.phase != "" {
					s.Rec.Phase = tc.phase
				}
				b, e := backupsOf(s, stores, nil), activitiesOf(s)
				e.Stores = stores
				want, refusal := tc.others, fault.Kind("")
				call := func() (err error) {
					switch caller {
					case "recovery":
						var out FindBackupResult
						out, err = fixture.Act(t, b.FindBackup, FindBackupInput{Name: fixture.Ref.Name, Key: key})
						if want = tc.recovery; (out.Record.SpecDigest == "copied") != want {
							t.Errorf("it goes on with %q", out.Record.SpecDigest)
						}
					case "backup":
						_, err = fixture.Act(t, b.TakeBackup, TakeBackupInput{Ref: fixture.Ref, At: b.Now()})
						refusal = fault.NotYet
					default:
						_, err = fixture.Act(t, e.CheckSnapshot, CheckSnapshotInput{Ref: fixture.Ref, Snapshot: wire.SnapshotResult{Key: key}})
						refusal = fault.Unsafe
					}
					return err
				}
				err := call()
				if !want {
					refusal = ""
				}
				fixture.WantType(t, err, refusal)
				fixture.WantType(t, call(), "")
				if got := s.Rec.SpecDigest == "copied"; got != want || s.Rec.Temporal.ID != "own" {
					t.Errorf("replaced: %t, managed by %s", got, s.Rec.Temporal.ID)
				}
			})
		}
	}
}

// The record never names secrets that are not put back yet.
func TestOutdatedRecordAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error {
		copied := fixture.New().Rec
		copied.Epoch, copied.Pinned.Bundle = copied.Epoch+1, "rotated"
		c := recordCopies{fixture.Store{Cluster: s}, newStores(s), &fakeStore{
			copies: []cluster.Record{copied}, copied: map[string]secrets.Value{"rotated": secrets.NewValue([]byte("keys"))},
		}}
		_, err := c.catchUp(ctx, fixture.Ref, isLater)
		if fault.Is(err, fault.Conflict) { // the activity is repeated
			_, err = c.catchUp(ctx, fixture.Ref, isLater)
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if s.Rec.Pinned.Bundle != "rotated" || s.Objects["rotated"] != "keys" || s.Rev != fixture.New().Rev+1 {
			t.Errorf("revision %d has the bundle %q, with %q", s.Rev, s.Rec.Pinned.Bundle, s.Objects["rotated"])
		}
	})
}

// Epoch and time of a record only grow, whatever the clock of a worker says.
func TestRecordsAreOrdered(t *testing.T) {
	s := fixture.New()
	s.Rec.UpdatedAt = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r := &activities.Records{Store: fixture.Store{Cluster: s}, Now: func() time.Time { return time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC) }}
	for i, step := range []struct {
		change  func(*cluster.Record)
		secrets bool
	}{
		{func(rec *cluster.Record) { rec.Endpoint = "another" }, false},
		{func(rec *cluster.Record) { rec.Rotation = &cluster.Rotation{} }, true},
		{func(rec *cluster.Record) { rec.Pinned.Bundle = "another" }, true},
		{func(rec *cluster.Record) { rec.Rotation = nil }, true},
	} {
		before := s.Rec
		after, err := activities.SwapRecord(t.Context(), r.Store, r.Now, fixture.Ref,
			func(rec *cluster.Record) (bool, error) { step.change(rec); return true, nil })
		if err != nil || !isLater(after, before) || isLater(before, after) || hasLaterSecrets(after, before) != step.secrets {
			t.Errorf("step %d: from %d at %s to %d at %s, %v", i, before.Epoch, before.UpdatedAt, after.Epoch, after.UpdatedAt, err)
		}
	}
}
