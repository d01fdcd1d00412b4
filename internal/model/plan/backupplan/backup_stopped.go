package backupplan

import "time"

// BackupTimes are the times that tell whether a cluster is still backed up.
type BackupTimes struct {
	// Last is when the newest complete backup was made, zero for never. Since is when the first one could have been: the schedule
	// was created then.
	Last, Since time.Time
	Every       time.Duration
	// Paused says that nothing makes another one.
	Paused bool
}

// BackupsStopped reports whether two backups in a row are missing, or one that a paused schedule did not make.
func BackupsStopped(t BackupTimes, now time.Time) bool {
	last := t.Last
	if t.Since.After(last) {
		last = t.Since
	}
	allowed := 2 * t.Every
	if t.Paused {
		allowed = t.Every
	}
	return t.Every > 0 && now.Sub(last) > allowed
}
