//go:build systems

package repair

import (
	"slices"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const repaired = "repair"

// TestAutomaticRepair hangs control planes of a cluster whose spec lets Ichor repair them.
func TestAutomaticRepair(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"ICHOR_NODE_INTERVAL": "1s", "ICHOR_RECONCILE_INTERVAL": "15s", "ICHOR_REPAIR_AFTER": "2s"}})
	spec := s.Spec(repaired)
	spec.Spec.ControlPlane.Replicas, spec.Spec.ControlPlane.Repair = 3, cluster.RepairAuto
	spec.Spec.NodeGroups[0].Repair = cluster.RepairNever
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	stack.Step(t, "idle cluster", func(t *testing.T) { whileIdle(s.On(t)) })
	stack.Step(t, "upgrade that waits", func(t *testing.T) { whileAnUpgradeWaits(s.On(t), spec.Spec.NodeGroups[0].Name) })
	s.Ichor(e2e.OK, nil, "delete", "--yes", repaired)
	s.WantEmpty()
}

// hang makes a machine hang. Repair would start one that is turned off.
func hang(s *e2e.System, node string) {
	s.T.Helper()
	if err := s.Break(s.T.Context(), s.MachinesOf(repaired)[node], map[string]any{"hangs": true}); err != nil {
		s.T.Fatal(err)
	}
}

// whileIdle has the repair start a replacement of its own.
func whileIdle(s *e2e.System) {
	lost := s.NodesOf(repaired, cluster.ControlPlaneGroup)[0]
	hang(s, lost)
	s.Until("Ichor has replaced "+lost, func() bool {
		run, err := s.Temporal.DescribeWorkflowExecution(s.T.Context(), cluster.LifecycleID(repaired), "")
		info := run.GetWorkflowExecutionInfo()
		return err == nil && info.GetType().GetName() == api.TypeReplaceNode && info.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	})
	wantPlanesWithout(s, lost)
}

// whileAnUpgradeWaits has an upgrade that waits for an approval replace a worker node for a command, and a control plane
// for the repair. After each it continues as new.
func whileAnUpgradeWaits(s *e2e.System, group string) {
	s.Ichor(e2e.OK, nil, "upgrade", repaired, "--talos", e2e.NewTalos, "--approve", "node", "--detach")
	s.UntilUpgrade(repaired, "it waits", func(st api.UpgradeStatus) bool { return st.TakesReplacement })

	worker := s.NodesOf(repaired, group)[0]
	s.Ichor(e2e.OK, []string{"replaces " + worker}, "replace", repaired, worker)
	s.UntilUpgrade(repaired, "a new run waits", func(st api.UpgradeStatus) bool { return st.TakesReplacement && len(st.Replacements) == 0 })

	lost := s.NodesOf(repaired, cluster.ControlPlaneGroup)[0]
	hang(s, lost)
	s.UntilUpgrade(repaired, "it has replaced "+lost, func(st api.UpgradeStatus) bool {
		planned := func(n api.NodeRoll) bool { return n.Name == lost }
		return st.TakesReplacement && len(st.Nodes) > 0 && !slices.ContainsFunc(st.Nodes, planned)
	})
	wantPlanesWithout(s, lost)
	s.Ichor(e2e.OK, nil, "cancel", repaired)
}

func wantPlanesWithout(s *e2e.System, lost string) {
	s.T.Helper()
	planes := s.NodesOf(repaired, cluster.ControlPlaneGroup)
	if len(planes) != 3 || slices.Contains(planes, lost) {
		promise.NoSurplus.If(len(planes) > 3).Errorf(s.T, "the control planes are %v, without a repair of %s", planes, lost)
	}
	s.WantPlanes(repaired, planes)
}
