package recovery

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
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestRemediesForLostData(t *testing.T) {
	lives.AfterCreation(t, "one after the other", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Pass(5 * time.Minute) // for the first backup
		for _, key := range l.BackupKeys() {
			l.Must(l.World.Observed().Backups().Delete(l.T.Context(), key))
		}
		advice.Follow(l.T, l.Consenting("restore", lives.Demo, "--snapshot", "latest"), "has no snapshot", remedy.Backup(lives.Demo))
		key := l.BackupKeys()[0]
		advice.Look(l.T, l.Consenting("restore", lives.Demo, "--snapshot", "yesterday"), "is not the key", remedy.ListBackups(lives.Demo), key)

		l.LoseOnlyPlane()
		status := l.Consenting("status", lives.Demo)
		status.Waits = l.Await
		advice.Follow(l.T, status, "has no control plane", remedy.Restore(lives.Demo))
		l.Follow("have survived the restore", remedy.Unprotect(lives.Demo))

		l.LoseTemporal()
		l.Dies(l.Names(lives.Planes)[0], l.World.SwitchOff)
		recovery := l.Consenting("recover", lives.Demo, "--backup", key, "--yes")
		recovery.Sees = func() string {
			if l.World.Quorum(lives.Demo) {
				return l.Run("status", lives.Demo).Out
			}
			return l.Run("recover", lives.Demo, "--backup", key, "--yes").ErrOut
		}
		advice.Follow(l.T, recovery, "to replace it and restore etcd", remedy.RestoreFrom(lives.Demo, key))

		clear(l.Dead)
		l.Delete()
		advice.Follow(l.T, l.Consenting("recover", lives.Demo, "--take-over", "--yes"), "it is deleted", remedy.Recover(lives.Demo))
	})
}

func TestRemediesForOtherBackups(t *testing.T) {
	lives.AfterCreation(t, "all were damaged", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.LoseControlPlanes()
		all := l.BackupKeys()
		for _, key := range slices.Backward(all) {
			l.DamageBackup(key, lives.FlippedBackup)
			l.Try("recover", lives.Demo, "--yes")
			l.DamageBackup(key, lives.FlippedBackup) // back
		}
		advice.Follow(l.T, l.Consenting("recover", lives.Demo), "were damaged", remedy.RecoverFrom(lives.Demo, all[len(all)-1]))
	})
	lives.AfterCreation(t, "the new store has none", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.LoseControlPlanes()
		former, where := l.World.StoreOptions(), "file://"+l.T.TempDir()+"/backups"
		empty, err := store.Create(l.T.Context(), store.Options{URL: where, Key: former.Key})
		l.Must(err)
		l.Must(empty.Close())
		rec, revision, err := l.World.Observed().Record(l.T.Context(), lives.Demo)
		l.Must(err)
		rec.Spec.Backup, rec.Former.Backups = &cluster.Backup{Where: where}, []string{former.URL}
		_, err = l.World.Observed().PutRecord(l.T.Context(), rec, revision)
		l.Must(err)
		advice.Follow(l.T, l.Consenting("recover", lives.Demo), "has no backup", remedy.RecoverFromStore(lives.Demo, former.URL))
		if !l.World.Quorum(lives.Demo) {
			l.T.Error("the cluster is not back")
		}
	})
}

func TestRemediesOfARotation(t *testing.T) {
	lives.AfterCreation(t, "it is cancelled and continued", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		authority := regexp.MustCompile(`(?m)^ *(certificate-authority-data|ca): \S+$`)
		authorities := func() []string {
			return authority.FindAllString(l.Run("kubeconfig", lives.Demo).Out+l.Run("talosconfig", lives.Demo).Out, -1)
		}
		old := authorities()
		l.Disturb()
		l.Ichor("rotate", lives.Demo, "talos-ca", "kubernetes-ca", "--old-tokens", "1h", "--yes", "--detach")
		l.Soon("the rotation has begun", func() bool { return l.Record().Rotation != nil })
		cancelled := l.Tell("cancel", lives.Demo)
		var result string
		p := l.Consenting("status", lives.Demo)
		sees, types := p.Sees, p.Types
		p.Sees = func() string {
			defer func() { cancelled = lives.Answer{} }()
			return cancelled.Out + cancelled.ErrOut + sees()
		}
		p.Types = func(words []string) string {
			result = types(words)
			return result
		}
		advice.Follow(l.T, p, "is not finished", remedy.ContinueRotation(lives.Demo, "talos-ca", "kubernetes-ca", "--old-tokens", "1h0m0s"))

		now := authorities()
		if len(now) != 2 || slices.ContainsFunc(now, func(ca string) bool { return slices.Contains(old, ca) }) {
			l.T.Fatalf("%d CAs are in new credentials, or an old one", len(now))
		}
		p.Sees, p.Types = func() string { return result }, types
		advice.Look(l.T, p, "create new credentials", remedy.Kubeconfig(lives.Demo), strings.TrimSpace(now[0]))
		advice.Look(l.T, p, "create new credentials", remedy.Talosconfig(lives.Demo), strings.TrimSpace(now[1]))
	})
}
