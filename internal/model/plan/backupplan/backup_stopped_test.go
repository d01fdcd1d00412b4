package backupplan

import (
	"testing"
	"time"
)

func TestBackupsStopped(t *testing.T) {
	now := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	for name, tc := range map[string]struct {
		times BackupTimes
		want  bool
	}{
		"as usual":                       {BackupTimes{Last: ago(59 * time.Minute), Since: ago(90 * time.Hour)}, false},
		"one is missing":                 {BackupTimes{Last: ago(119 * time.Minute), Since: ago(90 * time.Hour)}, false},
		"two are missing":                {BackupTimes{Last: ago(121 * time.Minute), Since: ago(90 * time.Hour)}, true},
		"there is none":                  {BackupTimes{Since: ago(121 * time.Minute)}, true},
		"there is none yet":              {BackupTimes{Since: ago(time.Minute)}, false},
		"a recovered cluster":            {BackupTimes{Last: ago(9 * time.Hour), Since: ago(time.Minute)}, false},
		"paused for a moment":            {BackupTimes{Last: ago(59 * time.Minute), Since: ago(90 * time.Hour), Paused: true}, false},
		"paused, and one is missing":     {BackupTimes{Last: ago(61 * time.Minute), Since: ago(90 * time.Hour), Paused: true}, true},
		"paused as long as it has lived": {BackupTimes{Since: ago(61 * time.Minute), Paused: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			tc.times.Every = time.Hour
			if got := BackupsStopped(tc.times, now); got != tc.want {
				t.Errorf("stopped: %v", got)
			}
			tc.times.Every = 0
			if BackupsStopped(tc.times, now) {
				t.Error("backups that are switched off have stopped")
			}
		})
	}
}
