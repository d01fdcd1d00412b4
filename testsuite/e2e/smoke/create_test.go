//go:build systems

package smoke

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestLifeOfACluster creates, scales and deletes the cluster of the demo, and checks Kubernetes and the
// cloud after each command.
func TestLifeOfACluster(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	spec, err := s.Provider.Spec(e2e.Root, "life")
	if err != nil {
		t.Fatal(err)
	}
	if s.Provider.Scarce != "" {
		if err := s.Provider.MakeScarce(t.Context(), s.Stack); err != nil {
			t.Fatal(err)
		}
	}
	groups, nodes := map[string]int{cluster.ControlPlaneGroup: spec.Spec.ControlPlane.Replicas}, spec.Spec.ControlPlane.Replicas
	for _, g := range spec.Spec.NodeGroups {
		groups[g.Name] = *g.Count
		nodes += *g.Count
	}
	file := s.Write(spec)
	s.Ichor(e2e.OK, []string{
		"nodes ready: done", fmt.Sprintf(`Cluster "life" is ready: %d nodes`, nodes), "https://", "ichor kubeconfig life",
	}, "provision", "-f", file)

	stack.Step(t, "nodes", func(t *testing.T) { s.On(t).WantNodes("life", nodes) })
	stack.Step(t, "status", func(t *testing.T) { s.On(t).WantReady("life", groups) })
	stack.Step(t, "zones", func(t *testing.T) { wantZones(s.On(t), spec) })
	stack.Step(t, "scale", func(t *testing.T) {
		s, g := s.On(t), spec.Spec.NodeGroups[0]
		for _, more := range []int{1, 0} {
			n := strconv.Itoa(*g.Count + more)
			s.Ichor(e2e.OK, []string{n + " of " + n + " ready"}, "scale", "life/"+g.Name, "--to", n, "--wait")
			s.WantNodes("life", nodes+more)
		}
	})
	stack.Step(t, "the same spec again", func(t *testing.T) {
		s := s.On(t)
		before := s.Account()
		s.Ichor(e2e.OK, []string{"already ready", "nothing was changed"}, "provision", "-f", file)
		if after := s.Account(); after.String() != before.String() {
			promise.NoDuplicate.If(after.Count > before.Count).Errorf(t, "the account has changed; before: %s\nafter: %s", before, after)
		}
	})
	stack.Step(t, "another spec", func(t *testing.T) {
		s := s.On(t)
		before := s.Account()
		other := spec
		other.Spec.ControlPlane.Replicas = 5
		s.Ichor(e2e.Conflict, []string{"life", "spec"}, "provision", "-f", s.Write(other))
		if after := s.Account(); after.String() != before.String() {
			promise.NoDuplicate.If(after.Count > before.Count).Errorf(t, "the account has changed; before: %s\nafter: %s", before, after)
		}
		s.WantReady("life", groups)
	})
	if s.Provider.Scarce != "" {
		stack.Step(t, "a zone without capacity", func(t *testing.T) { withoutCapacity(s.On(t), "life", nodes, groups) })
	}
	stack.Step(t, "delete", func(t *testing.T) {
		s := s.On(t)
		s.Ichor(e2e.OK, []string{`Cluster "life" is deleted`, fmt.Sprintf("%d machines", nodes)}, "delete", "--yes", "life")
		s.WantEmpty()
		s.Ichor(e2e.OK, []string{"is already deleted", "nothing was changed"}, "delete", "--yes", "life")
		if got := s.Status("life").Phase; got != cluster.PhaseDeleted {
			t.Errorf("phase %q after the deletion", got)
		}
		s.Ichor(e2e.NotFound, []string{"has no CAs"}, "kubeconfig", "life")
	})
}
