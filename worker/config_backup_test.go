package worker

import (
	"io"
	"testing"
	"time"
)

func TestBackupIntervalHasTwoNames(t *testing.T) {
	for _, name := range []string{"--backup-every", "--snapshot-every"} {
		c, err := parseConfig([]string{name, "4h", "--snapshots-kept", "3"}, func(string) string { return "" }, io.Discard)
		if err != nil || c.Backups.Every != 4*time.Hour {
			t.Errorf("%s: %s, %v", name, c.Backups.Every, err)
		}
	}
}
