//go:build systems

package released

import (
	"maps"
	"slices"
	"testing"

	workflowpb "go.temporal.io/api/workflow/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func infoOf(e *e2e.Edited, id string) *workflowpb.WorkflowExecutionInfo {
	e.T.Helper()
	d, err := e.Temporal.DescribeWorkflowExecution(e.T.Context(), id, "")
	if err != nil {
		e.T.Fatal(err)
	}
	return d.GetWorkflowExecutionInfo()
}

// TestWorkOfReleaseGoesOn updates the worker while an upgrade drains a node and a group grows: one create has no answer, and a
// signal for another machine waits for a worker. The current worker is killed when it has begun with the groups.
func TestWorkOfReleaseGoesOn(t *testing.T) {
	t.Parallel()
	e := createdByRelease(t, false)
	group, node := cluster.GroupID(changed, "general"), e.NodesOf(changed, "general")[0]
	beginDrain(e, node)
	e.Fault(map[string]any{"route": e.Provider.Routes.Machine, "effect": "hold-after", "count": -1})
	e.Ichor(e2e.OK, nil, "scale", changed+"/general", "--to", "2")
	e.Until("the cloud has the second machine", func() bool { return len(e.NodesOf(changed, "general")) == 2 })
	e.KillWorker()
	e.ClearFaults()
	if err := e.Temporal.SignalWorkflow(t.Context(), group, "", api.SignalIncreaseSize, api.ScaleRequest{RequestID: "third", Delta: 1}); err != nil {
		t.Fatal(err)
	}
	seen, boots := e.MachinesOf(changed), e.AllBoots(changed)

	e.Use("")
	e.StartWorker()
	e.Until("the current worker has begun with a group", func() bool {
		return slices.ContainsFunc([]string{cluster.GroupID(changed, cluster.ControlPlaneGroup), group}, func(id string) bool {
			return !runbook.FollowsOlderRelease(infoOf(e, id).GetSearchAttributes())
		})
	})
	e.KillWorker()
	e.StartWorker()
	groupsFollowThisRelease(e)
	e.Lift(changed, "web")
	e.Until("the upgrade has ended, and the group has its size", func() bool {
		maps.Copy(seen, e.MachinesOf(changed))
		if e.UpgradeStatus(changed).PendingApproval != "" {
			_, _ = e.Stack.Ichor(t.Context(), "approve", changed) // the next round repeats it
		}
		return !api.Running(infoOf(e, cluster.LifecycleID(changed)).GetStatus()) && len(e.NodesOf(changed, "general")) >= 3
	})
	if err := e.RunError(cluster.LifecycleID(changed), ""); err != nil {
		t.Fatal(err)
	}
	e.Ichor(e2e.OK, nil, "scale", changed+"/general", "--to", "3", "--wait")
	wantWorkDone(e, seen, node, len(boots[node]))
	e.Ichor(e2e.OK, nil, "delete", "--yes", changed)
	e.WantEmpty()
}

// TestRotationOfReleaseGoesOn kills the released worker while it replaces a secret. The current one ends the rotation.
func TestRotationOfReleaseGoesOn(t *testing.T) {
	t.Parallel()
	e := createdByRelease(t, false)
	machines, boots, before, st := e.MachinesOf(changed), e.AllBoots(changed), e.Kube(changed), e.Store()
	rotating := func() bool {
		rec, _, err := st.Record(t.Context(), changed)
		return err == nil && rec.Rotation != nil
	}
	e.Ichor(e2e.OK, nil, "rotate", changed, "--yes", "--detach")
	e.Until("a secret is being replaced", rotating)
	e.KillWorker()
	if !api.Running(infoOf(e, cluster.LifecycleID(changed)).GetStatus()) {
		t.Fatal("the release has ended the rotation")
	}

	e.Use("")
	e.StartWorker()
	if err := e.RunError(cluster.LifecycleID(changed), ""); err != nil || rotating() {
		t.Fatalf("the rotation has not finished: %v", err)
	}
	if _, err := before.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{}); err == nil {
		t.Error("the kubeconfig from before the rotation still works")
	}
	e.WantKept(machines, boots)
	e.Ichor(e2e.OK, nil, "scale", changed+"/general", "--to", "2", "--wait") // a new machine joins with the new secrets
	e.WantNodes(changed, 3)
}

// beginDrain has the released programs begin an upgrade of Talos, which a disruption budget holds at the worker node.
func beginDrain(e *e2e.Edited, node string) {
	e.T.Helper()
	e.Workload(changed, "web", 1)
	nodes := e.Kube(changed).CoreV1().Nodes()
	e.Edit(func(s *cluster.Spec) { s.Talos.Version = e2e.NewTalos })
	e.Begin("upgrade", changed, "-f", e.Path, "--strategy", e.Strategy, "--single-control-plane", "--approve", "node")
	approveUntil(e, node)
	e.Budget(changed, "web", 1) // the pre-flight would have refused it
	e.Ichor(e2e.OK, nil, "approve", changed)
	e.Until("the worker node is cordoned", func() bool {
		n, err := nodes.Get(e.T.Context(), node, metav1.GetOptions{})
		return err == nil && n.Spec.Unschedulable
	})
}

// wantWorkDone requires three worker nodes of the new version, and that no other machine has existed.
func wantWorkDone(e *e2e.Edited, seen map[string]stack.Resource, drained string, boots int) {
	e.T.Helper()
	now := e.MachinesOf(changed)
	if len(now) != 4 || !maps.EqualFunc(now, seen, func(a, b stack.Resource) bool { return a.ID == b.ID }) {
		promise.NoLeak.Errorf(e.T, "the machines are %v, and have been %v", slices.Sorted(maps.Keys(now)), slices.Sorted(maps.Keys(seen)))
	}
	if after := len(e.AllBoots(changed)[drained]); after != boots+1 {
		e.T.Errorf("%s has booted %d times since the update", drained, after-boots)
	}
	e.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, "general": 3})
	e.WantNodes(changed, 4)
	e.WantReleased(changed)
	e.Apply(nil, consent(e)...) // a machine that was created during the upgrade may have joined after it
	e.WantVersions(changed, e2e.NewTalos, e2e.OldKubernetes)
}
