package starter

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRefusedSignalsAreShown(t *testing.T) {
	g := workerGroup("demo", "worker", 1)
	g.Refused = []api.RefusedSignal{{At: t0, Signal: api.SignalSetTarget, RequestID: "a", Cause: "target: must be a whole number"}}
	const want = "refused request a, the signal set-target: target: must be a whole number"
	var group, status bytes.Buffer
	if err := (groupView{GroupStatus: g}).print(&group, t0); err != nil {
		t.Fatal(err)
	}
	wantText(t, group.String(), want)
	if err := (state{Groups: []api.GroupStatus{g}}).print(&status, t0); err != nil {
		t.Fatal(err)
	}
	wantText(t, status.String(), "Note: group worker: ", want)
}

func TestEachNoteIsReportedOnce(t *testing.T) {
	got := added([]string{"a", "refusal 1", "refusal 2"}, []string{"a", "a", "refusal 2", "refusal 3"})
	if diff := cmp.Diff([]string{"a", "refusal 3"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRefusedDeletionIsNotAdvisedAgain(t *testing.T) {
	for phase, unchanged := range map[cluster.Phase]bool{
		cluster.PhaseCreating: true, cluster.PhaseReady: true, cluster.PhaseFailed: true, cluster.PhaseUpgrading: true, cluster.PhaseRepairing: true,
		cluster.PhaseDeleting: false, cluster.PhaseDeleted: false,
	} {
		s := state{
			Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: phase,
			Lifecycle: &lifecycle{Type: api.TypeDeleteCluster, Failure: "the request is for another cluster"},
		}
		if got := s.problems(t0); len(got) != 1 || strings.HasPrefix(string(got[0].Do), "the cluster is unchanged") != unchanged {
			t.Errorf("%s: problems: %q", phase, got)
		}
	}
}
