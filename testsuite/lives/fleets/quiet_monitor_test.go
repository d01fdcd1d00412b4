package fleets

import (
	"context"
	"slices"
	"time"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// wantKnownAfterAWake asks for the status while a woken group confirms a change. Its own last read is then older than a read counts.
func wantKnownAfterAWake(l *lives.Life) {
	l.T.Helper()
	for g := l.WorkerGroup(); g.MonitorLife == 0 || time.Since(g.Read) <= g.MonitorLife; g = l.WorkerGroup() {
		time.Sleep(reconcileInterval / 2)
	}
	wantNoticed(l, noticed, func() {
		for end := time.Now().Add(noticed); time.Now().Before(end); time.Sleep(time.Second) {
			d, err := l.Client.DescribeWorkflowExecution(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "")
			l.Must(err)
			if slices.ContainsFunc(d.GetPendingActivities(), func(p *workflowpb.PendingActivityInfo) bool {
				return p.GetActivityType().GetName() == api.ActivityWatchNodes
			}) {
				if health(l) == "unknown" {
					l.T.Fatalf("nodes that have just been read count as unknown:\n%s", l.Run("status", lives.Demo).Out)
				}
				return
			}
		}
		l.T.Fatal("the group is not woken")
	})
}

// wantRenewalAtAStart kills the worker and starts another, which must not wait for the heartbeat timeout.
func wantRenewalAtAStart(l *lives.Life) {
	l.T.Helper()
	run := func() string {
		v, err := api.DescribeMonitor(l.T.Context(), l.Client, l.Options.DataConverter, api.TaskQueue)
		if l.Must(err); len(v.Read) != len(l.Record().GroupWorkflows) {
			l.T.Fatalf("the monitor follows %v", v.Read)
		}
		return v.Run.GetExecution().GetRunId()
	}
	killed := run()
	l.Worker.Kill()
	l.StartWorker()
	if time.Sleep(3 * time.Second); run() == killed {
		l.T.Fatal("the monitor waits for the killed worker")
	}
}

// refusingRenewals refuses a worker's completions of the monitor's activity by its id.
func refusingRenewals() grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		if r, ok := in.(*workflowservice.RespondActivityTaskCompletedByIdRequest); ok && r.GetWorkflowId() == monitorID {
			return serviceerror.ToStatus(serviceerror.NewPermissionDenied("not for this worker", "")).Err()
		}
		return call(ctx, method, in, out, conn, opts...)
	})
}
