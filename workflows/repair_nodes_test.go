package workflows

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// sickNode is a cluster in which one of five nodes is not ready, as RepairNodes sees it.
type sickNode struct {
	group repairplan.RepairGroup
	// fixed says what makes the node ready: the name of a call, or nothing.
	cured string
	// deaf says that its machine API does not answer, closed that it refuses to say anything.
	deaf, closed bool
	// volumes are pinned to it.
	volumes string
	// refuses makes a call fail.
	refuses map[string]error

	log []string
	// told are the published notices, one text for each update.
	told []string
	// reads are those since the replacement began.
	reads int
	// heals is the number of the look at which the node is ready by itself, if it ever is. all counts the looks.
	heals, all int
}

func (s *sickNode) did(call string) error {
	s.log = append(s.log, call)
	return attempt.ApplicationError(s.refuses[call])
}

func (s *sickNode) FindUnreadyNodes(_ context.Context, in watch.FindUnreadyInput) (watch.FindUnreadyResult, error) {
	g, out := s.group, watch.FindUnreadyResult{RepairView: repairplan.RepairView{Cluster: "demo"}}
	s.all++
	if !slices.Contains(s.log, s.cured) && (s.heals == 0 || s.all < s.heals) {
		g.NotReady = []repairplan.RepairNode{{ID: "abcde", Name: "demo-w-abcde", Address: "192.0.2.7", Volumes: s.volumes}}
	}
	if in.Machine != "" {
		s.reads++
		out.Replacement = &repairplan.RepairProgress{Draining: s.reads > 2}
		if s.reads > 4 {
			out.Replacement = &repairplan.RepairProgress{Gone: true}
			s.cured, g.NotReady = "replace", nil
		}
	}
	out.Groups = []repairplan.RepairGroup{g}
	return out, nil
}

func (s *sickNode) LeaseMember(_ context.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	if in.Release {
		return activities.LeaseResult{}, s.did("return the lease")
	}
	return activities.LeaseResult{Held: true}, s.did("lease")
}

func (s *sickNode) ObserveNodes(_ context.Context, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
	n := upgradeplan.UpgradeNode{Name: in.Nodes[0].Node.Name, BootID: "boot-1"}
	if s.deaf || s.closed {
		n = upgradeplan.UpgradeNode{Name: n.Name, Problem: "no answer", Silent: s.deaf}
	}
	return talosact.ObserveNodesResult{Nodes: []upgradeplan.UpgradeNode{n}}, s.did("ask")
}

func (s *sickNode) RebootNode(_ context.Context, in talosact.RebootInput) error {
	if in.BootID != "boot-1" {
		return attempt.ApplicationError(fault.New(fault.Invalid, "reboot", "another boot"))
	}
	return s.did("reboot")
}

func (s *sickNode) HoldNode(context.Context, kubeact.HoldNodeInput) error { return s.did("hold") }

func (s *sickNode) ReleaseNode(context.Context, activities.NodeWorkInput) error {
	return s.did("release")
}

func (s *sickNode) ReplaceMember(context.Context, temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	return temporalact.ReplaceResult{By: "demo-w-fghij"}, s.did("replace")
}

func (s *sickNode) PublishNotices(_ context.Context, u plan.NoticesUpdate) error {
	text := u.Subject + ":"
	for _, n := range u.Notices {
		text += " " + n.What
	}
	s.told = append(s.told, text)
	return nil
}

// run runs RepairNodes until it ends or a day has passed, and returns its result.
func (s *sickNode) run(t *testing.T) (api.RepairNodesResult, error) {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		var suite testsuite.WorkflowTestSuite
		env := suite.NewTestWorkflowEnvironment()
		env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
		env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: cluster.RepairID("demo"), TaskQueue: api.TaskQueue})
		env.SetTestTimeout(time.Minute)
		env.RegisterWorkflowWithOptions(runbook.Announcing(repair.RepairNodes), workflow.RegisterOptions{Name: api.TypeRepairNodes})
		env.RegisterWorkflowWithOptions(repair.ReplaceNode, workflow.RegisterOptions{Name: api.TypeReplaceNode})
		for name, f := range map[string]any{
			"FindUnreadyNodes": s.FindUnreadyNodes, "LeaseMember": s.LeaseMember, "ObserveNodes": s.ObserveNodes, "RebootNode": s.RebootNode,
			"HoldNode": s.HoldNode, "ReleaseNode": s.ReleaseNode, "ReplaceMember": s.ReplaceMember, "PublishNotices": s.PublishNotices,
		} {
			env.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name})
		}
		env.OnWorkflow(api.TypeReplaceNode, mock.Anything, mock.Anything).Return(
			func(_ workflow.Context, in api.ReplaceNodeInput) (api.ReplaceNodeResult, error) {
				if in.Cluster != "demo" || in.Node != "demo-w-abcde" {
					t.Errorf("replaced: %+v", in)
				}
				return api.ReplaceNodeResult{}, s.did("replace the control plane")
			}).Maybe()
		env.RegisterDelayedCallback(env.CancelWorkflow, 24*time.Hour)
		env.ExecuteWorkflow(api.TypeRepairNodes, api.RepairNodesInput{Cluster: demoRef, Timing: wire.DefaultTiming()})
		return env
	})
	return came[api.RepairNodesResult](t, env)
}

func sickWorker() repairplan.RepairGroup {
	return repairplan.RepairGroup{Name: "w", Size: 5, After: 10 * time.Minute}
}

// RepairNodes does what repairplan.NextRepair decides, and leaves no lease and no hold behind.
func TestRepairNodes(t *testing.T) {
	refusal := fault.New(fault.Invalid, "refuse", "not now")
	plane := repairplan.RepairGroup{Name: cluster.ControlPlaneGroup, ControlPlanes: true, Size: 3, After: 10 * time.Minute}
	for _, c := range []struct {
		name string
		node sickNode
		want []string
	}{
		{"a reboot helps", sickNode{group: sickWorker(), cured: "reboot"}, []string{"ask", "lease", "reboot", "hold", "return the lease", "release"}},
		{
			"a reboot does not help",
			sickNode{group: sickWorker()},
			[]string{"ask", "lease", "reboot", "hold", "return the lease", "replace", "hold"},
		},
		{
			"it is not known whether it reboots",
			sickNode{group: sickWorker(), refuses: map[string]error{"reboot": refusal}},
			[]string{"ask", "lease", "reboot", "hold", "return the lease", "replace", "hold"},
		},
		{
			"the machine API does not answer", sickNode{group: sickWorker(), deaf: true}, []string{"ask", "ask", "ask", "replace", "hold"},
		},
		{"the machine API refuses", sickNode{group: sickWorker(), closed: true}, []string{"ask", "replace", "hold"}},
		{
			"it refuses, and has volumes",
			sickNode{group: sickWorker(), closed: true, volumes: "db/data", heals: 60},
			[]string{"hold", "ask", "ask", "ask", "release"},
		},
		{
			"a lost control plane",
			sickNode{group: plane, deaf: true, cured: "replace the control plane"},
			[]string{"ask", "ask", "ask", "replace the control plane"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := c.node.run(t)
			if err != nil || out.Message != "all nodes are ready" {
				t.Errorf("%+v, %v", out, err)
			}
			if diff := cmp.Diff(c.want, c.node.log); diff != "" {
				t.Errorf("calls (-want +got):\n%s", diff)
			}
		})
	}
}

// People are told once of a node that Ichor does not repair, and once more when it is ready.
func TestRepairNodesTellsPeople(t *testing.T) {
	s := sickNode{group: sickWorker(), heals: 30}
	s.group.Manual = true
	if out, err := s.run(t); err != nil || out.Message != "all nodes are ready" {
		t.Errorf("%+v, %v", out, err)
	}
	if diff := cmp.Diff([]string{"repair: nodes of group w are not ready: demo-w-abcde", "repair:"}, s.told); diff != "" {
		t.Errorf("told (-want +got):\n%s", diff)
	}
}

// A node that an upgrade has leased is not touched. The repair tries again after the whole time.
func TestRepairNodesRespectsLeases(t *testing.T) {
	s := sickNode{group: sickWorker(), refuses: map[string]error{"lease": fault.New(fault.Invalid, "lease", "an upgrade works on it")}}
	if _, err := s.run(t); err == nil {
		t.Error("it ended although the node is not ready")
	}
	other := slices.DeleteFunc(slices.Clone(s.log), func(call string) bool { return call == "lease" || call == "ask" })
	if len(other) > 0 || len(s.log) < 2 || len(s.log) > 300 {
		t.Errorf("%d calls, %v", len(s.log), other)
	}
}

// A group has RepairNodes run once a node is not ready, and not while all are.
func TestGroupStartsRepairs(t *testing.T) {
	w := newFakeWorld()
	down := false
	w.silent = func(m cloud.Machine) bool { return down && m.Ref.Cloud == w.machines[0].Ref.Cloud }
	begun := func() int {
		n := 0
		w.change(func() { n = w.calls["repair nodes"] })
		return n
	}
	runGroup(t, w, scalable(2, 0, 5), map[time.Duration]act{
		2 * time.Hour: func(*testsuite.TestWorkflowEnvironment) {
			if n := begun(); n != 0 {
				t.Errorf("started %d times without a reason", n)
			}
			w.change(func() { down = true })
		},
		5 * time.Hour: func(*testsuite.TestWorkflowEnvironment) {
			if begun() == 0 {
				t.Error("not started")
			}
		},
		6 * time.Hour: end(demoRef),
	})
}
