package watch

import (
	"context"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// seeBackups returns whether the cluster is not backed up any more, nil while it is. Backups that cannot be read count as missing.
func (w *Watch) seeBackups(ctx context.Context, in WatchNodesInput) *cluster.StoppedBackups {
	unread := in.Known.Backups != nil && !in.Known.Backups.Missing() // it may pass before people are told
	if !in.Etcd || w.Backups == nil || !in.isEtcdsTurn(ctx) && !unread {
		return in.Known.Backups
	}
	return backup.Overdue(ctx, w.Backups, in.Cluster, in.Known.Backups)
}
