package activities

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// backupsOf returns the activities of a fixture with a place of its own.
func backupsOf(s *clusterFixture, stores *fakeStores, start func() error) *Backups {
	return &Backups{
		Store: fixtureStore{clusterFixture: s}, Stores: stores, Files: plainFiles{start}, Machines: s,
		Settings: BackupSettings{Every: time.Hour, Keep: cluster.BackupKeep{Hourly: 2}},
		Now:      func() time.Time { return time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC) },
	}
}

func missingPrograms() error { return fault.New(fault.NotFound, "start", "there are no programs") }

// A backup comes from a healthy follower, then from the leader, then from a member with problems, and last from one
// without a leader.
func TestTakeBackup(t *testing.T) {
	silent := fault.New(fault.Unavailable, "dial", "no answer")
	for name, tc := range map[string]struct {
		set        func(s *clusterFixture)
		without    []string
		from       string
		leaderless bool
		want       fault.Kind
	}{
		"a follower":         {set: func(*clusterFixture) {}, from: "demo-cp-1"}, // the second one leads
		"the other follower": {set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd.Errors = []string{"NOSPACE"} }, from: "demo-cp-3"},
		"the leader": {set: func(s *clusterFixture) {
			s.nodes["192.0.2.1"].err, s.nodes["192.0.2.3"].etcd.Learner = silent, true
		}, from: "demo-cp-2"},
		"after a damaged one": {set: func(*clusterFixture) {}, without: []string{"demo-cp-1"}, from: "demo-cp-3"},
		"without a leader": {set: func(s *clusterFixture) {
			s.nodes["192.0.2.1"].err, s.nodes["192.0.2.2"].err, s.nodes["192.0.2.3"].etcd.Leader = silent, silent, 0
		}, from: "demo-cp-3", leaderless: true},
		"none answers": {set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.err = silent
			}
		}, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			for _, p := range planes {
				s.rec.ControlPlanes = append(s.rec.ControlPlanes, p.Node)
			}
			s.rec.Spec.Backup = &cluster.Backup{Where: "s3://elsewhere"}
			tc.set(s)
			stores := newStores(s)
			b := backupsOf(s, stores, missingPrograms)
			in := TakeBackupInput{Ref: testRef, At: time.Unix(1767225600, 0), Without: tc.without}
			out, err := act(t, b.TakeBackup, in)
			wantType(t, err, tc.want)
			if out.Node != tc.from || out.Leaderless != tc.leaderless || strings.HasSuffix(out.Backup.Name, leaderless) != tc.leaderless {
				t.Errorf("%+v", out)
			}
			if tc.want != "" {
				return
			}
			if p := stores.stores["s3://elsewhere"]; len(p.bodies) != 1 || len(p.copies) != 1 {
				t.Errorf("stored %v and %d copies of the record", p.bodies, len(p.copies))
			}
			for _, n := range s.nodes {
				n.err = silent
			}
			if again, err := act(t, b.TakeBackup, in); err != nil || again.Backup != out.Backup || again.Node != "" {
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
			s := newFixture()
			stores := newStores(s)
			backups, _ := stores.Open(t.Context(), "")
			key := backupPrefix(testRef) + "etcd/asked-20260101T000000.000Z"
			backups.(*fakeStore).bodies[key] = tc.body
			b := backupsOf(s, stores, tc.start)
			for range 2 { // it may be repeated
				out, err := act(t, b.CheckBackup, CheckBackupInput{Ref: testRef, Key: key})
				wantType(t, err, "")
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
	key := backupPrefix(testRef) + "etcd/asked-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		body, sha256 string
		marked       bool
	}{
		"damaged":              {body: "damaged", marked: true},
		"of another cluster":   {body: "other", marked: true},
		"with another SHA-256": {body: "all", sha256: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			stores := newStores(s)
			open, _ := stores.Open(t.Context(), "")
			backups := open.(*fakeStore)
			backups.bodies[key] = tc.body
			u := s.upgrades()
			u.Stores = stores
			_, err := act(t, u.CheckSnapshot, CheckSnapshotInput{Ref: testRef, Snapshot: SnapshotResult{Key: key, SHA256: tc.sha256}})
			wantType(t, err, fault.Invalid)
			if damage := backups.proofs[key].Damage; (damage != "") != tc.marked {
				t.Errorf("its damage is %q", damage)
			}
			if !tc.marked {
				return
			}
			delete(backups.proofs, key)
			_, err = act(t, backupsOf(s, stores, nil).FindBackup, FindBackupInput{Name: testRef.Name, Key: key})
			wantType(t, err, fault.Invalid)
			if backups.proofs[key].Damage == "" {
				t.Error("a recovery does not mark it")
			}
		})
	}
}

// A backup is found by the cluster that it is of, whatever has its name since then. A cluster that was deleted does not become
// ready by that, and its backups stay for some days.
func TestFindBackup(t *testing.T) {
	key := backupPrefix(testRef) + "etcd/asked-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		uid   string
		phase cluster.Phase
		want  fault.Kind
	}{
		"a lost cluster":                        {testRef.UID, cluster.PhaseReady, ""},
		"a deleted cluster":                     {testRef.UID, cluster.PhaseDeleted, ""},
		"a deleted cluster whose name is used":  {"later", cluster.PhaseReady, fault.Conflict},
		"a deleted cluster whose name was used": {"later", cluster.PhaseDeleted, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			stores := newStores(s)
			open, _ := stores.Open(t.Context(), "")
			backups := open.(*fakeStore)
			backups.bodies[key] = "all"
			unfinished := s.rec
			unfinished.Recovery = &cluster.Recovery{ID: "earlier", Key: "another"}
			unfinished.Owner, s.rec.Owner = cluster.Owner{Source: "first"}, cluster.Owner{Source: "last"}
			backups.copies = []cluster.Record{unfinished}
			b := backupsOf(s, stores, nil)
			if err := stores.End(t.Context(), EndedBackups{Ref: testRef, Until: b.Now().Add(time.Minute)}); err != nil {
				t.Fatal(err)
			}
			s.rec.Ref.UID, s.rec.Phase = tc.uid, tc.phase
			for range 2 {
				out, err := act(t, b.FindBackup, FindBackupInput{Name: testRef.Name, Key: key})
				wantType(t, err, tc.want)
				if err != nil {
					return
				}
				if out.Record.Ref != testRef || s.rec.Ref != testRef || s.rec.Recovers() {
					t.Errorf("found %+v, recorded is %+v", out.Record, s.rec)
				}
			}
			deleted := tc.phase == cluster.PhaseDeleted
			owner := cluster.Owner{Source: map[bool]string{false: "first", true: "last"}[tc.uid == testRef.UID], Recovered: deleted}
			if s.rec.Owner != owner {
				t.Errorf("the owner is %#v, not %#v", s.rec.Owner, owner)
			}
			if want := map[bool]cluster.Phase{false: cluster.PhaseReady, true: cluster.PhaseFailed}[deleted]; s.rec.Phase != want {
				t.Errorf("it is %s, not %s", s.rec.Phase, want)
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
	everyMoment(t, func() *clusterFixture {
		s := newFixture()
		s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node, planes[1].Node}
		stores = newStores(s)
		backups, _ := stores.Open(t.Context(), "")
		for n := range 2 {
			key := backupPrefix(testRef) + "etcd/scheduled-" + at(n).Format(snapshotTime)
			backups.(*fakeStore).bodies[key], backups.(*fakeStore).proofs[key] = "all", cluster.BackupProof{}
		}
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		b := backupsOf(s, stores, missingPrograms)
		out, err := b.TakeBackup(ctx, TakeBackupInput{Ref: testRef, At: at(2), Scheduled: true})
		if err == nil {
			_, err = b.CheckBackup(ctx, CheckBackupInput{Ref: testRef, Key: out.Backup.Key})
		}
		if err == nil {
			_, err = b.PruneBackups(ctx, PruneBackupsInput{Ref: testRef})
		}
		return err
	}, func(t *testing.T, _ *clusterFixture) {
		t.Helper()
		backups, _ := stores.Open(t.Context(), "")
		all, err := backups.Backups(t.Context(), testRef)
		if err != nil || len(all) != 2 || !all[0].At.Equal(at(1)) || !all[1].At.Equal(at(2)) || !all[1].Proven() {
			t.Errorf("left are %+v, %v", all, err)
		}
	})
}

// The Node objects of a restored cluster are as old as its backup: those of lost machines are deleted when Kubernetes has noticed
// their silence. A ready one stays, and so does one that Ichor has not named.
func TestDeleteLostNodes(t *testing.T) {
	s := newFixture()
	s.machines = s.machines[3:]
	s.objectsOf["demo-cp-2"].Ready = false
	s.objectsOf["own"] = &cluster.KubeNode{Name: "own"}
	noticed := func(ctx context.Context, in DeleteLostNodesInput) (DeleteLostNodesResult, error) {
		time.AfterFunc(100*time.Millisecond, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.objectsOf["demo-cp-1"].Ready = false
		})
		return s.upgrades().DeleteLostNodes(ctx, in)
	}
	out, err := act(t, noticed, DeleteLostNodesInput{Ref: testRef})
	wantType(t, err, "")
	if want := []string{"demo-cp-2", "demo-cp-1"}; !slices.Equal(out.Deleted, want) {
		t.Errorf("deleted %v, want %v", out.Deleted, want)
	}
	if s.objectsOf["demo-cp-3"] == nil || s.objectsOf["own"] == nil {
		t.Errorf("left are %v", sortedKeys(s.objectsOf))
	}
}

func (k fixtureKube) DeleteNode(_ context.Context, n cluster.NodeID) error {
	return k.write("delete node", n.Name, func() error {
		delete(k.objectsOf, n.Name)
		return nil
	})
}

// backupSchedule is the schedule of a cluster's backups.
type backupSchedule struct {
	BackupSchedules
	now BackupSchedule
	err error
	// made is the interval of the one that was created or updated.
	made time.Duration
}

func (s *backupSchedule) BackupSchedule(context.Context, cluster.Ref) (BackupSchedule, error) {
	return s.now, s.err
}

func (s *backupSchedule) EnsureBackups(_ context.Context, _ cluster.Ref, every time.Duration) error {
	s.made = every
	return nil
}

// That a cluster is not backed up any more is noticed without a run of its schedule, which may be paused or missing.
func TestOverdue(t *testing.T) {
	now := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	ago := func(hours int) time.Time { return now.Add(-time.Duration(hours) * time.Hour) }
	old := &cluster.StoppedBackups{Last: ago(3)}
	for name, tc := range map[string]struct {
		last     time.Time // of the backups
		schedule backupSchedule
		change   func(*clusterFixture, *fakeStores)
		known    *cluster.StoppedBackups
		want     *cluster.StoppedBackups
		made     time.Duration
	}{
		"backed up": {last: ago(1)},
		"too old":   {last: ago(3), want: old},
		"paused": {
			last: ago(2), schedule: backupSchedule{now: BackupSchedule{Paused: "paused"}},
			want: &cluster.StoppedBackups{Last: ago(2), Paused: "paused"},
		},
		"over":           {last: ago(1), known: old},
		"just recovered": {last: ago(9), schedule: backupSchedule{now: BackupSchedule{Created: ago(1)}}},
		"the schedule is missing": {
			last: ago(9), schedule: backupSchedule{err: fault.New(fault.NotFound, "read", "there is none")}, known: old, want: old, made: time.Hour,
		},
		"the interval becomes shorter": {last: ago(3), schedule: backupSchedule{now: BackupSchedule{Every: 24 * time.Hour}}, made: time.Hour},
		"the interval becomes longer": {
			last: ago(3), schedule: backupSchedule{now: BackupSchedule{Every: time.Minute}}, known: old, want: old, made: time.Hour,
			change: func(s *clusterFixture, _ *fakeStores) {
				s.rec.Spec.Backup = &cluster.Backup{Every: cluster.Duration(time.Hour)}
			},
		},
		"another worker has a shorter interval": {last: ago(1), schedule: backupSchedule{now: BackupSchedule{Every: time.Minute}}},
		"the schedule is of an older release": {
			last: ago(9), schedule: backupSchedule{now: BackupSchedule{Outdated: true}}, made: time.Hour,
		},
		"Temporal does not answer": {last: ago(9), schedule: backupSchedule{err: fault.New(fault.Unavailable, "read", "no answer")}, known: old, want: old},
		"the store does not answer": {
			change: func(s *clusterFixture, stores *fakeStores) {
				s.rec.Spec.Backup, stores.broken = &cluster.Backup{Where: "s3://elsewhere"}, "s3://elsewhere"
			},
			known: old, want: old,
		},
		"a new schedule has made none yet": {
			last: ago(3), schedule: backupSchedule{now: BackupSchedule{Created: ago(1)}}, known: old, want: old,
		},
		"the schedule cannot be read": {
			last: ago(1), schedule: backupSchedule{err: fault.New(fault.Unauthorized, "read", "refused")},
			want: &cluster.StoppedBackups{Unread: "read: refused"},
		},
		"it can be read again": {last: ago(1), known: &cluster.StoppedBackups{Unread: "read: refused"}},
		"the store is new": {last: ago(1), change: func(s *clusterFixture, _ *fakeStores) {
			s.rec.Spec.Backup, s.rec.FormerBackups = &cluster.Backup{Where: "s3://new"}, []string{""}
		}},
		"switched off":        {last: ago(9), known: old, change: func(s *clusterFixture, _ *fakeStores) { s.rec.Spec.Backup = &cluster.Backup{Off: true} }},
		"it is being deleted": {last: ago(9), known: old, change: func(s *clusterFixture, _ *fakeStores) { s.rec.Phase = cluster.PhaseDeleting }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			s.rec.Phase = cluster.PhaseReady
			stores := newStores(s)
			if tc.change != nil {
				tc.change(s, stores)
			}
			b := backupsOf(s, stores, missingPrograms)
			if tc.schedule.now.Every == 0 {
				tc.schedule.now.Every = time.Hour
			}
			b.Schedules = &tc.schedule
			if !tc.last.IsZero() {
				kept, err := stores.Open(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				key := backupPrefix(testRef) + scheduledSnapshot + tc.last.Format(snapshotTime)
				kept.(*fakeStore).bodies[key], kept.(*fakeStore).proofs[key] = "x", cluster.BackupProof{At: tc.last}
			}
			got, err := act(t, func(ctx context.Context, ref cluster.Ref) (*cluster.StoppedBackups, error) {
				return Overdue(ctx, b, ref, tc.known), nil
			}, testRef)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || tc.schedule.made != tc.made {
				t.Errorf("created or updated a schedule with %s, want %s\n%s", tc.schedule.made, tc.made, diff)
			}
		})
	}
}
