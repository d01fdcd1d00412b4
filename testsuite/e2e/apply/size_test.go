package apply

import (
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// maxBelowSize gives a group a max below its size, first with ichor upgrade, which keeps the machines.
func maxBelowSize(s *e2e.System, spec cluster.Cluster) {
	s.T.Helper()
	general, smaller := spec.Spec.NodeGroups[0].Name, e2e.Copied(spec)
	smaller.Spec.NodeGroups[0].Max = 2
	s.Ichor(e2e.OK, []string{"4 of 4 ready"}, "scale", changed+"/"+general, "--to", "4", "--wait")
	file, field := s.Write(smaller), "spec.nodeGroups["+general+"].max is 2"
	s.Ichor(e2e.OK, []string{field + ", it was", "drains and deletes 2 machines"}, "plan", "-f", file)
	s.Ichor(e2e.OK, nil, "upgrade", changed, "-f", file)
	s.WantNodes(changed, 5)
	s.Ichor(e2e.OK, []string{field + " ", "drains and deletes 2 machines", "was reduced from 4 to 2 machines"}, "apply", "-f", file, "--yes")
	s.WantNodes(changed, 3)
	if n := s.NodesOf(changed, general); len(n) != 2 {
		promise.NoSurplus.If(len(n) > 2).Errorf(s.T, "the machines are %v", n)
	}
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file, "--yes")
	s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(spec), "--yes")
	s.Ichor(e2e.OK, []string{"1 of 1 ready"}, "scale", changed+"/"+general, "--to", "1", "--wait")
}
