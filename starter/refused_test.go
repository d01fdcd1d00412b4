package starter

import (
	"bytes"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRefusedSignalsAreShown(t *testing.T) {
	g := opstest.WorkerGroup("demo", "worker", 1)
	g.Refused = []api.RefusedSignal{{At: opstest.T0, Signal: api.SignalSetTarget, RequestID: "a", Cause: "target: must be a whole number"}}
	const want = "refused request a, the signal set-target: target: must be a whole number"
	var group, status bytes.Buffer
	if err := show.PrintGroup(&group, (groupview.GroupView{GroupStatus: g}), opstest.T0); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, group.String(), want)
	if err := printStatus(&status, (clusterview.ClusterStatus{Groups: []api.GroupStatus{g}}), opstest.T0); err != nil {
		t.Fatal(err)
	}
	opstest.WantText(t, status.String(), "Note: group worker: ", want)
}
