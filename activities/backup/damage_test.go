package backup

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A backup is proven before the test of the week begins, and stays so if that cannot be done.
func TestBackupIsProvenBeforeItsTest(t *testing.T) {
	s := fixture.New()
	stores := newStores(s)
	open, _ := stores.Open(t.Context(), "")
	backups, key := open.(*fakeStore), backupPrefix(fixture.Ref)+"etcd/asked-20260101T000000.000Z"
	backups.bodies[key] = "all"
	b := backupsOf(s, stores, func() error {
		if backups.proofs[key].Keys == 0 {
			t.Error("a worker that is killed now leaves it unproven")
		}
		return fault.New(fault.Unavailable, "start", "no room")
	})
	out, err := fixture.Act(t, b.CheckBackup, CheckBackupInput{Ref: fixture.Ref, Key: key})
	if p := backups.proofs[key]; err != nil || !out.Backup.Usable() || out.NotStarted != "no room" || p.Untested != "no room" || p.Refused != "" {
		t.Errorf("%+v, %v; stored is %+v", out, err, p)
	}
}

// While etcd has the alarm CORRUPT, the last backups from before it stay.
func TestCorruptBackupsReplaceNone(t *testing.T) {
	s := fixture.New()
	stores := newStores(s)
	open, _ := stores.Open(t.Context(), "")
	backups := open.(*fakeStore)
	var keys []string
	for n := range 4 {
		key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC).Format(wire.SnapshotTime)
		var proof cluster.BackupProof
		if n > 1 {
			proof.Alarms = []string{cluster.AlarmCorrupt}
		}
		backups.bodies[key], backups.proofs[key], keys = "all", proof, append(keys, key)
	}
	_, err := fixture.Act(t, backupsOf(s, stores, nil).PruneBackups, PruneBackupsInput{Ref: fixture.Ref})
	if got := plan.SortedKeys(backups.bodies); err != nil || !slices.Equal(got, keys) {
		t.Errorf("left are %v, %v", got, err)
	}
}

func TestBackupWithoutLeaderHasTheNewestData(t *testing.T) {
	s := fixture.New()
	for i, p := range fixture.Planes {
		s.Rec.ControlPlanes = append(s.Rec.ControlPlanes, p.Node)
		n := s.Nodes[p.Node.Address]
		n.Etcd.Leader, n.Etcd.Applied = 0, []uint64{7, 900, 800}[i]
	}
	out, err := fixture.Act(t, backupsOf(s, newStores(s), nil).TakeBackup, TakeBackupInput{Ref: fixture.Ref, At: time.Unix(1767225600, 0)})
	if err != nil || out.Node != fixture.Planes[1].Node.Name || !out.Backup.Leaderless() {
		t.Errorf("%+v, %v", out, err)
	}
}

// The first backup may begin a moment before its cluster is ready. A recovery needs the record from after that.
func TestFirstBackupAwaitsTheCluster(t *testing.T) {
	s := fixture.New()
	s.Rec.Phase, s.Rec.ControlPlanes = cluster.PhaseCreating, []cluster.NodeAddress{fixture.Planes[0].Node}
	stores := newStores(s)
	_, err := fixture.Act(t, func(ctx context.Context, in TakeBackupInput) (TakeBackupResult, error) {
		time.AfterFunc(100*time.Millisecond, func() {
			s.Mu.Lock()
			defer s.Mu.Unlock()
			s.Rec.Phase = cluster.PhaseReady
		})
		return backupsOf(s, stores, nil).TakeBackup(ctx, in)
	}, TakeBackupInput{Ref: fixture.Ref, At: time.Unix(1767225600, 0), Scheduled: true})
	fixture.WantType(t, err, "")
	if copies := stores.stores[""].copies; len(copies) != 1 || copies[0].Phase != cluster.PhaseReady {
		t.Errorf("the copies of the record are %+v", copies)
	}
}

// slowLine takes a minute for each upload to a node. An upload breaks off after the number of bytes that is next in cuts, and the last
// number repeats; 0 lets it pass.
type slowLine struct {
	activities.Machines
	cuts    []int
	uploads int
}

func (l *slowLine) Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error {
	time.Sleep(time.Minute)
	cut := l.cuts[min(l.uploads, len(l.cuts)-1)]
	if l.uploads++; cut == 0 {
		return l.Machines.Recover(ctx, bundle, address, from)
	}
	_, _ = io.ReadFull(from, make([]byte, cut))
	return fault.New(fault.Unavailable, "recover", "the line broke")
}

// The limit of a restore is for the time without progress.
func TestRestoreEtcdFollowsProgress(t *testing.T) {
	for name, tc := range map[string]struct {
		cuts    []int
		uploads int
		fails   bool
	}{
		"one long upload":         {[]int{0}, 1, false},
		"each one gets further":   {[]int{1, 2, 0}, 3, false},
		"none gets further again": {[]int{1, 2, 2}, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, in := newRestore()
			line, e := &slowLine{Machines: s, cuts: tc.cuts}, activitiesOf(s).Restores
			e.Machines, e.Etcd.Machines, e.Timing = line, line, wire.Timing{Poll: 100 * time.Millisecond, Bootstrap: 20 * time.Second}
			var err error
			synctest.Test(t, func(t *testing.T) {
				err = fixture.Execute(t, nil, func(ctx context.Context) error { return e.RestoreEtcd(ctx, in) })
			})
			if (err != nil) != tc.fails || line.uploads != tc.uploads {
				t.Fatalf("after %d uploads: %v", line.uploads, err)
			}
			app, _ := errors.AsType[*temporal.ApplicationError](err)
			if tc.fails && (app == nil || !app.NonRetryable() || app.Type() != string(fault.Unavailable) || !strings.Contains(app.Message(), "line broke")) {
				t.Error(err)
			}
		})
	}
}
