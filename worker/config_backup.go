package worker

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/settings"
)

// snapshotEvery is the flag with the time between two backups.
const snapshotEvery = "snapshot-every"

func (c *config) defineBackups(s *settings.Set) {
	s.DurationOrOff(snapshotEvery, &c.Backups.Every, "time between two backups of a cluster's etcd, if its spec has none; off for none")
	s.Count("snapshots-kept", &c.SnapshotsKept, 0,
		"how many backups are kept for each cluster, if its spec does not say it; 0 for those of the last 24 hours, 7 days and 4 weeks")
	s.Text("backup-stores", &c.BackupStores,
		"beginnings of the URLs of stores that specs may name for backups, comma-separated; empty for any, or for none when secret-env is set")
	s.Text("scratch", &c.Scratch, "folder for the databases of backups above 64 MiB while they are read; empty for that of temporary files")
	s.Text("etcd", &c.EtcdPrograms, "folder of the programs etcd and etcdutl, by which backups are tested; empty for that of the worker, or PATH")
}

// keepOlderSettings gives --snapshots-kept the meaning that it had when one snapshot a day was the default.
func (c *config) keepOlderSettings(args []string, getenv func(string) string) {
	if c.SnapshotsKept == 0 {
		return
	}
	c.Backups.Keep = cluster.BackupKeep{Hourly: c.SnapshotsKept}
	given := getenv("ICHOR_SNAPSHOT_EVERY") != "" || slices.ContainsFunc(args, func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return arg != name && name == snapshotEvery
	})
	if !given {
		c.Backups.Every = 24 * time.Hour
	}
}

// snapshots are the settings for schedules of older releases, until they are renewed.
func (c *config) snapshots() activities.SnapshotSettings {
	keep := c.SnapshotsKept
	if keep == 0 {
		keep = 7
	}
	return activities.SnapshotSettings{Interval: c.Backups.Every, Keep: keep}
}
