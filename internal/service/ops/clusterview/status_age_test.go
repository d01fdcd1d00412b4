package clusterview

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// A node is shown as ready only with the age of that knowledge.
func TestUnknownIsNeverReady(t *testing.T) {
	const unknown = "0 of 1 ready, 1 unknown"
	node := api.MemberStatus{ID: "a", Name: "demo-worker-a", Role: cluster.RoleWorker, Phase: api.MemberReady}
	for name, tc := range map[string]struct {
		change func(*ClusterStatus, *api.GroupStatus)
		health string
		want   []string
	}{
		"just read": {func(*ClusterStatus, *api.GroupStatus) {}, report.StateOK, []string{"1 of 1 ready, read 42s ago"}},
		"read long ago": {
			func(_ *ClusterStatus, g *api.GroupStatus) { g.Read = opstest.T0.Add(-time.Hour) }, report.StateUnknown,
			[]string{unknown, "have not been read since", "ichor doctor"},
		},
		"a watch has just begun": {
			func(_ *ClusterStatus, g *api.GroupStatus) { g.Read, g.Watched = opstest.T0.Add(-time.Hour), opstest.T0 }, report.StateOK,
			[]string{"1 of 1 ready, read 1h0m0s ago"},
		},
		"the API is silent": {
			func(_ *ClusterStatus, g *api.GroupStatus) { g.Silent = opstest.T0 }, report.StateUnknown,
			[]string{unknown, "the Kubernetes API has not answered"},
		},
		"the watch is paused": {
			func(_ *ClusterStatus, g *api.GroupStatus) {
				g.PausedWatch = groupview.UnpauseAdvice(remedy.Temporal{}, "cluster/demo/group/worker", "7")
			}, report.StateUnknown,
			[]string{unknown, "watches its nodes is paused in Temporal", "temporal activity unpause --workflow-id cluster/demo/group/worker --activity-id 7"},
		},
		"the workers lack the store": {
			func(_ *ClusterStatus, g *api.GroupStatus) { g.Silent, g.Store = opstest.T0, "the key has expired" }, report.StateUnknown,
			[]string{unknown, "the workers cannot read the store (the key has expired)"},
		},
		"only an ended run answers": {
			func(s *ClusterStatus, _ *api.GroupStatus) {
				s.Groups, s.Progress = nil, &api.Progress{Nodes: []api.MemberStatus{node}}
			}, report.StateUnknown,
			[]string{node.Name},
		},
		"the workers cannot read the backups": {
			func(_ *ClusterStatus, g *api.GroupStatus) {
				g.Backups = &cluster.StoppedBackups{Unread: "no such bucket"}
			}, report.StateProblem,
			[]string{"no such bucket", "ichor backup demo"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			ref := cluster.Ref{Name: "demo", UID: "uid"}
			s := stateOf("demo", cluster.Record{
				Ref: ref, Phase: cluster.PhaseReady, GroupWorkflows: []string{cluster.GroupID("demo", "worker")},
				Spec: cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "worker"}}}.WithIsolation(),
			})
			s.unlocked, s.Groups = true, []api.GroupStatus{{
				GroupFacts: api.GroupFacts{Cluster: ref, Group: "worker"}, Target: 1, Members: []api.GroupMember{{MemberStatus: node}},
				Read: opstest.T0.Add(-42 * time.Second), ReadLife: 20 * time.Minute,
			}}
			tc.change(&s, &s.Groups[0])
			var out strings.Builder
			if summarize(&out, &s); s.Health != tc.health {
				t.Errorf("the health is %s, want %s", s.Health, tc.health)
			}
			opstest.WantText(t, out.String(), tc.want...)
			rest := strings.NewReplacer("recorded as ready", "", "0 of 1 ready", "").Replace(out.String())
			if strings.Contains(rest, "ready") != (tc.health != report.StateUnknown) {
				t.Errorf("the health is %s:\n%s", tc.health, &out)
			}
		})
	}
}

// Temporal has the time of a read that found no change. An attempt that fails otherwise has read nothing.
func TestLastReadComesFromTemporal(t *testing.T) {
	s := startServer(t)
	w := worker.New(s.client, api.TaskQueue, worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, kind fault.Kind) error {
		return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
			StartToCloseTimeout: time.Hour, RetryPolicy: &temporal.RetryPolicy{InitialInterval: time.Hour},
		}), api.ActivityWatchNodes, kind).Get(ctx, nil)
	}, workflow.RegisterOptions{Name: api.TypeScaleNodeGroup})
	w.RegisterActivityWithOptions(func(kind fault.Kind) error { return temporal.NewApplicationError("it ends", string(kind)) },
		activity.RegisterOptions{Name: api.ActivityWatchNodes})
	s.runWorker(t, w)
	for kind, read := range map[fault.Kind]bool{fault.NotYet: true, fault.Unavailable: false} {
		id := string(kind)
		_, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, api.TypeScaleNodeGroup, kind)
		if err != nil {
			t.Fatal(err)
		}
		until(t, "the first attempt has ended", func() bool {
			d, _ := s.client.DescribeWorkflowExecution(t.Context(), id, "")
			return len(d.GetPendingActivities()) == 1 && d.GetPendingActivities()[0].GetLastFailure() != nil
		})
		g := api.GroupStatus{Read: time.Unix(1, 0)}
		if groupview.AddLastRead(t.Context(), new(runs.Monitors), s.client, nil, remedy.Temporal{}, id, &g); (g.Read.Unix() > 1) != read {
			t.Errorf("after %s the last read is of %s", kind, g.Read)
		}
		if doing, err := (workReader{t: s.client}).activities(t.Context(), id, Work{}); len(doing) > 0 || err != nil || g.PausedWatch != "" {
			t.Errorf("the watch counts as work or as paused: %v, %v, %q", doing, err, g.PausedWatch)
		}
		if _, err := s.client.WorkflowService().PauseActivity(t.Context(), &workflowservice.PauseActivityRequest{
			Namespace: client.DefaultNamespace, Execution: &commonpb.WorkflowExecution{WorkflowId: id},
			Activity: &workflowservice.PauseActivityRequest_Type{Type: api.ActivityWatchNodes},
		}); err != nil {
			t.Fatal(err)
		}
		if groupview.AddLastRead(t.Context(), new(runs.Monitors), s.client, nil, remedy.Temporal{}, id, &g); g.PausedWatch == "" {
			t.Errorf("after %s the pause is not seen", kind)
		}
	}
}

// summarize concludes a status, and writes what it says of problems, the phase, groups and nodes.
func summarize(out io.Writer, s *ClusterStatus) {
	s.Conclude(opstest.T0)
	for _, p := range s.Problems {
		fmt.Fprintf(out, "✘ %s\n", p.What)
		if p.Do != "" {
			fmt.Fprintf(out, "  → %s\n", p.Do)
		}
	}
	fmt.Fprintf(out, "\n%s\n", s.PhaseText)
	for _, g := range s.Groups {
		fmt.Fprintln(out, groupview.CountMembers(groupview.AsKnown(g, opstest.T0)).Describe(g.Target)+ReadAgo(g, opstest.T0))
	}
	for _, n := range s.Nodes {
		fmt.Fprintln(out, n.Name, n.Phase)
	}
	if note := s.Owner.RolloutOrNone().Note; note != "" {
		fmt.Fprintln(out, "Note: "+note)
	}
}
