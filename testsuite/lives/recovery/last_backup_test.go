package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withLateObject runs a story of a cluster that has got lastObject after its newest backup.
func withLateObject(t *testing.T, name string, replicas int, story func(*lives.Life)) {
	lives.AfterCreation(t, name, lives.File{Planes: replicas, Max: 3}, func(l *lives.Life) {
		l.Await("it has a backup", func() bool { return len(l.BackupKeys()) > 0 })
		time.Sleep(time.Minute)
		l.World.PutObject(l.Record().Ref, lives.LastObject)
		l.Disturb()
		clear(l.Floor)
		story(l)
	})
}

func losesTwoPlanes(l *lives.Life) {
	for _, name := range l.Names(lives.Planes)[:2] {
		l.World.Vanish(name)
	}
	time.Sleep(time.Minute)
}

// skipsBackup follows the advice of a command whose backup fails, which must not have touched a machine.
func skipsBackup(l *lives.Life, args ...string) advice.Person {
	l.World.Set(world.SnapshotsFail, true)
	events := len(l.World.Events())
	said := l.Run(args...).ErrOut
	if len(l.World.Events()) > events || l.Record().Phase != cluster.PhaseReady {
		l.T.Fatalf("the cluster is %s after %v:\n%s", l.Record().Phase, l.World.Events()[events:], said)
	}
	return advice.Person{Sees: func() string { return said }, Types: func(words []string) string {
		a := l.Run(append(words[1:], "--yes")...)
		if said = a.Out + a.ErrOut; a.Code != 0 {
			l.T.Fatalf("exit code %d:\n%s", a.Code, said)
		}
		return said
	}}
}

func TestLastBackup(t *testing.T) {
	withLateObject(t, "a deleted cluster returns with its last write", 1, func(l *lives.Life) {
		l.LosingResults([]string{"ProbeCluster", "TakeBackup", "CheckBackup"}, func() { l.Deletes("", "The last backup is backups/demo/") })
		l.Ichor("recover", lives.Demo, "--yes")
		l.WantLateObject(true)
	})

	withLateObject(t, "a dead cluster is deleted without one", 1, func(l *lives.Life) {
		l.World.Kill(l.Names(lives.Planes)[0])
		l.Deletes("", "No last backup was taken, because the cluster did not answer")
	})

	withLateObject(t, "it fails before a deletion", 1, func(l *lives.Life) {
		p := skipsBackup(l, "delete", lives.Demo, "--yes")
		l.PrintsText(true, "as the error says: ichor delete demo --skip-failed-backup", "status", lives.Demo)
		advice.Follow(l.T, p, "the backup failed", remedy.DeleteWithoutBackup(lives.Demo, false, false))
		l.Leaves()
	})

	withLateObject(t, "a restore keeps its source when it is repeated", 3, func(l *lives.Life) {
		losesTwoPlanes(l)
		saved := func() int {
			return slices.IndexFunc(l.BackupKeys(), func(key string) bool { return strings.Contains(key, cluster.BeforeRestore) })
		}
		l.Ichor("restore", lives.Demo, "--yes", "--detach")
		l.Soon("the old etcd is backed up", func() bool { return saved() >= 0 && len(l.Names(lives.Planes)) > 1 })
		l.Ichor("cancel", lives.Demo)
		key := l.BackupKeys()[saved()]
		l.Ichor("restore", lives.Demo, "--yes")
		l.WantLateObject(false)
		if keys := l.BackupKeys(); !strings.Contains(keys[len(keys)-1], "asked") {
			l.T.Errorf("no backup has the restored cluster: %v", keys)
		}
		l.Deletes("")
		l.Ichor("recover", lives.Demo, "--yes", "--backup", key)
		l.WantLateObject(true)
	})

	withLateObject(t, "a control plane gives a damaged one", 3, func(l *lives.Life) {
		l.World.Set(world.SnapshotIsDamaged, true)
		l.Deletes("", "The last backup is backups/demo/")
		l.Ichor("recover", lives.Demo, "--yes")
		l.WantLateObject(true)
	})

	withLateObject(t, "a restore is cancelled when its etcd serves", 1, func(l *lives.Life) {
		l.World.Vanish(l.Names(lives.Planes)[0])
		time.Sleep(time.Minute)
		l.Ichor("restore", lives.Demo, "--yes", "--detach")
		l.Soon("etcd is restored", func() bool { return l.Record().BootstrapsSuccessor() && l.World.Quorum(lives.Demo) })
		l.Ichor("cancel", lives.Demo)
		time.Sleep(5 * time.Minute)
		if !l.Record().BootstrapsSuccessor() || !l.World.PutObject(l.Record().Ref, lives.LastObject) {
			l.T.Fatal("the restore has finished, or its etcd takes no write")
		}
		l.Deletes("", "The last backup is backups/demo/")
		l.Ichor("recover", lives.Demo, "--yes")
		l.WantLateObject(true)
	})

	withLateObject(t, "it fails before a restore", 3, func(l *lives.Life) {
		source := l.BackupKeys()[0]
		losesTwoPlanes(l)
		advice.Follow(l.T, skipsBackup(l, "restore", lives.Demo, "--yes"), "the backup failed", remedy.RestoreWithoutBackup(lives.Demo, source, false))
		l.WantLateObject(false)
	})
}
