package nodegroup

import (
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	observed      = "observed"         // the cluster
	observedGroup = "observed/general" // its group
)

// TestNodeObservation requires that groups use current observations of their nodes. The interval of comparisons with the
// cloud is longer than the test, so only the observation of nodes can notice the changes.
func TestNodeObservation(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{
		"ICHOR_RECONCILE_INTERVAL": "1h", "ICHOR_NODE_INTERVAL": "3s",
	}})
	spec := s.Spec(observed)
	count := 2
	spec.Spec.ControlPlane.Replicas = 3
	spec.Spec.NodeGroups[0].Count, spec.Spec.NodeGroups[0].Min, spec.Spec.NodeGroups[0].Max = &count, 0, 5
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))

	stack.Step(t, "taint-on-nodes-that-exist", func(t *testing.T) { taintedAndBack(s.On(t), spec) })
	stack.Step(t, "worker-not-ready", func(t *testing.T) {
		s := s.On(t)
		victim := s.NodesOf(observed, "general")[0]
		s.ByHand(observed, victim, stack.Halt)
		s.Until("it does not count as ready", func() bool { return slices.Equal(notReady(s, "general"), []string{victim}) })
		s.Ichor(e2e.OK, []string{victim}, "groups", observed)
		s.Ichor(e2e.OK, []string{"ichor replace " + observed + " " + victim}, "status", observed)
		if log, err := os.ReadFile(s.Log("worker")); err != nil || !strings.Contains(string(log), "a node is not ready") {
			t.Errorf("the worker's log does not mention it (%v)", err)
		}
		if got := s.NodesOf(observed, "general"); len(got) != 3 {
			t.Errorf("a node that is not ready changed the machines: %v", got)
		}
		s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", observedGroup, "--delete", victim, "--wait")
	})
	stack.Step(t, "vanished-control-plane-counts-as-ready", func(t *testing.T) {
		s := s.On(t)
		victim := s.NodesOf(observed, cluster.ControlPlaneGroup)[0]
		s.ByHand(observed, victim, stack.Vanish)
		s.Until("it does not count as ready", func() bool { return slices.Equal(notReady(s, cluster.ControlPlaneGroup), []string{victim}) })
		s.Ichor(e2e.OK, []string{"ichor replace " + observed + " " + victim}, "status", observed)
	})
	s.Ichor(e2e.OK, nil, "delete", "--yes", observed)
	s.WantEmpty()
}

// notReady are the members of a group that do not count as ready, sorted.
func notReady(s *e2e.System, group string) []string {
	s.T.Helper()
	var out []string
	for _, g := range s.Groups(observed) {
		for _, m := range g.Members {
			if g.Group == group && !m.Ready() {
				out = append(out, m.Name)
			}
		}
	}
	slices.Sort(out)
	return out
}

// taintedAndBack adds a taint to a group by the file and removes it again. Existing and new
// nodes must have the same taints.
func taintedAndBack(s *e2e.System, spec cluster.Cluster) {
	web := cluster.Taint{Key: "example.com/web", Effect: "NoSchedule"}
	for _, taints := range [][]cluster.Taint{{web}, nil} {
		spec.Spec.NodeGroups = slices.Clone(spec.Spec.NodeGroups)
		spec.Spec.NodeGroups[0].Taints = taints
		s.Ichor(e2e.OK, nil, "upgrade", observed, "-f", s.Write(spec))
		s.Ichor(e2e.OK, nil, "scale", observedGroup, "--by", "1", "--wait")
		nodes, err := s.Kube(observed).CoreV1().Nodes().List(s.T.Context(), metav1.ListOptions{})
		if err != nil {
			s.T.Fatal(err)
		}
		for _, n := range nodes.Items {
			has := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == web.Key })
			if want := len(taints) > 0 && strings.Contains(n.Name, "-general-"); has != want {
				s.T.Errorf("%s has the taints %v; it was to have %s: %v", n.Name, n.Spec.Taints, web.Key, want)
			}
		}
	}
	s.Ichor(e2e.OK, []string{"3 of 3 ready"}, "scale", observedGroup, "--to", "3", "--wait")
}
