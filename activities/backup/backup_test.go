package backup

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func missingPrograms() error { return fault.New(fault.NotFound, "start", "there are no programs") }

// A backup comes from a healthy follower, then from the leader, then from a member with problems, and last from one
// without a leader.
func TestTakeBackup(t *testing.T) {
	silent := fault.New(fault.Unavailable, "dial", "no answer")
	for name, tc := range map[string]struct {
		set        func(s *fixture.Cluster)
		without    []string
		from       string
		leaderless bool
		want       fault.Kind
	}{
		"a follower":         {set: func(*fixture.Cluster) {}, from: "demo-cp-1"}, // the second one leads
		"the other follower": {set: func(s *fixture.Cluster) { s.Alarms(live.EtcdAlarm{Type: cluster.AlarmCorrupt, Member: 1}) }, from: "demo-cp-3"},
		"the leader": {set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Err, s.Nodes["192.0.2.3"].Etcd.Learner = silent, true
		}, from: "demo-cp-2"},
		"after a damaged one": {set: func(*fixture.Cluster) {}, without: []string{"demo-cp-1"}, from: "demo-cp-3"},
		"without a leader": {set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Err, s.Nodes["192.0.2.2"].Err, s.Nodes["192.0.2.3"].Etcd.Leader = silent, silent, 0
		}, from: "demo-cp-3", leaderless: true},
		"none answers": {set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Err = silent
			}
		}, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			for _, p := range fixture.Planes {
				s.Rec.ControlPlanes = append(s.Rec.ControlPlanes, p.Node)
			}
			s.Rec.Spec.Backup = &cluster.Backup{Where: "s3://elsewhere"}
			tc.set(s)
			stores := newStores(s)
			b := backupsOf(s, stores, missingPrograms)
			in := TakeBackupInput{Ref: fixture.Ref, At: time.Unix(1767225600, 0), Without: tc.without}
			out, err := fixture.Act(t, b.TakeBackup, in)
			fixture.WantType(t, err, tc.want)
			if out.Node != tc.from || out.Leaderless != tc.leaderless || strings.HasSuffix(out.Backup.Name, wire.Leaderless) != tc.leaderless {
				t.Errorf("%+v", out)
			}
			if tc.want != "" {
				return
			}
			if p := stores.stores["s3://elsewhere"]; len(p.bodies) != 1 || len(p.copies) != 1 {
				t.Errorf("stored %v and %d copies of the record", p.bodies, len(p.copies))
			}
			for _, n := range s.Nodes {
				n.Err = silent
			}
			if again, err := fixture.Act(t, b.TakeBackup, in); err != nil || again.Backup != out.Backup || again.Node != "" {
				t.Errorf("repeated: %+v, %v", again, err)
			}
		})
	}
}

// What is wrong with a backup is stored beside it. A worker without etcd's programs, or with old ones, condemns none.
func TestCheckBackup(t *testing.T) {
	for name, tc := range map[string]struct {
		body          string
		start         func() error
		damage        string
		started       bool
		refused, lack bool
	}{
		"is complete":        {body: "all", start: func() error { return nil }, started: true},
		"no programs":        {body: "all", start: missingPrograms, lack: true},
		"an older etcd":      {body: "all", start: func() error { return fault.New(fault.Invalid, "start", "invalid downgrade") }, refused: true},
		"is damaged":         {body: "damaged", damage: "checksum"},
		"of another cluster": {body: "other", damage: "shop-cp-1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			stores := newStores(s)
			backups, _ := stores.Open(t.Context(), "")
			key := backupPrefix(fixture.Ref) + "etcd/asked-20260101T000000.000Z"
			backups.(*fakeStore).bodies[key] = tc.body
			b := backupsOf(s, stores, tc.start)
			for range 2 { // it may be repeated
				out, err := fixture.Act(t, b.CheckBackup, CheckBackupInput{Ref: fixture.Ref, Key: key})
				fixture.WantType(t, err, "")
				p := out.Backup.Proof
				if p == nil || (p.Damage == "") != (tc.damage == "") || !strings.Contains(p.Damage, tc.damage) || p.Started.IsZero() == tc.started ||
					(p.Refused != "") != tc.refused {
					t.Fatalf("%+v", p)
				}
			}
		})
	}
}

// A backup that turns out to be damaged is marked, so that the next restore takes another one. One that is not the one that is meant
// may be good.
func TestDamagedBackupIsMarked(t *testing.T) {
	key := backupPrefix(fixture.Ref) + "etcd/asked-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		body, sha256 string
		marked       bool
	}{
		"damaged":              {body: "damaged", marked: true},
		"of another cluster":   {body: "other", marked: true},
		"with another SHA-256": {body: "all", sha256: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			stores := newStores(s)
			open, _ := stores.Open(t.Context(), "")
			backups := open.(*fakeStore)
			backups.bodies[key] = tc.body
			u := activitiesOf(s)
			u.Stores = stores
			_, err := fixture.Act(t, u.CheckSnapshot, CheckSnapshotInput{Ref: fixture.Ref, Snapshot: wire.SnapshotResult{Key: key, SHA256: tc.sha256}})
			fixture.WantType(t, err, fault.Invalid)
			if damage := backups.proofs[key].Damage; (damage != "") != tc.marked {
				t.Errorf("its damage is %q", damage)
			}
			if !tc.marked {
				return
			}
			delete(backups.proofs, key)
			_, err = fixture.Act(t, backupsOf(s, stores, nil).FindBackup, FindBackupInput{Name: fixture.Ref.Name, Key: key})
			fixture.WantType(t, err, fault.Invalid)
			if backups.proofs[key].Damage == "" {
				t.Error("a recovery does not mark it")
			}
		})
	}
}

// A backup is found by the cluster that it is of, whatever has its name since then. A cluster that was deleted does not become
// ready by that, and its backups stay for some days.
func TestFindBackup(t *testing.T) {
	key := backupPrefix(fixture.Ref) + "etcd/asked-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		uid   string
		phase cluster.Phase
		want  fault.Kind
	}{
		"a lost cluster":                        {fixture.Ref.UID, cluster.PhaseReady, ""},
		"a deleted cluster":                     {fixture.Ref.UID, cluster.PhaseDeleted, ""},
		"a deleted cluster whose name is used":  {"later", cluster.PhaseReady, fault.Conflict},
		"a deleted cluster whose name was used": {"later", cluster.PhaseDeleted, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			stores := newStores(s)
			open, _ := stores.Open(t.Context(), "")
			backups := open.(*fakeStore)
			backups.bodies[key] = "all"
			unfinished := s.Rec
			unfinished.Recovery = &cluster.Recovery{ID: "earlier", Key: "another"}
			unfinished.Owner, s.Rec.Owner = cluster.Owner{Source: "first"}, cluster.Owner{Source: "last"}
			backups.copies = []cluster.Record{unfinished}
			b := backupsOf(s, stores, nil)
			if err := stores.End(t.Context(), activities.EndedBackups{Ref: fixture.Ref, Until: b.Now().Add(time.Minute)}); err != nil {
				t.Fatal(err)
			}
			s.Rec.Ref.UID, s.Rec.Phase = tc.uid, tc.phase
			for range 2 {
				out, err := fixture.Act(t, b.FindBackup, FindBackupInput{Name: fixture.Ref.Name, Key: key})
				fixture.WantType(t, err, tc.want)
				if err != nil {
					return
				}
				if out.Record.Ref != fixture.Ref || s.Rec.Ref != fixture.Ref || s.Rec.Recovers() {
					t.Errorf("found %+v, recorded is %+v", out.Record, s.Rec)
				}
			}
			deleted := tc.phase == cluster.PhaseDeleted
			owner := cluster.Owner{Source: map[bool]string{false: "first", true: "last"}[tc.uid == fixture.Ref.UID], Recovered: deleted}
			if s.Rec.Owner != owner {
				t.Errorf("the owner is %#v, not %#v", s.Rec.Owner, owner)
			}
			if want := map[bool]cluster.Phase{false: cluster.PhaseReady, true: cluster.PhaseFailed}[deleted]; s.Rec.Phase != want {
				t.Errorf("it is %s, not %s", s.Rec.Phase, want)
			}
			if prolonged := stores.ended[0].Until.After(b.Now().Add(time.Hour)); prolonged != deleted {
				t.Errorf("the backups stay until %s", stores.ended[0].Until)
			}
		})
	}
}

// A backup is stored, checked and makes room once, whenever the worker is killed.
func TestBackupAtEveryMoment(t *testing.T) {
	var stores *fakeStores
	at := func(n int) time.Time { return time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC) }
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node, fixture.Planes[1].Node}
		stores = newStores(s)
		backups, _ := stores.Open(t.Context(), "")
		for n := range 2 {
			key := backupPrefix(fixture.Ref) + "etcd/scheduled-" + at(n).Format(wire.SnapshotTime)
			backups.(*fakeStore).bodies[key], backups.(*fakeStore).proofs[key] = "all", cluster.BackupProof{}
		}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		b := backupsOf(s, stores, missingPrograms)
		out, err := b.TakeBackup(ctx, TakeBackupInput{Ref: fixture.Ref, At: at(2), Scheduled: true})
		if err == nil {
			_, err = b.CheckBackup(ctx, CheckBackupInput{Ref: fixture.Ref, Key: out.Backup.Key})
		}
		if err == nil {
			_, err = b.PruneBackups(ctx, PruneBackupsInput{Ref: fixture.Ref})
		}
		return err
	}, func(t *testing.T, _ *fixture.Cluster) {
		t.Helper()
		backups, _ := stores.Open(t.Context(), "")
		all, err := backups.Backups(t.Context(), fixture.Ref)
		if err != nil || len(all) != 2 || !all[0].At.Equal(at(1)) || !all[1].Requested.Equal(at(2)) || !all[1].Proven() {
			t.Errorf("left are %+v, %v", all, err)
		}
	})
}

func (s *backupSchedule) BackupSchedule(context.Context, cluster.Ref) (BackupSchedule, error) {
	return s.now, s.err
}

func (s *backupSchedule) EnsureBackups(_ context.Context, _ cluster.Ref, every time.Duration) error {
	s.made = every
	return nil
}
