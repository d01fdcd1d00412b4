package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// cancelsCreation returns what the run ends with.
func cancelsCreation(l *lives.Life) string {
	a := l.Run("cancel", lives.Demo)
	return strings.Join(strings.Fields(a.Out+a.ErrOut), " ")
}

func TestClusterThatHasServedIsNotRolledBack(t *testing.T) {
	lives.BeforeCreation(t, "it is cancelled, and silent by then", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3}
		l.CreateUntil("the Kubernetes API answers", func(rec cluster.Record) bool { return l.World.BootstrapTokens(rec.Ref) > 0 })
		l.World.AddBalancer(l.Record().Ref, "web")
		l.World.SetVolume(l.Record().Ref, "data", false)
		time.Sleep(3 * time.Second)
		machines := l.AllNames()
		l.World.CutOff(machines[0])
		l.IsKept(cancelsCreation(l), "its Kubernetes API has served", machines)
		l.World.CutOff("")
		l.Deletes("", "volume data (PersistentVolumeClaim default/data): to delete it")
		l.Leaves("data")
	})

	for name, tc := range map[string]struct {
		away time.Duration
		dies bool
		why  string
	}{
		"it serves while no worker runs":          {away: 10 * time.Minute, why: "its Kubernetes API has served"},
		"it serves and dies while no worker runs": {away: time.Hour, dies: true, why: "may have served meanwhile"},
	} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 1, Max: 3}
			l.CreateUntil("etcd runs", func(cluster.Record) bool { return l.World.Quorum(lives.Demo) })
			l.Worker.Kill()
			time.Sleep(tc.away)
			machines := l.AllNames()
			if tc.dies {
				l.World.Kill(machines[0])
			}
			l.Ichor("cancel", lives.Demo, "--detach")
			l.StartWorker()
			l.Await("the run ends", l.Idle)
			l.IsKept(l.LastEvent(l.Latest()).String(), tc.why, machines)
		})
	}
}

// The store is restored from a copy that was made before the bootstrap, and the file is applied while no control plane runs.
func TestOldRecordDeletesNoCluster(t *testing.T) {
	for name, datastore := range map[string]string{"etcd": "", "kine": lives.RestoredKine} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 1, Max: 3, More: datastore}
			db := l.World.AddDatabase("first", lives.DatabasePassword)
			l.World.SetSecret(lives.RestoredURL, world.DatabaseURL("first", lives.DatabasePassword))
			l.CreateUntil("it has machines", func(cluster.Record) bool { return len(l.World.Machines()) > 0 })
			old := l.Record()
			l.Await("it is ready", l.Idle)
			l.Worker.Kill()
			time.Sleep(time.Second) // no write of the record is on its way
			_, revision, err := l.World.Observed().Record(l.T.Context(), lives.Demo)
			l.Must(err)
			_, err = l.World.Observed().PutRecord(l.T.Context(), old, revision)
			l.Must(err)
			l.AddInstallation()
			l.Run("recover", lives.Demo, "--take-over", "--yes")
			machines := l.AllNames()
			l.World.Kill(machines[0])
			said := l.Run("apply", "-f", "-", "--yes").ErrOut
			l.IsKept(strings.Join(strings.Fields(said), " "), "an earlier run began it", machines)
			if datastore != "" && db.Owner() != old.Ref {
				l.T.Fatal("the tables are dropped")
			}
			l.World.Crash(machines[0])
			advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), "an earlier run began it", remedy.ContinueApply(remedy.File))
		})
	}
}

// Temporal's database and the store are both restored from a copy that was made early in the creation.
func TestOldRunDeletesNoCluster(t *testing.T) {
	lives.BeforeCreation(t, "it has requested no machine", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3}
		l.CreateUntil("it has keys", func(rec cluster.Record) bool { return rec.Pinned.Bundle != "" })
		copied, old := l.LoseTemporal(), l.Record()
		l.Run("recover", lives.Demo, "--take-over", "--yes")
		l.Ichor("apply", "-f", "-", "--yes")
		time.Sleep(time.Hour)
		machines := l.AllNames()
		l.Worker.Kill()
		_, revision, err := l.World.Observed().Record(l.T.Context(), lives.Demo)
		l.Must(err)
		_, err = l.World.Observed().PutRecord(l.T.Context(), old, revision)
		l.Must(err)
		l.GoTo(copied)
		l.StartWorker()
		time.Sleep(40 * time.Minute)
		l.IsKept(l.LastEvent(l.Latest()).String(), "machines that this run has not created", machines)
	})
}
