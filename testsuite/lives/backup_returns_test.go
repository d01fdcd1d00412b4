package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// A part of a backup is unreadable for a while, as when its bucket is still being copied.
func TestDamagedBackupIsReadAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		lose    func(*life)
		command string
	}{
		"restore": {(*life).loseOnlyPlane, "restore demo --yes --snapshot "},
		"recover": {func(l *life) { l.loseControlPlanes() }, "recover demo --yes --backup "},
	} {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			tc.lose(l)
			cli, backups := volumes{life: l}, l.world.Observed().Backups()
			all, err := backups.List(l.t.Context(), l.record().Ref)
			l.must(err)
			all = slices.DeleteFunc(all, func(b cluster.StoredBackup) bool { return !store.IsBackup(b.Key) }) // this bucket lists parts, too
			for _, b := range slices.Backward(all) {
				l.damageBackup(b.Key, flippedBackup)
				cli.with("", exitInvalid, tc.command+"latest", "name it by its key")
			}
			key := all[len(all)-1].Key
			cli.with("", exitNotFound, tc.command+"latest", strings.Replace(tc.command, " --yes", "", 1)+key)
			cli.with("", exitInvalid, tc.command+key, "it is damaged")

			l.damageBackup(key, flippedBackup) // back
			cli.with("", 0, tc.command+key, "damaged at its last check")
			all, err = backups.List(l.t.Context(), l.record().Ref)
			l.must(err)
			if !slices.ContainsFunc(all, func(b cluster.StoredBackup) bool { return b.Key == key && b.Sound() && b.Proof.Revision > 0 }) {
				l.t.Fatalf("%s is still marked", key)
			}
		})
	}
}
