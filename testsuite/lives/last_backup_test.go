package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withLateObject runs a story of a cluster that has got lastObject after its newest backup.
func withLateObject(t *testing.T, name string, replicas int, story func(*life)) {
	afterCreation(t, name, file{planes: replicas, max: 3}, func(l *life) {
		l.await("it has a backup", func() bool { return len(l.backupKeys()) > 0 })
		time.Sleep(time.Minute)
		l.world.PutObject(l.record().Ref, lastObject)
		l.disturb()
		clear(l.floor)
		story(l)
	})
}

func (l *life) wantLateObject(want bool) {
	l.t.Helper()
	if _, has := l.world.Objects(demo)[lastObject]; has != want {
		l.t.Fatalf("the cluster has the object: %t; its backups are %v", has, l.backupKeys())
	}
}

func (l *life) losesTwoPlanes() {
	for _, name := range l.names(planes)[:2] {
		l.world.Vanish(name)
	}
	time.Sleep(time.Minute)
}

// skipsBackup follows the advice of a command whose backup fails, which must not have touched a machine.
func (l *life) skipsBackup(args ...string) advice.Person {
	l.world.Set(world.SnapshotsFail, true)
	events := len(l.world.Events())
	said := l.run(args...).errOut
	if len(l.world.Events()) > events || l.record().Phase != cluster.PhaseReady {
		l.t.Fatalf("the cluster is %s after %v:\n%s", l.record().Phase, l.world.Events()[events:], said)
	}
	return advice.Person{Sees: func() string { return said }, Types: func(words []string) string {
		a := l.run(append(words[1:], "--yes")...)
		if said = a.out + a.errOut; a.code != 0 {
			l.t.Fatalf("exit code %d:\n%s", a.code, said)
		}
		return said
	}}
}

func TestLastBackup(t *testing.T) {
	withLateObject(t, "a deleted cluster returns with its last write", 1, func(l *life) {
		l.losingResults([]string{"ProbeCluster", "TakeBackup", "CheckBackup"}, func() { l.deletes("", "The last backup is backups/demo/") })
		l.ichor("recover", demo, "--yes")
		l.wantLateObject(true)
	})

	withLateObject(t, "a dead cluster is deleted without one", 1, func(l *life) {
		l.world.Kill(l.names(planes)[0])
		l.deletes("", "No last backup was taken, because the cluster did not answer")
	})

	withLateObject(t, "it fails before a deletion", 1, func(l *life) {
		p := l.skipsBackup("delete", demo, "--yes")
		l.printsText(true, "as the error says: ichor delete demo --skip-failed-backup", "status", demo)
		advice.Follow(l.t, p, "the backup failed", remedy.DeleteWithoutBackup(demo, false, false))
		l.leaves()
	})

	withLateObject(t, "a restore keeps its source when it is repeated", 3, func(l *life) {
		l.losesTwoPlanes()
		saved := func() int {
			return slices.IndexFunc(l.backupKeys(), func(key string) bool { return strings.Contains(key, cluster.BeforeRestore) })
		}
		l.ichor("restore", demo, "--yes", "--detach")
		l.soon("the old etcd is backed up", func() bool { return saved() >= 0 && len(l.names(planes)) > 1 })
		l.ichor("cancel", demo)
		key := l.backupKeys()[saved()]
		l.ichor("restore", demo, "--yes")
		l.wantLateObject(false)
		if keys := l.backupKeys(); !strings.Contains(keys[len(keys)-1], "asked") {
			l.t.Errorf("no backup has the restored cluster: %v", keys)
		}
		l.deletes("")
		l.ichor("recover", demo, "--yes", "--backup", key)
		l.wantLateObject(true)
	})

	withLateObject(t, "a control plane gives a damaged one", 3, func(l *life) {
		l.world.Set(world.SnapshotIsDamaged, true)
		l.deletes("", "The last backup is backups/demo/")
		l.ichor("recover", demo, "--yes")
		l.wantLateObject(true)
	})

	withLateObject(t, "a restore is cancelled when its etcd serves", 1, func(l *life) {
		l.world.Vanish(l.names(planes)[0])
		time.Sleep(time.Minute)
		l.ichor("restore", demo, "--yes", "--detach")
		l.soon("etcd is restored", func() bool { return l.record().BootstrapsSuccessor() && l.world.Quorum(demo) })
		l.ichor("cancel", demo)
		time.Sleep(5 * time.Minute)
		if !l.record().BootstrapsSuccessor() || !l.world.PutObject(l.record().Ref, lastObject) {
			l.t.Fatal("the restore has finished, or its etcd takes no write")
		}
		l.deletes("", "The last backup is backups/demo/")
		l.ichor("recover", demo, "--yes")
		l.wantLateObject(true)
	})

	withLateObject(t, "it fails before a restore", 3, func(l *life) {
		source := l.backupKeys()[0]
		l.losesTwoPlanes()
		advice.Follow(l.t, l.skipsBackup("restore", demo, "--yes"), "the backup failed", remedy.RestoreWithoutBackup(demo, source, false))
		l.wantLateObject(false)
	})
}

func TestKineRestoreSkipsAFailedBackup(t *testing.T) {
	beforeCreation(t, "the rows cannot be read", func(l *life) {
		l.file = file{planes: 1, max: 3, more: restoredKine}
		s := newStricken(l, l.run)
		key := s.backUp()
		s.db.SetObject(lastObject, true)
		s.db.Damage()
		s.does("restore demo --yes --skip-failed-backup --snapshot "+key, "could not be backed up")
		s.wantObjects()
	})
}
