package sweep

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// ended counts deleted schedules.
type ended struct {
	Schedules
	backup.BackupSchedules
	n int
}

func (e *ended) DeleteSchedule(context.Context, cluster.Ref) error {
	e.n++
	return nil
}

func (e *ended) DeleteBackups(context.Context, cluster.Ref) error {
	e.n++
	return nil
}

// A delayed activity that deletes a cluster keeps the schedules of a new cluster with the same
// name.
func TestSchedulesOfALaterCluster(t *testing.T) {
	for uid, want := range map[string]int{fixture.Ref.UID: 2, "later": 0} {
		rec, e := cluster.Record{Ref: cluster.Ref{Name: fixture.Ref.Name, UID: uid}}, &ended{}
		sweeps := &Sweeps{Store: fixture.Records{Rec: rec}, Schedules: e, Backups: e}
		fixture.WantType(t, fixture.Do(t, sweeps.DeleteSweep, EnsureSweepInput{Ref: fixture.Ref}), "")
		if e.n != want {
			t.Errorf("record of %s: ended %d schedules, want %d", uid, e.n, want)
		}
	}
}
