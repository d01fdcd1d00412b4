package backup

import (
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
)

// Backups takes backups of etcd, checks them, and deletes old ones.
type Backups struct {
	Store    activities.Store
	Stores   BackupStores
	Files    SnapshotFiles
	Machines activities.Machines
	// Databases are needed for kine only.
	Databases *activities.DatabaseClients
	// Clouds are needed for pools only.
	Clouds   activities.Clouds
	Settings BackupSettings
	// Schedules are for Overdue.
	Schedules BackupSchedules
	// Now returns the time of checks.
	Now func() time.Time

	newest attempt.Gauges
}
