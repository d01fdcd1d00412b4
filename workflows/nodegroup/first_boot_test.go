package nodegroup

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// silentGroup is a group with one machine that runs and has never answered.
type silentGroup struct {
	*run
	m *api.Member
	// watched and restarted are the results of the activities, and watchErr is the error of each watch.
	watched   talosact.WatchBootResult
	restarted talosact.RestartSilentMachineResult
	watchErr  error
}

// remedies is what a group has done about a machine.
type remedies struct {
	restarts int
	givenUp  bool
}

func newSilentGroup(role cluster.Role, boot api.FirstBoot) *silentGroup {
	r := workers(0, 0, 3)
	r.in.Role = role
	m := r.addMember(began, api.GroupMember{Accepted: began})
	create(r, m, began)
	m.Address, m.Boot = "192.0.2.1", boot
	return &silentGroup{run: r, m: m}
}

// watch lets the group judge the machine for longer than both remedies take.
func (g *silentGroup) watch(t *testing.T) (did remedies) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var suite testsuite.WorkflowTestSuite
		suite.SetLogger(log.NewStructuredLogger(slog.New(slog.DiscardHandler)))
		env := suite.NewTestWorkflowEnvironment()
		env.SetStartTime(began)
		env.RegisterActivityWithOptions(func(context.Context, talosact.WatchBootInput) (talosact.WatchBootResult, error) {
			return g.watched, g.watchErr
		}, activity.RegisterOptions{Name: "WatchBoot"})
		env.RegisterActivityWithOptions(func(context.Context, talosact.RestartSilentMachineInput) (talosact.RestartSilentMachineResult, error) {
			did.restarts++
			return g.restarted, nil
		}, activity.RegisterOptions{Name: "RestartSilentMachine"})
		env.ExecuteWorkflow(func(ctx workflow.Context) error {
			g.tasks.workCtx, g.tasks.untilNewRun = ctx, ctx
			for range 2 * (1 + bootsAfterRestart) * bootWatches {
				g.boots.watchBoots(ctx)
				if err := workflow.Sleep(ctx, g.Timing().Boot/bootWatches); err != nil {
					return err
				}
			}
			return nil
		})
		if err := env.GetWorkflowError(); err != nil {
			t.Fatal(err)
		}
	})
	did.givenUp = g.m.Silent || g.m.Phase != api.MemberBooting
	return did
}

// Each guard holds from the start, when the restart is due, and when the machine is about to be given up.
func TestSilentMachinesThatAreLeftAlone(t *testing.T) {
	const long = time.Hour
	moments := map[string]api.FirstBoot{
		"new":       {},
		"overdue":   {Since: began.Add(-long), Unanswered: long},
		"restarted": {Since: began.Add(-long), Unanswered: long, Restarted: true},
	}
	both, worker := []cluster.Role{cluster.RoleWorker, cluster.RoleControlPlane}, []cluster.Role{cluster.RoleWorker}
	for name, tc := range map[string]struct {
		set    func(*silentGroup)
		spares []cluster.Role
	}{
		"no guard":             {func(*silentGroup) {}, nil},
		"paused":               {func(g *silentGroup) { g.state.Paused = &api.PauseStatus{} }, both},
		"leased":               {func(g *silentGroup) { g.m.Lease = &api.Lease{Until: began.Add(long)} }, both},
		"adopted":              {func(g *silentGroup) { g.m.Adopted, g.m.Discovered = true, true }, both},
		"standalone":           {func(g *silentGroup) { g.in.Standalone = &api.Standalone{} }, both},
		"has a Node":           {func(g *silentGroup) { g.m.Node = true }, both},
		"has answered":         {func(g *silentGroup) { g.m.Boot.Answered = true }, both},
		"does not run":         {func(g *silentGroup) { g.m.CloudState = cloud.MachineStopped }, both},
		"has no address":       {func(g *silentGroup) { g.m.Address = "" }, both},
		"before the API":       {func(g *silentGroup) { g.in.BeforeAPI = true }, worker},
		"after the API":        {func(g *silentGroup) { g.in.BeforeAPI, g.state.APISeen = true, began }, nil},
		"nodes are unreadable": {func(g *silentGroup) { g.joins.nodesUnreadable = true }, worker},
	} {
		for _, role := range both {
			for moment, boot := range moments {
				t.Run(name+"/"+string(role)+"/"+moment, func(t *testing.T) {
					want := remedies{restarts: 1, givenUp: true}
					if slices.Contains(tc.spares, role) {
						want = remedies{}
					} else if boot.Restarted {
						want.restarts = 0
					}
					g := newSilentGroup(role, boot)
					tc.set(g)
					if got := g.watch(t); got != want {
						t.Errorf("%+v, want %+v", got, want)
					}
				})
			}
		}
	}
}

// Only a watch that has ended without an answer counts against a machine.
func TestWhatIsNoSilence(t *testing.T) {
	for name, tc := range map[string]struct {
		set  func(*silentGroup)
		want remedies
	}{
		"it answers":               {set: func(g *silentGroup) { g.watched.Answered = []string{g.m.ID} }},
		"it answers after restart": {set: func(g *silentGroup) { g.m.Boot.Restarted, g.watched.Answered = true, []string{g.m.ID} }},
		"the watches fail": {set: func(g *silentGroup) {
			g.watchErr = temporal.NewNonRetryableApplicationError("broken", string(fault.Internal), nil)
		}},
		"the last check finds it": {set: func(g *silentGroup) { g.restarted.Booted = true }, want: remedies{restarts: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newSilentGroup(cluster.RoleWorker, api.FirstBoot{})
			tc.set(g)
			if got := g.watch(t); got != tc.want {
				t.Errorf("%+v, want %+v", got, tc.want)
			}
		})
	}
}
