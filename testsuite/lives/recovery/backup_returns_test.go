package recovery

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// A part of a backup is unreadable for a while, as when its bucket is still being copied.
func TestDamagedBackupIsReadAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		lose    func(*lives.Life)
		command string
	}{
		"restore": {(*lives.Life).LoseOnlyPlane, "restore demo --yes --snapshot "},
		"recover": {func(l *lives.Life) { l.LoseControlPlanes() }, "recover demo --yes --backup "},
	} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			tc.lose(l)
			cli, backups := lives.Volumes{Life: l}, l.World.Observed().Backups()
			all, err := backups.List(l.T.Context(), l.Record().Ref)
			l.Must(err)
			all = slices.DeleteFunc(all, func(b cluster.StoredBackup) bool { return !store.IsBackup(b.Key) }) // this bucket lists parts, too
			for _, b := range slices.Backward(all) {
				l.DamageBackup(b.Key, lives.FlippedBackup)
				cli.With("", lives.ExitInvalid, tc.command+"latest", "name it by its key")
			}
			key := all[len(all)-1].Key
			cli.With("", lives.ExitNotFound, tc.command+"latest", strings.Replace(tc.command, " --yes", "", 1)+key)
			cli.With("", lives.ExitInvalid, tc.command+key, "it is damaged")

			l.DamageBackup(key, lives.FlippedBackup) // back
			cli.With("", 0, tc.command+key, "damaged at its last check")
			all, err = backups.List(l.T.Context(), l.Record().Ref)
			l.Must(err)
			if !slices.ContainsFunc(all, func(b cluster.StoredBackup) bool { return b.Key == key && b.Usable() && b.Proof.Revision > 0 }) {
				l.T.Fatalf("%s is still marked", key)
			}
		})
	}
}
