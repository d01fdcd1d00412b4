package recovery

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRecoveryKeepsSilentWorkers(t *testing.T) {
	lives.AfterCreation(t, "all are silent", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.LoseControlPlanes()
		for _, name := range all {
			l.Dies(name, l.World.Kill)
		}
		l.Says("ichor replace demo "+all[1], "recover", lives.Demo, "--yes")
		l.Pass(time.Hour)
		if got := l.Names(lives.Workers); !slices.Equal(got, all) {
			l.T.Fatalf("the worker nodes are %s, not %s", got, all)
		}
		l.Says(all[0], "status", lives.Demo)
		for _, name := range all {
			l.Ichor("replace", lives.Demo, name)
		}
		l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })
	})

	// The restored etcd does not know a volume that is newer than the backup.
	lives.AfterCreation(t, "one is silent", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.LoseControlPlanes()
		l.Dies(all[0], l.World.Kill)
		l.LosingResults([]string{"FindBackup", "ReopenRecord", "ObserveNodes"}, func() { l.Ichor("recover", lives.Demo, "--yes") })
		l.Pass(time.Hour)
		l.Says("newer than the backup", "status", lives.Demo)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		l.Pass(10 * time.Minute)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "2")
		l.Pass(10 * time.Minute)
		if got := l.Names(lives.Workers); !slices.Equal(got, all) {
			l.T.Fatalf("the worker nodes are %s, not %s", got, all)
		}

		l.World.Crash(all[0]) // it starts again
		l.Await("it is ready", func() bool { return l.Unhealthy() == "" })
		l.Ichor("unprotect", lives.Demo, all[0])
		l.Pass(20 * time.Minute)
		l.Dies(all[0], l.World.Kill)
		l.Await("it is repaired like any other", func() bool { return !slices.Contains(l.Names(lives.Workers), all[0]) })
	})
}

// Only RecoverCluster creates a load balancer, and it needs the groups to have ended.
func TestRecoveryWithoutTheLoadBalancer(t *testing.T) {
	lives.AfterCreation(t, "the groups run", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("backup", lives.Demo)
		l.Floor[lives.Planes], l.Forecast = 1, nil
		l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
		l.World.DeleteEndpoint(l.Record().Ref)
		since, a := len(l.World.Events()), l.Run("recover", lives.Demo, "--yes")
		l.WantEvents(since, world.Created, 0)
		for _, id := range l.Record().GroupWorkflows {
			if a.Code != lives.ExitConflict || !strings.Contains(a.ErrOut, "temporal workflow terminate --workflow-id "+id) {
				l.T.Fatalf("exit code %d, without advice about %s:\n%s", a.Code, id, a.ErrOut)
			}
			l.Must(l.Client.TerminateWorkflow(l.T.Context(), id, "", "as advised"))
		}
		l.Ichor("recover", lives.Demo, "--yes")
		l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })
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
	lives.AfterCreation(t, "after a recovery", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		former := l.LoseControlPlanes()
		l.Dies(l.Names(lives.Workers)[0], l.World.Vanish)
		l.Ichor("recover", lives.Demo, "--yes")
		l.Floor = l.Sizes()
		since := len(l.World.Events())

		l.Say("The former Temporal and its worker come back.")
		present := l.GoTo(former)
		options, broken := l.Options, map[string]int{}
		l.Options.ConnectionOptions.DialOptions = []grpc.DialOption{breakingStops(broken)}
		l.StartWorker()
		l.Options = options
		l.Pass(2 * time.Hour)
		if broken["DeleteSchedule"] < 2 || broken["TerminateWorkflowExecution"] < 2 {
			l.T.Errorf("only these calls were broken: %v", broken)
		}
		l.WantNoWorkflows()
		for _, args := range [][]string{{"apply", "-f", "-", "--yes"}, {"provision", "-f", "-"}, {"delete", lives.Demo, "--yes"}} {
			l.Says("--take-over", args...)
		}
		if events := l.World.Events()[since:]; len(events) > 0 {
			l.T.Fatalf("it has done %v", events)
		}
		l.GoTo(present)
		l.Ichor("status", lives.Demo)

		l.AddInstallation()
		l.Says("--take-over", "apply", "-f", "-", "--yes")
		epoch := l.Record().Epoch
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { l.Run("recover", lives.Demo, "--take-over", "--yes") })
		}
		both.Wait()
		l.Ichor("recover", lives.Demo, "--take-over", "--yes")
		if got := l.Record().Epoch; got != epoch+1 {
			l.T.Fatalf("the cluster has moved %d times", got-epoch)
		}
		l.ApplyNow(l.File)
		l.WantEvents(since, world.Created, 0)
	})
}
