package lives

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// backupKeys returns those of the cluster, oldest first.
func (l *life) backupKeys() (out []string) {
	all, err := l.world.Observed().Backups().List(l.t.Context(), l.record().Ref)
	l.must(err)
	for _, b := range all {
		if store.IsBackup(b.Key) { // this bucket lists parts, too
			out = append(out, b.Key)
		}
	}
	return out
}

func TestRemediesForLostData(t *testing.T) {
	afterCreation(t, "one after the other", file{planes: 1, max: 3}, func(l *life) {
		l.pass(5 * time.Minute) // for the first backup
		for _, key := range l.backupKeys() {
			l.must(l.world.Observed().Backups().Delete(l.t.Context(), key))
		}
		advice.Follow(l.t, l.consenting("restore", demo, "--snapshot", "latest"), "has no snapshot", remedy.Backup(demo))
		key := l.backupKeys()[0]
		advice.Look(l.t, l.consenting("restore", demo, "--snapshot", "yesterday"), "is not the key", remedy.ListBackups(demo), key)

		l.loseOnlyPlane()
		status := l.consenting("status", demo)
		status.Waits = l.await
		advice.Follow(l.t, status, "has no control plane", remedy.Restore(demo))
		l.follow("have survived the restore", remedy.Unprotect(demo))

		l.loseTemporal()
		l.dies(l.names(planes)[0], l.world.SwitchOff)
		recovery := l.consenting("recover", demo, "--backup", key, "--yes")
		recovery.Sees = func() string {
			if l.world.Quorum(demo) {
				return l.run("status", demo).out
			}
			return l.run("recover", demo, "--backup", key, "--yes").errOut
		}
		advice.Follow(l.t, recovery, "to replace it and restore etcd", remedy.RestoreFrom(demo, key))

		clear(l.dead)
		l.delete()
		advice.Follow(l.t, l.consenting("recover", demo, "--take-over", "--yes"), "it is deleted", remedy.Recover(demo))
	})
}

func TestRemediesForOtherBackups(t *testing.T) {
	afterCreation(t, "all were damaged", file{planes: 1, max: 3}, func(l *life) {
		l.loseControlPlanes()
		all := l.backupKeys()
		for _, key := range slices.Backward(all) {
			l.damageBackup(key, flippedBackup)
			l.try("recover", demo, "--yes")
			l.damageBackup(key, flippedBackup) // back
		}
		advice.Follow(l.t, l.consenting("recover", demo), "were damaged", remedy.RecoverFrom(demo, all[len(all)-1]))
	})
	afterCreation(t, "the new store has none", file{planes: 1, max: 3}, func(l *life) {
		l.loseControlPlanes()
		former, where := l.world.StoreOptions(), "file://"+l.t.TempDir()+"/backups"
		empty, err := store.Create(l.t.Context(), store.Options{URL: where, Key: former.Key})
		l.must(err)
		l.must(empty.Close())
		rec, revision, err := l.world.Observed().Record(l.t.Context(), demo)
		l.must(err)
		rec.Spec.Backup, rec.Former.Backups = &cluster.Backup{Where: where}, []string{former.URL}
		_, err = l.world.Observed().PutRecord(l.t.Context(), rec, revision)
		l.must(err)
		advice.Follow(l.t, l.consenting("recover", demo), "has no backup", remedy.RecoverFromStore(demo, former.URL))
		if !l.world.Quorum(demo) {
			l.t.Error("the cluster is not back")
		}
	})
}

func TestRemediesOfARotation(t *testing.T) {
	afterCreation(t, "it is cancelled and continued", file{planes: 1, max: 3}, func(l *life) {
		authority := regexp.MustCompile(`(?m)^ *(certificate-authority-data|ca): \S+$`)
		authorities := func() []string {
			return authority.FindAllString(l.run("kubeconfig", demo).out+l.run("talosconfig", demo).out, -1)
		}
		old := authorities()
		l.disturb()
		l.ichor("rotate", demo, "talos-ca", "kubernetes-ca", "--old-tokens", "1h", "--yes", "--detach")
		l.soon("the rotation has begun", func() bool { return l.record().Rotation != nil })
		cancelled := l.tell("cancel", demo)
		var result string
		p := l.consenting("status", demo)
		sees, types := p.Sees, p.Types
		p.Sees = func() string {
			defer func() { cancelled = answer{} }()
			return cancelled.out + cancelled.errOut + sees()
		}
		p.Types = func(words []string) string {
			result = types(words)
			return result
		}
		advice.Follow(l.t, p, "is not finished", remedy.ContinueRotation(demo, "talos-ca", "kubernetes-ca", "--old-tokens", "1h0m0s"))

		now := authorities()
		if len(now) != 2 || slices.ContainsFunc(now, func(ca string) bool { return slices.Contains(old, ca) }) {
			l.t.Fatalf("%d CAs are in new credentials, or an old one", len(now))
		}
		p.Sees, p.Types = func() string { return result }, types
		advice.Look(l.t, p, "create new credentials", remedy.Kubeconfig(demo), strings.TrimSpace(now[0]))
		advice.Look(l.t, p, "create new credentials", remedy.Talosconfig(demo), strings.TrimSpace(now[1]))
	})
}
