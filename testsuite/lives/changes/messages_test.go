package changes

import (
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestFailuresOfIchorAreTold(t *testing.T) {
	lives.AfterCreation(t, "the store is away", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		told := l.Notify()
		l.World.Set(world.StoreAway, true)
		l.Away = true
		told(2 * time.Minute)
		l.World.Set(world.StoreAway, false)
		told(8 * time.Minute)

		l.Worker.Kill() // the next one has never read the record
		l.World.Set(world.StoreAway, true)
		l.StartWorker()
		told(10*time.Minute, "StoreUnavailable begun")
		told(130*time.Minute, "BackupFailed begun")
		l.World.Set(world.StoreAway, false)
		told(2*time.Minute, "StoreUnavailable over")
		told(time.Hour, "BackupFailed over")
	})
	lives.AfterCreation(t, "the schedule is paused, then deleted", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		told := l.Notify()
		schedule := l.Client.ScheduleClient().GetHandle(l.T.Context(), cluster.SnapshotID(lives.Demo))
		l.Must(schedule.Pause(l.T.Context(), client.SchedulePauseOptions{}))
		told(135*time.Minute, "BackupFailed begun")
		l.Says("backups are paused", "list")
		l.Must(schedule.Delete(l.T.Context()))
		before := len(l.World.StoreKeys())
		l.Await("a backup is stored", func() bool {
			stored := len(l.World.StoreKeys()) > before
			if !stored {
				told(0)
			}
			return stored
		})
		told(time.Minute, "BackupFailed over")
	})
}
