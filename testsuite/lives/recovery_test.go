package lives

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
	return l.addInstallation()
}

// addInstallation starts a worker with an empty Temporal server, which commands use from then on. It returns the former deployment.
func (l *life) addInstallation() deployment {
	empty := l.temporal.Successor()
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
		if l.onPool {
			l.world.MendBox(name, talosVersions[0])
		}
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
		l.ichor("unprotect", demo, all[0])
		l.pass(20 * time.Minute)
		l.dies(all[0], l.world.Kill)
		l.await("it is repaired like any other", func() bool { return !slices.Contains(l.names(workers), all[0]) })
	})
}

// Only RecoverCluster creates a load balancer, and it needs the groups to have ended.
func TestRecoveryWithoutTheLoadBalancer(t *testing.T) {
	afterCreation(t, "the groups run", file{planes: 1, max: 3}, func(l *life) {
		l.ichor("backup", demo)
		l.floor[planes], l.forecast = 1, nil
		l.dies(l.names(planes)[0], l.world.Vanish)
		l.world.DeleteEndpoint(l.record().Ref)
		since, a := len(l.world.Events()), l.run("recover", demo, "--yes")
		l.wantEvents(since, world.Created, 0)
		for _, id := range l.record().GroupWorkflows {
			if a.code != exitConflict || !strings.Contains(a.errOut, "temporal workflow terminate --workflow-id "+id) {
				l.t.Fatalf("exit code %d, without advice about %s:\n%s", a.code, id, a.errOut)
			}
			l.must(l.client.TerminateWorkflow(l.t.Context(), id, "", "as advised"))
		}
		l.ichor("recover", demo, "--yes")
		l.await("the cluster is healthy", func() bool { return l.unhealthy() == "" })
	})
}

// breakingStops breaks each call that ends a schedule or a workflow twice, as the death of a worker does: before its effect, and after it.
func breakingStops(broken map[string]int) grpc.DialOption {
	var mu sync.Mutex
	attempts := map[string]int{}
	return grpc.WithChainUnaryInterceptor(func(
		ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		var id string
		switch r := in.(type) {
		case *workflowservice.DeleteScheduleRequest:
			id = r.GetScheduleId()
		case *workflowservice.TerminateWorkflowExecutionRequest:
			id = r.GetWorkflowExecution().GetWorkflowId()
		}
		mu.Lock()
		attempt := attempts[method+id]
		breaks := id != "" && attempt < 2
		if breaks {
			attempts[method+id]++
			broken[path.Base(method)]++
		}
		mu.Unlock()
		if !breaks {
			return call(ctx, method, in, out, conn, opts...)
		}
		if attempt == 1 {
			_ = call(ctx, method, in, out, conn, opts...) // its answer is lost
		}
		return status.Error(codes.DeadlineExceeded, "no answer")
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
		options, broken := l.options, map[string]int{}
		l.options.ConnectionOptions.DialOptions = []grpc.DialOption{breakingStops(broken)}
		l.startWorker()
		l.options = options
		l.pass(2 * time.Hour)
		if broken["DeleteSchedule"] < 2 || broken["TerminateWorkflowExecution"] < 2 {
			l.t.Errorf("only these calls were broken: %v", broken)
		}
		l.wantNoWorkflows()
		for _, args := range [][]string{{"apply", "-f", "-", "--yes"}, {"provision", "-f", "-"}, {"delete", demo, "--yes"}} {
			l.says("--take-over", args...)
		}
		if events := l.world.Events()[since:]; len(events) > 0 {
			l.t.Fatalf("it has done %v", events)
		}
		l.goTo(present)
		l.ichor("status", demo)

		l.addInstallation()
		l.says("--take-over", "apply", "-f", "-", "--yes")
		epoch := l.record().Epoch
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { l.run("recover", demo, "--take-over", "--yes") })
		}
		both.Wait()
		l.ichor("recover", demo, "--take-over", "--yes")
		if got := l.record().Epoch; got != epoch+1 {
			l.t.Fatalf("the cluster has moved %d times", got-epoch)
		}
		l.applyNow(l.file)
		l.wantEvents(since, world.Created, 0)
	})
}
