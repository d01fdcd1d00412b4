package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// isKept wants that a creation has ended with a text, and has deleted none of these machines.
func (l *life) isKept(said, why string, machines []string) {
	l.t.Helper()
	if left := l.allNames(); !strings.Contains(said, why) || l.record().Phase != cluster.PhaseFailed ||
		slices.ContainsFunc(machines, func(name string) bool { return !slices.Contains(left, name) }) {
		l.t.Fatalf("the cluster is %s, and has %v of %v, after:\n%s", l.record().Phase, left, machines, said)
	}
}

func (l *life) allNames() []string { return slices.Concat(l.names(planes), l.names(workers)) }

// createUntil begins a creation, and returns when it has reached a point.
func (l *life) createUntil(what string, reached func(cluster.Record) bool) {
	l.ichor("provision", "-f", "-", "--detach")
	l.soon(what, func() bool {
		rec, _, err := l.world.Observed().Record(l.t.Context(), demo)
		return err == nil && reached(rec)
	})
}

// cancelsCreation returns what the run ends with.
func (l *life) cancelsCreation() string {
	a := l.run("cancel", demo)
	return strings.Join(strings.Fields(a.out+a.errOut), " ")
}

func TestClusterThatHasServedIsNotRolledBack(t *testing.T) {
	beforeCreation(t, "it is cancelled, and silent by then", func(l *life) {
		l.file = file{planes: 1, max: 3}
		l.createUntil("the Kubernetes API answers", func(rec cluster.Record) bool { return l.world.BootstrapTokens(rec.Ref) > 0 })
		l.world.AddBalancer(l.record().Ref, "web")
		l.world.SetVolume(l.record().Ref, "data", false)
		time.Sleep(3 * time.Second)
		machines := l.allNames()
		l.world.CutOff(machines[0])
		l.isKept(l.cancelsCreation(), "its Kubernetes API has served", machines)
		l.world.CutOff("")
		l.deletes("", "volume data (PersistentVolumeClaim default/data): to delete it")
		l.leaves("data")
	})

	for name, tc := range map[string]struct {
		away time.Duration
		dies bool
		why  string
	}{
		"it serves while no worker runs":          {away: 10 * time.Minute, why: "its Kubernetes API has served"},
		"it serves and dies while no worker runs": {away: time.Hour, dies: true, why: "may have served meanwhile"},
	} {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 1, max: 3}
			l.createUntil("etcd runs", func(cluster.Record) bool { return l.world.Quorum(demo) })
			l.worker.Kill()
			time.Sleep(tc.away)
			machines := l.allNames()
			if tc.dies {
				l.world.Kill(machines[0])
			}
			l.ichor("cancel", demo, "--detach")
			l.startWorker()
			l.await("the run ends", l.idle)
			l.isKept(l.lastEvent(l.latest()).String(), tc.why, machines)
		})
	}
}

// The store is restored from a copy that was made before the bootstrap, and the file is applied while no control plane runs.
func TestOldRecordDeletesNoCluster(t *testing.T) {
	for name, datastore := range map[string]string{"etcd": "", "kine": restoredKine} {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 1, max: 3, more: datastore}
			db := l.world.AddDatabase("first", databasePassword)
			l.world.SetSecret(restoredURL, world.DatabaseURL("first", databasePassword))
			l.createUntil("it has machines", func(cluster.Record) bool { return len(l.world.Machines()) > 0 })
			old := l.record()
			l.await("it is ready", l.idle)
			l.loseTemporal()
			_, revision, err := l.world.Observed().Record(l.t.Context(), demo)
			l.must(err)
			_, err = l.world.Observed().PutRecord(l.t.Context(), old, revision)
			l.must(err)
			l.run("recover", demo, "--take-over", "--yes")
			machines := l.allNames()
			l.world.Kill(machines[0])
			said := l.run("apply", "-f", "-", "--yes").errOut
			l.isKept(strings.Join(strings.Fields(said), " "), "an earlier run began it", machines)
			if datastore != "" && db.Owner() != old.Ref {
				l.t.Fatal("the tables are dropped")
			}
			l.world.Crash(machines[0])
			advice.Follow(l.t, answersYes(l.person("status", demo)), "an earlier run began it", remedy.ContinueApply(remedy.File))
		})
	}
}

// Temporal's database and the store are both restored from a copy that was made early in the creation.
func TestOldRunDeletesNoCluster(t *testing.T) {
	beforeCreation(t, "it has requested no machine", func(l *life) {
		l.file = file{planes: 1, max: 3}
		l.createUntil("it has keys", func(rec cluster.Record) bool { return rec.Pinned.Bundle != "" })
		copied, old := l.loseTemporal(), l.record()
		l.run("recover", demo, "--take-over", "--yes")
		l.ichor("apply", "-f", "-", "--yes")
		time.Sleep(time.Hour)
		machines := l.allNames()
		l.worker.Kill()
		_, revision, err := l.world.Observed().Record(l.t.Context(), demo)
		l.must(err)
		_, err = l.world.Observed().PutRecord(l.t.Context(), old, revision)
		l.must(err)
		l.goTo(copied)
		l.startWorker()
		time.Sleep(40 * time.Minute)
		l.isKept(l.lastEvent(l.latest()).String(), "machines that this run has not created", machines)
	})
}
