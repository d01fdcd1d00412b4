package nodegroup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	simulator "github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/workflows/api"
)

// Whatever becomes of the request, and however often the group looks at the machine meanwhile, there is no second one.
func TestRestartIsRequestedOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		// lives is for how long the attempt sends heartbeats. It ends with err, or never.
		lives time.Duration
		err   error
	}{
		"the worker is lost":               {},
		"the worker is lost near its time": {lives: restartTimeout - 5*time.Second},
		"its error invites a retry":        {lives: time.Minute, err: temporal.NewApplicationError("no answer", string(fault.Unavailable))},
	} {
		t.Run(name, func(t *testing.T) {
			g, requests := newSilentGroup(cluster.RoleWorker, api.FirstBoot{Since: time.Unix(1, 0), Unanswered: time.Hour}), 0
			restart := func(ctx context.Context, _ talosact.RestartSilentMachineInput) (out talosact.RestartSilentMachineResult, _ error) {
				if requests++; requests > 1 {
					return out, nil
				}
				for end := time.Now().Add(tc.lives); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(time.Second) {
					activity.RecordHeartbeat(ctx)
				}
				if tc.err == nil {
					return out, activity.ErrResultPending
				}
				return out, tc.err
			}
			g.lookOften(t, restart)
			if requests != 1 || g.m.BootNote == "" {
				t.Errorf("%d requests, and the note %q", requests, g.m.BootNote)
			}
		})
	}
}

// lookOften lets the group judge the machine for longer than a request for its restart can take. The machine answers afterwards.
func (g *silentGroup) lookOften(t *testing.T, restart any) {
	t.Helper()
	watch := func(context.Context, talosact.WatchBootInput) (talosact.WatchBootResult, error) {
		return talosact.WatchBootResult{Answered: []string{g.m.ID}}, nil
	}
	look := func(ctx workflow.Context) (err error) {
		g.tasks.workCtx, g.tasks.untilNewRun = ctx, ctx
		for i := 0; i < 8 && err == nil; i++ {
			g.boots.watchBoots(ctx)
			err = workflow.Sleep(ctx, restartTimeout/4)
		}
		return err
	}
	synctest.Test(t, func(t *testing.T) {
		server := simulator.New(t)
		server.StartWorker(client.Options{}, func(c client.Client, _ context.Context) worker.Worker {
			w := worker.New(c, "queue", worker.Options{DeadlockDetectionTimeout: time.Hour})
			w.RegisterWorkflowWithOptions(look, workflow.RegisterOptions{Name: "look"})
			w.RegisterActivityWithOptions(watch, activity.RegisterOptions{Name: "WatchBoot"})
			w.RegisterActivityWithOptions(restart, activity.RegisterOptions{Name: "RestartSilentMachine"})
			return w
		})
		started, err := server.Dial(client.Options{}).ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: "a", TaskQueue: "queue"}, "look")
		if err == nil {
			err = started.Get(t.Context(), nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}

// In a creation, etcd runs for minutes before the first Node exists.
func TestEtcdPeers(t *testing.T) {
	g := newSilentGroup(cluster.RoleControlPlane, api.FirstBoot{})
	add := func(set func(*api.Member)) string {
		m := g.addMember(began, api.GroupMember{Accepted: began})
		create(g.run, m, began)
		m.Address = "192.0.2.2"
		set(m)
		return m.Name
	}
	want := []string{add(func(m *api.Member) { m.Node = true }), add(func(m *api.Member) { m.Boot.Answered = true })}
	add(func(*api.Member) {})
	add(func(m *api.Member) { m.Node, m.Kept = true, true })
	if diff := cmp.Diff(want, activities.NodeNames(g.boots.etcdPeers())); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
