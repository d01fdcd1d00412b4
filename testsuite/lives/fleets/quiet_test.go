package fleets

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

var monitorID = api.MonitorID(api.TaskQueue)

// Times of a worker's default settings.
const (
	nodeInterval      = time.Minute
	reconcileInterval = 15 * time.Minute
	// noticed is how soon a group knows of a dead node: the next read, and a second one that confirms it.
	noticed = nodeInterval + 10*time.Second
	// afterKill is what a killed worker adds if it takes a read with it: when each read was an attempt, its heartbeat timeout and an interval.
	afterKill = 10*time.Second + nodeInterval
)

// rests waits until all groups leave their nodes to the monitor, and wants nothing else pending, and no attempt that has failed.
func rests(l *lives.Life) {
	l.T.Helper()
	want := map[string]string{monitorID: "MonitorGroups"}
	for _, id := range l.Record().GroupWorkflows {
		want[id] = api.ActivityAwaitChange
	}
	l.Await("all groups rest", func() bool {
		for id, activity := range want {
			d, _ := l.Client.DescribeWorkflowExecution(l.T.Context(), id, "")
			all := d.GetPendingActivities()
			if len(all) != 1 || all[0].GetActivityType().GetName() != activity || !api.Running(d.GetWorkflowExecutionInfo().GetStatus()) {
				return false
			}
			if a := all[0]; a.GetAttempt() != 1 || a.GetLastFailure() != nil {
				l.T.Fatalf("%s shows as failing: %v", id, a)
			}
		}
		return true
	})
}

// wantNoticed lets a worker node hang and then does something. Its group has to know of the node in time. Then the node comes back.
func wantNoticed(l *lives.Life, limit time.Duration, meanwhile func()) {
	l.T.Helper()
	name := l.Names(lives.Workers)[0]
	isDown := func() bool { return slices.ContainsFunc(l.WorkerGroup().Members, api.GroupMember.Degraded) }
	l.World.Kill(name)
	l.Soon("Kubernetes knows it", func() bool { return !l.World.NodeObjects(lives.Demo)[name].Ready })
	end := time.Now().Add(limit + time.Millisecond)
	meanwhile()
	if time.Sleep(time.Until(end)); !isDown() {
		l.T.Fatalf("the dead node is not noticed after %s", limit)
	}
	l.World.Crash(name)
	l.Await("it is ready again", func() bool { return !isDown() })
	rests(l)
}

// health is that of ichor status. ichor list, which does not query groups at rest, has to report the same.
func health(l *lives.Life) string {
	l.T.Helper()
	type report struct {
		Health   string
		Troubles []struct{ What, Do string }
	}
	var s report
	var rows []report
	l.Must(json.Unmarshal([]byte(l.Run("status", lives.Demo, "-o", "json").Out), &s))
	l.Must(json.Unmarshal([]byte(l.Run("list", "-o", "json").Out), &rows))
	if !api.Equal(rows, []report{s}) {
		l.T.Errorf("list reports %+v, and status %+v", rows, s)
	}
	return s.Health
}

// TestQuietClusterCostsLittle counts a day, so that the new runs of each day are part of it. docs/explanation/sizing.md has its figures.
func TestQuietClusterCostsLittle(t *testing.T) {
	lives.AfterCreation(t, "a control plane and a node group", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		const hours = 25
		rests(l)
		time.Sleep(time.Hour)
		before := l.Temporal.Actions()
		time.Sleep(hours * time.Hour)
		own, perHour := 0.0, map[string]float64{}
		for kind, n := range l.Temporal.Actions() {
			if n > before[kind] {
				perHour[kind] = float64(n-before[kind]) / hours
			}
			if kind != api.TypeMonitorNodes && kind != api.TypeExpireBackups {
				own += perHour[kind]
			}
		}
		l.T.Logf("actions per hour: %.1f of the cluster; all by workflow: %v", own, perHour)
		// The limit holds with a second node group, too.
		if own+perHour[api.TypeScaleNodeGroup]/2 > 30 || perHour[api.TypeMonitorNodes] > 121 ||
			perHour[api.TypeBackupCluster] < 3 || perHour[api.TypeSweepOrphans] < 6 {
			l.T.Errorf("the cluster uses %.1f actions an hour: %v", own, perHour)
		}
		rests(l)

		l.Say("A machine that no node tells of is found by the monitor's comparison, wherever in the hour it appears.")
		for range 2 {
			orphan := l.World.AddOrphan(l.Names(lives.Workers)[0])
			if time.Sleep(reconcileInterval + time.Second); len(l.WorkerGroup().Unknown) != 1 {
				l.T.Fatalf("the group does not know of %s", orphan)
			}
			time.Sleep(time.Hour + 2*reconcileInterval + 7*time.Minute) // the second sweep deletes it, whenever the first one runs
		}
	})
}

func TestMonitorNoticesADeadNode(t *testing.T) {
	lives.AfterCreation(t, "whatever becomes of it", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		ctx, nothing := l.T.Context(), func() {}
		rests(l)
		wantKnownAfterAWake(l)
		wantRenewalAtAStart(l)

		l.Say("From now on only the heartbeat timeout replaces a lost monitor, as it does if no worker starts.")
		l.Options.ConnectionOptions.DialOptions = []grpc.DialOption{refusingRenewals()}
		for _, wait := range []time.Duration{0, 23 * time.Second, 47 * time.Second} { // at several times between two reads
			time.Sleep(wait)
			wantNoticed(l, noticed, nothing)
			wantNoticed(l, noticed+afterKill, func() {
				time.Sleep(wait)
				killed := l.Worker
				l.StartWorker()
				killed.Kill()
			})
		}
		wantNoticed(l, noticed+time.Second, func() { l.Worker.Stop(); l.StartWorker() })

		l.Say("People end the monitor, and take its id.")
		terminate := func() { l.Must(l.Client.TerminateWorkflow(ctx, monitorID, "", "by a person")) }
		wantNoticed(l, noticed+nodeInterval, terminate)
		wantNoticed(l, noticed+nodeInterval, func() { l.Must(l.Client.CancelWorkflow(ctx, monitorID, "")) })
		wantNoticed(l, noticed+nodeInterval, func() {
			terminate()
			_, err := l.Client.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: monitorID, TaskQueue: "ichr"}, api.TypeMonitorNodes)
			l.Must(err)
		})

		l.Say("The worker is killed while the store is away. The next one reports that.")
		l.Worker.Kill()
		l.World.Set(world.StoreAway, true)
		l.StartWorker()
		if time.Sleep(noticed + afterKill); l.WorkerGroup().Store == "" {
			l.T.Fatal("the group does not know that the store is away")
		}
		l.World.Heal()
		l.Await("it is back", func() bool { return l.WorkerGroup().Silent.IsZero() })

		l.Ichor("delete", lives.Demo, "--yes")
		time.Sleep(2 * nodeInterval)
		v, err := api.DescribeMonitor(ctx, l.Client, l.Options.DataConverter, api.TaskQueue)
		if v.Run.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			l.T.Errorf("without a group the monitor is %s (%v)", v.Run.GetStatus(), err)
		}
	})
}

// refusing refuses a worker's starts of the monitor, and its reads of the descriptions and histories of groups, while their flags are set.
func refusing(starts, descriptions, histories *atomic.Bool) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		refused := false
		switch r := in.(type) {
		case *workflowservice.StartWorkflowExecutionRequest:
			refused = starts.Load() && r.GetWorkflowId() == monitorID
		case *workflowservice.DescribeWorkflowExecutionRequest:
			refused = descriptions.Load() && strings.HasPrefix(r.GetExecution().GetWorkflowId(), cluster.GroupID(lives.Demo, ""))
		case *workflowservice.GetWorkflowExecutionHistoryReverseRequest:
			refused = histories.Load()
		}
		if refused {
			return serviceerror.ToStatus(serviceerror.NewPermissionDenied("not for this worker", "")).Err()
		}
		return call(ctx, method, in, out, conn, opts...)
	})
}

func TestLostMonitorIsNoHealth(t *testing.T) {
	lives.AfterCreation(t, "it is blind, or cannot be started", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		var starts, descriptions, histories atomic.Bool
		l.Worker.Stop()
		l.Options.ConnectionOptions.DialOptions = []grpc.DialOption{refusing(&starts, &descriptions, &histories)}
		l.StartWorker()
		// unknownSoon waits for longer than a read counts, at a time at which the groups' own comparisons do not read the nodes.
		unknownSoon := func(lose func()) {
			l.T.Helper()
			rests(l)
			time.Sleep(2 * reconcileInterval)
			last := l.WorkerGroup().Read
			l.Await("the group has compared itself", func() bool { return l.WorkerGroup().Read.After(last) })
			if time.Sleep(25 * time.Minute); health(l) != "ok" {
				l.T.Fatalf("the monitor's reads do not count:\n%s", l.Run("status", lives.Demo).Out)
			}
			if g := l.WorkerGroup(); time.Since(g.Read) > g.ReadLife {
				l.T.Fatal("commands of older releases take the nodes for unknown")
			}
			lose()
			if time.Sleep(21 * time.Minute); health(l) != "unknown" {
				l.T.Fatalf("nodes that nothing reads are taken for ready:\n%s", l.Run("status", lives.Demo).Out)
			}
			l.Says("have not been read since", "status", lives.Demo)
		}
		rests(l)
		l.Ichor("pause", lives.Demo+"/"+lives.Workers)
		l.Await("the pause is a problem", func() bool { return health(l) == "problem" })
		l.Ichor("resume", lives.Demo+"/"+lives.Workers)
		unknownSoon(func() { descriptions.Store(true) })
		descriptions.Store(false)
		unknownSoon(func() {
			starts.Store(true)
			l.Must(l.Client.TerminateWorkflow(l.T.Context(), monitorID, "", "by a person"))
		})

		l.Say("The group's own comparison still finds a dead node.")
		name := l.Names(lives.Workers)[0]
		l.World.Kill(name)
		time.Sleep(reconcileInterval)
		if !slices.ContainsFunc(l.WorkerGroup().Members, api.GroupMember.Degraded) {
			l.T.Fatal("the dead node is not noticed")
		}
		if health(l) == "ok" {
			l.T.Error("a cluster with a dead node is healthy")
		}
		l.World.Crash(name)
		starts.Store(false)
		l.Await("all is known again", func() bool { return health(l) == "ok" })
		rests(l)

		l.Say("The next worker cannot read what the groups wait for, so they read their nodes themselves.")
		histories.Store(true)
		l.Worker.Stop()
		l.StartWorker()
		time.Sleep(2 * nodeInterval)
		wantNoticed(l, noticed, func() {})
	})
}
