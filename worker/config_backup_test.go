package worker

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestBackupIntervalHasOneName(t *testing.T) {
	none := func(string) string { return "" }
	if c, err := parseConfig([]string{"--backup-every", "4h", "--snapshots-kept", "3"}, none, io.Discard); err != nil || c.Backups.Every != 4*time.Hour {
		t.Errorf("%s, %v", c.Backups.Every, err)
	}
	removed := func(name string) string { return map[string]string{"ICHOR_SNAPSHOT_EVERY": "10m"}[name] }
	if _, err := parseConfig(nil, removed, io.Discard); err == nil || !strings.Contains(err.Error(), "ICHOR_BACKUP_EVERY") {
		t.Errorf("with the removed variable: %v", err)
	}
}
