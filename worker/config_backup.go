package worker

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// backupEvery is the flag with the time between two backups, and snapshotEvery its older name.
const backupEvery, snapshotEvery = "backup-every", "snapshot-every"

func (c *config) defineBackups(s *settings.Set) {
	s.DurationOrOff(snapshotEvery, &c.Backups.Every, "older name of --"+backupEvery)
	s.Count("snapshots-kept", &c.SnapshotsKept, 0,
		"how many backups to keep for each cluster, unless its spec sets it; 0 keeps those of the last 24 hours, 7 days and 4 weeks")
	s.Text("backup-stores", &c.BackupStores,
		"URL prefixes of the stores that specs may use for backups, comma-separated; empty for any, or for none when secret-env is set")
	s.Text("scratch", &c.Scratch, "folder for temporary copies of backup databases above 64 MiB; empty for the system's temporary folder")
	s.Text("etcd", &c.EtcdPrograms, "folder with the etcd and etcdutl programs for restore tests; empty for the worker's own folder, or PATH")
}

// keepOlderSettings gives --snapshots-kept the meaning that it had when one snapshot a day was the default.
func (c *config) keepOlderSettings(args []string, getenv func(string) string) {
	if c.SnapshotsKept == 0 {
		return
	}
	c.Backups.Keep = cluster.BackupKeep{Hourly: c.SnapshotsKept}
	given := getenv("ICHOR_BACKUP_EVERY")+getenv("ICHOR_SNAPSHOT_EVERY") != "" || slices.ContainsFunc(args, func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return arg != name && (name == backupEvery || name == snapshotEvery)
	})
	if !given {
		c.Backups.Every = 24 * time.Hour
	}
}

// snapshots are the settings for schedules of older releases, until they are renewed.
func (c *config) snapshots() backup.SnapshotSettings {
	keep := c.SnapshotsKept
	if keep == 0 {
		keep = 7
	}
	return backup.SnapshotSettings{Interval: c.Backups.Every, Keep: keep}
}
