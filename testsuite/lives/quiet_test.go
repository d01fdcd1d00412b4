package lives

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
func (l *life) rests() {
	l.t.Helper()
	want := map[string]string{monitorID: "MonitorGroups"}
	for _, id := range l.record().GroupWorkflows {
		want[id] = api.ActivityAwaitChange
	}
	l.await("all groups rest", func() bool {
		for id, activity := range want {
			d, _ := l.client.DescribeWorkflowExecution(l.t.Context(), id, "")
			all := d.GetPendingActivities()
			if len(all) != 1 || all[0].GetActivityType().GetName() != activity || !api.Running(d.GetWorkflowExecutionInfo().GetStatus()) {
				return false
			}
			if a := all[0]; a.GetAttempt() != 1 || a.GetLastFailure() != nil {
				l.t.Fatalf("%s shows as failing: %v", id, a)
			}
		}
		return true
	})
}

func (l *life) workerGroup() (s api.GroupStatus) {
	l.t.Helper()
	v, err := l.client.QueryWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.QueryGroup)
	l.must(err)
	l.must(v.Get(&s))
	return s
}

// wantNoticed lets a worker node hang and then does something. Its group has to know of the node in time. Then the node comes back.
func (l *life) wantNoticed(limit time.Duration, meanwhile func()) {
	l.t.Helper()
	name := l.names(workers)[0]
	isDown := func() bool { return slices.ContainsFunc(l.workerGroup().Members, api.GroupMember.Degraded) }
	l.world.Kill(name)
	l.soon("Kubernetes knows it", func() bool { return !l.world.NodeObjects(demo)[name].Ready })
	end := time.Now().Add(limit + time.Millisecond)
	meanwhile()
	if time.Sleep(time.Until(end)); !isDown() {
		l.t.Fatalf("the dead node is not noticed after %s", limit)
	}
	l.world.Crash(name)
	l.await("it is ready again", func() bool { return !isDown() })
	l.rests()
}

// health is that of ichor status. ichor list, which does not query groups at rest, has to report the same.
func (l *life) health() string {
	l.t.Helper()
	type report struct {
		Health   string
		Troubles []struct{ What, Do string }
	}
	var s report
	var rows []report
	l.must(json.Unmarshal([]byte(l.run("status", demo, "-o", "json").out), &s))
	l.must(json.Unmarshal([]byte(l.run("list", "-o", "json").out), &rows))
	if !api.Equal(rows, []report{s}) {
		l.t.Errorf("list reports %+v, and status %+v", rows, s)
	}
	return s.Health
}

// TestQuietClusterCostsLittle counts a day, so that the new runs of each day are part of it. docs/explanation/sizing.md has its figures.
func TestQuietClusterCostsLittle(t *testing.T) {
	afterCreation(t, "a control plane and a node group", file{planes: 1, max: 3}, func(l *life) {
		const hours = 25
		l.rests()
		time.Sleep(time.Hour)
		before := l.temporal.Actions()
		time.Sleep(hours * time.Hour)
		own, perHour := 0.0, map[string]float64{}
		for kind, n := range l.temporal.Actions() {
			if n > before[kind] {
				perHour[kind] = float64(n-before[kind]) / hours
			}
			if kind != api.TypeMonitorNodes && kind != api.TypeExpireBackups {
				own += perHour[kind]
			}
		}
		l.t.Logf("actions per hour: %.1f of the cluster; all by workflow: %v", own, perHour)
		// The limit holds with a second node group, too.
		if own+perHour[api.TypeScaleNodeGroup]/2 > 30 || perHour[api.TypeMonitorNodes] > 121 ||
			perHour[api.TypeBackupCluster] < 3 || perHour[api.TypeSweepOrphans] < 6 {
			l.t.Errorf("the cluster uses %.1f actions an hour: %v", own, perHour)
		}
		l.rests()

		l.say("A machine that no node tells of is found by the monitor's comparison, wherever in the hour it appears.")
		for range 2 {
			orphan := l.world.AddOrphan(l.names(workers)[0])
			if time.Sleep(reconcileInterval + time.Second); len(l.workerGroup().Unknown) != 1 {
				l.t.Fatalf("the group does not know of %s", orphan)
			}
			l.world.Vanish(orphan)
			time.Sleep(2*reconcileInterval + 7*time.Minute)
		}
	})
}

func TestMonitorNoticesADeadNode(t *testing.T) {
	afterCreation(t, "whatever becomes of it", file{planes: 1, max: 3}, func(l *life) {
		ctx, nothing := l.t.Context(), func() {}
		l.rests()
		l.wantKnownAfterAWake()
		l.wantRenewalAtAStart()

		l.say("From now on only the heartbeat timeout replaces a lost monitor, as it does if no worker starts.")
		l.options.ConnectionOptions.DialOptions = []grpc.DialOption{refusingRenewals()}
		for _, wait := range []time.Duration{0, 23 * time.Second, 47 * time.Second} { // at several times between two reads
			time.Sleep(wait)
			l.wantNoticed(noticed, nothing)
			l.wantNoticed(noticed+afterKill, func() {
				time.Sleep(wait)
				killed := l.worker
				l.startWorker()
				killed.Kill()
			})
		}
		l.wantNoticed(noticed+time.Second, func() { l.worker.Stop(); l.startWorker() })

		l.say("People end the monitor, and take its id.")
		terminate := func() { l.must(l.client.TerminateWorkflow(ctx, monitorID, "", "by a person")) }
		l.wantNoticed(noticed+nodeInterval, terminate)
		l.wantNoticed(noticed+nodeInterval, func() { l.must(l.client.CancelWorkflow(ctx, monitorID, "")) })
		l.wantNoticed(noticed+nodeInterval, func() {
			terminate()
			_, err := l.client.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: monitorID, TaskQueue: "ichr"}, api.TypeMonitorNodes)
			l.must(err)
		})

		l.say("The worker is killed while the store is away. The next one reports that.")
		l.worker.Kill()
		l.world.Set(world.StoreAway, true)
		l.startWorker()
		if time.Sleep(noticed + afterKill); l.workerGroup().Store == "" {
			l.t.Fatal("the group does not know that the store is away")
		}
		l.world.Heal()
		l.await("it is back", func() bool { return l.workerGroup().Silent.IsZero() })

		l.ichor("delete", demo, "--yes")
		time.Sleep(2 * nodeInterval)
		v, err := api.DescribeMonitor(ctx, l.client, l.options.DataConverter, api.TaskQueue)
		if v.Run.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			l.t.Errorf("without a group the monitor is %s (%v)", v.Run.GetStatus(), err)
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
			refused = descriptions.Load() && strings.HasPrefix(r.GetExecution().GetWorkflowId(), cluster.GroupID(demo, ""))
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
	afterCreation(t, "it is blind, or cannot be started", file{planes: 1, max: 3}, func(l *life) {
		var starts, descriptions, histories atomic.Bool
		l.worker.Stop()
		l.options.ConnectionOptions.DialOptions = []grpc.DialOption{refusing(&starts, &descriptions, &histories)}
		l.startWorker()
		// unknownSoon waits for longer than a read counts, at a time at which the groups' own comparisons do not read the nodes.
		unknownSoon := func(lose func()) {
			l.t.Helper()
			l.rests()
			time.Sleep(2 * reconcileInterval)
			last := l.workerGroup().Read
			l.await("the group has compared itself", func() bool { return l.workerGroup().Read.After(last) })
			if time.Sleep(25 * time.Minute); l.health() != "ok" {
				l.t.Fatalf("the monitor's reads do not count:\n%s", l.run("status", demo).out)
			}
			if g := l.workerGroup(); time.Since(g.Read) > g.ReadLife {
				l.t.Fatal("commands of older releases take the nodes for unknown")
			}
			lose()
			if time.Sleep(21 * time.Minute); l.health() != "unknown" {
				l.t.Fatalf("nodes that nothing reads are taken for ready:\n%s", l.run("status", demo).out)
			}
			l.says("have not been read since", "status", demo)
		}
		l.rests()
		l.ichor("pause", demo+"/"+workers)
		l.await("the pause is a problem", func() bool { return l.health() == "problem" })
		l.ichor("resume", demo+"/"+workers)
		unknownSoon(func() { descriptions.Store(true) })
		descriptions.Store(false)
		unknownSoon(func() {
			starts.Store(true)
			l.must(l.client.TerminateWorkflow(l.t.Context(), monitorID, "", "by a person"))
		})

		l.say("The group's own comparison still finds a dead node.")
		name := l.names(workers)[0]
		l.world.Kill(name)
		time.Sleep(reconcileInterval)
		if !slices.ContainsFunc(l.workerGroup().Members, api.GroupMember.Degraded) {
			l.t.Fatal("the dead node is not noticed")
		}
		if l.health() == "ok" {
			l.t.Error("a cluster with a dead node is healthy")
		}
		l.world.Crash(name)
		starts.Store(false)
		l.await("all is known again", func() bool { return l.health() == "ok" })
		l.rests()

		l.say("The next worker cannot read what the groups wait for, so they read their nodes themselves.")
		histories.Store(true)
		l.worker.Stop()
		l.startWorker()
		time.Sleep(2 * nodeInterval)
		l.wantNoticed(noticed, func() {})
	})
}
