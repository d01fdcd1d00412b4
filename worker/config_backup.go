package worker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// backupEvery is the flag with the time between two backups.
const backupEvery = "backup-every"

func (c *config) defineBackups(s *settings.Set) {
	s.Count("snapshots-kept", &c.SnapshotsKept, 0,
		"how many backups to keep for each cluster, unless its spec sets it; 0 keeps those of the last 24 hours, 7 days and 4 weeks")
	s.Text("backup-stores", &c.BackupStores,
		"URL prefixes of the stores that specs may use for backups, comma-separated; empty for any, or for none when secret-env is set")
	s.Text("scratch", &c.Scratch, "folder for temporary copies of backup databases above 64 MiB; empty for the system's temporary folder")
	s.Text("etcd", &c.EtcdPrograms, "folder with the etcd and etcdutl programs for restore tests; empty for the worker's own folder, or PATH")
}

// completeBackups makes backups daily if only their number is set.
func (c *config) completeBackups(args []string, getenv func(string) string) error {
	const removed = "ICHOR_SNAPSHOT_EVERY" // ignoring it might make backups rarer
	if getenv(removed) != "" {
		return fmt.Errorf("%s: remove it, and set ICHOR_BACKUP_EVERY; a local installation forgets it with: %s", removed, remedy.ForgetVariables(removed))
	}
	if c.SnapshotsKept == 0 {
		return nil
	}
	c.Backups.Keep = cluster.BackupKeep{Hourly: c.SnapshotsKept}
	given := getenv("ICHOR_BACKUP_EVERY") != "" || slices.ContainsFunc(args, func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return arg != name && name == backupEvery
	})
	if !given {
		c.Backups.Every = 24 * time.Hour
	}
	return nil
}

// snapshots are the settings for schedules of older releases, until they are renewed.
func (c *config) snapshots() backup.SnapshotSettings {
	keep := c.SnapshotsKept
	if keep == 0 {
		keep = 7
	}
	return backup.SnapshotSettings{Interval: c.Backups.Every, Keep: keep}
}
