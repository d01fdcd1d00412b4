package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// deployment is a Temporal server with its worker.
type deployment struct {
	temporal *temporal.Server
	worker   *temporal.Worker
	client   client.Client
}

// loseTemporal kills the worker, and starts another one with an empty Temporal server. It returns the former deployment.
func (l *life) loseTemporal() deployment {
	l.say("Temporal and its worker are lost.")
	l.worker.Kill()
	empty := temporal.New(l.t)
	former := l.goTo(deployment{temporal: empty, client: empty.Dial(l.options)})
	l.startWorker()
	return former
}

// goTo makes commands use another deployment, and returns the last one.
func (l *life) goTo(s deployment) deployment {
	last := deployment{l.temporal, l.worker, l.client}
	l.temporal, l.worker, l.client = s.temporal, s.worker, s.client
	l.seen.operations, l.forecast = len(l.operations()), nil
	return last
}

// loseControlPlanes makes a backup, and then loses all control planes together with Temporal.
func (l *life) loseControlPlanes() deployment {
	l.ichor("backup", demo)
	former := l.loseTemporal()
	for _, name := range l.names(planes) {
		l.dies(name, l.world.Vanish)
		delete(l.dead, name)
	}
	return former
}

func (l *life) wantNoWorkflows() {
	l.t.Helper()
	for _, r := range l.temporal.Runs() {
		if r.Closed.IsZero() && strings.HasPrefix(r.ID, "cluster/") {
			l.t.Errorf("%s still runs", r.ID)
		}
	}
}

func TestRecoveryKeepsSilentWorkers(t *testing.T) {
	afterCreation(t, "all are silent", file{planes: 1, max: 3}, func(l *life) {
		all := l.names(workers)
		l.loseControlPlanes()
		for _, name := range all {
			l.dies(name, l.world.Kill)
		}
		l.says("ichor replace demo "+all[1], "recover", demo, "--yes")
		l.pass(time.Hour)
		if got := l.names(workers); !slices.Equal(got, all) {
			l.t.Fatalf("the worker nodes are %s, not %s", got, all)
		}
		l.says(all[0], "status", demo)
		for _, name := range all {
			l.ichor("replace", demo, name)
		}
		l.await("the cluster is healthy", func() bool { return l.unhealthy() == "" })
	})

	// The restored etcd does not know a volume that is newer than the backup.
	afterCreation(t, "one is silent", file{planes: 1, max: 3}, func(l *life) {
		all := l.names(workers)
		l.loseControlPlanes()
		l.dies(all[0], l.world.Kill)
		l.losingResults([]string{"FindBackup", "ReopenRecord", "ObserveNodes"}, func() { l.ichor("recover", demo, "--yes") })
		l.pass(time.Hour)
		l.says("newer than the backup", "status", demo)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.pass(10 * time.Minute)
		l.ichor("scale", demo+"/"+workers, "--to", "2")
		l.pass(10 * time.Minute)
		if got := l.names(workers); !slices.Equal(got, all) {
			l.t.Fatalf("the worker nodes are %s, not %s", got, all)
		}

		l.world.Crash(all[0]) // it starts again
		l.await("it is ready", func() bool { return l.unhealthy() == "" })
		l.pass(20 * time.Minute)
		l.dies(all[0], l.world.Kill)
		l.await("it is repaired like any other", func() bool { return !slices.Contains(l.names(workers), all[0]) })
	})
}

func TestFormerInstallationStops(t *testing.T) {
	afterCreation(t, "after a recovery", file{planes: 1, max: 3}, func(l *life) {
		former := l.loseControlPlanes()
		l.dies(l.names(workers)[0], l.world.Vanish)
		l.ichor("recover", demo, "--yes")
		l.floor = l.sizes()
		since := len(l.world.Events())

		l.say("The former Temporal and its worker come back.")
		present := l.goTo(former)
		l.startWorker()
		l.pass(2 * time.Hour)
		l.wantNoWorkflows()
		for _, args := range [][]string{{"apply", "-f", "-", "--yes"}, {"provision", "-f", "-"}, {"delete", demo, "--yes"}} {
			l.says("--take-over", args...)
		}
		if events := l.world.Events()[since:]; len(events) > 0 {
			l.t.Fatalf("it has done %v", events)
		}
		l.goTo(present)
		l.ichor("status", demo)

		l.loseTemporal()
		l.says("--take-over", "apply", "-f", "-", "--yes")
		for range 2 {
			l.ichor("recover", demo, "--take-over", "--yes")
		}
		l.applyNow(l.file)
		l.wantEvents(since, world.Created, 0)
	})
}
