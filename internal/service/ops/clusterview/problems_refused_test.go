package clusterview

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRefusedDeletionIsNotAdvisedAgain(t *testing.T) {
	for phase, unchanged := range map[cluster.Phase]bool{
		cluster.PhaseCreating: true, cluster.PhaseReady: true, cluster.PhaseFailed: true, cluster.PhaseUpgrading: true, cluster.PhaseRepairing: true,
		cluster.PhaseDeleting: false, cluster.PhaseDeleted: false,
	} {
		s := ClusterStatus{
			Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: phase,
			Lifecycle: &runs.Lifecycle{Type: api.TypeDeleteCluster, Failure: "the request is for another cluster"},
		}
		if got := s.problems(opstest.T0); len(got) != 1 || strings.HasPrefix(string(got[0].Do), "the cluster is unchanged") != unchanged {
			t.Errorf("%s: problems: %q", phase, got)
		}
	}
}
