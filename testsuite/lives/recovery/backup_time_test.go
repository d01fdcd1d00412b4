package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// The schedule requests a backup while no worker runs. The last backup before an accident must not have it.
func TestBackupHasTheTimeOfItsData(t *testing.T) {
	lives.AfterCreation(t, "no worker runs for hours", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		time.Sleep(5 * time.Minute)
		before := len(l.BackupKeys())
		l.Worker.Kill()
		time.Sleep(3 * time.Hour)
		back := time.Now()
		l.LosingResults([]string{"TakeBackup"}, func() {
			l.StartWorker()
			time.Sleep(2 * time.Minute)
		})
		keys := l.BackupKeys()
		if len(keys) != before+1 {
			l.T.Fatalf("want one new backup: %v", keys)
		}
		b, err := l.World.Observed().Backups().Get(l.T.Context(), keys[before])
		if l.Must(err); b.At.Before(back.Truncate(time.Millisecond)) || !strings.HasSuffix(b.Key, b.At.Format(wire.SnapshotTime)) {
			l.T.Errorf("%s of %s was taken after %s", b.Key, b.At, back)
		}
	})
}
