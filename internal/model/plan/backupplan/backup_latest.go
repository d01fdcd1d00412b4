package backupplan

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// LatestBackup returns the backup with the newest data, of backups that are sorted oldest first; nil if all are damaged. That is the
// proven one with the highest revision, since a member of etcd may be far behind. One that was not checked, or has the alarm CORRUPT,
// is chosen only if there is no other. What a restore has saved before it began is never chosen, so that its repetition keeps its source.
//
// Revisions tell nothing across a restore by hand or by an older release, which may set them back. So time decides if members with a
// leader show that this has happened: by other names, or by a lower revision twice in a row.
func LatestBackup(all []cluster.StoredBackup) *cluster.StoredBackup {
	var best, unconfirmed *cluster.StoredBackup
	lower := false // whether the last one with a leader had a lower revision than best
	for i := range all {
		switch b := &all[i]; {
		case b.Damaged(), strings.HasPrefix(b.Name, cluster.BeforeRestore):
		case b.Proof == nil || b.Corrupt():
			unconfirmed = b
		case best == nil || b.Proof.Revision > best.Proof.Revision:
			best, lower = b, false
		case b.Leaderless():
		case b.Proof.Revision == best.Proof.Revision || lower || !shareMember(b.Proof.Members, best.Proof.Members):
			best, lower = b, false
		default:
			lower = true
		}
	}
	if best == nil {
		return unconfirmed
	}
	return best
}

// shareMember reports whether two backups with these members may be of one etcd.
func shareMember(a, b []string) bool {
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}
