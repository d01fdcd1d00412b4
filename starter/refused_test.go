package starter

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/ops/clusterview"
	"github.com/ichor-project/ichor/internal/ops/groupview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRefusedSignalsAreShown(t *testing.T) {
	g := opstest.WorkerGroup("demo", "worker", 1)
	g.Refused = []api.RefusedSignal{{At: opstest.T0, Signal: api.SignalSetTarget, RequestID: "a", Cause: "target: must be a whole number"}}
	const want = "refused request a, the signal set-target: target: must be a whole number"
	var group, status bytes.Buffer
	if err := printGroup(&group, (groupview.GroupView{GroupStatus: g}), opstest.T0); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, group.String(), want)
	if err := printStatus(&status, (clusterview.ClusterStatus{Groups: []api.GroupStatus{g}}), opstest.T0); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, status.String(), "Note: group worker: ", want)
}

func TestEachNoteIsReportedOnce(t *testing.T) {
	got := added([]string{"a", "refusal 1", "refusal 2"}, []string{"a", "a", "refusal 2", "refusal 3"})
	if diff := cmp.Diff([]string{"a", "refusal 3"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
