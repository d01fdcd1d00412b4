package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
)

// The schedule requests a backup while no worker runs. The last backup before an accident must not have it.
func TestBackupHasTheTimeOfItsData(t *testing.T) {
	afterCreation(t, "no worker runs for hours", file{planes: 1, max: 3}, func(l *life) {
		time.Sleep(5 * time.Minute)
		before := len(l.backupKeys())
		l.worker.Kill()
		time.Sleep(3 * time.Hour)
		back := time.Now()
		l.losingResults([]string{"TakeBackup"}, func() {
			l.startWorker()
			time.Sleep(2 * time.Minute)
		})
		keys := l.backupKeys()
		if len(keys) != before+1 {
			l.t.Fatalf("want one new backup: %v", keys)
		}
		b, err := l.world.Observed().Backups().Get(l.t.Context(), keys[before])
		if l.must(err); b.At.Before(back.Truncate(time.Millisecond)) || !strings.HasSuffix(b.Key, b.At.Format(wire.SnapshotTime)) {
			l.t.Errorf("%s of %s was taken after %s", b.Key, b.At, back)
		}
	})
}
