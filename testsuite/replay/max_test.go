package replay

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities/cloudact"
)

// TestMaxIsRecorded requires that the scenario max has met the limit. A recording that missed it would replay as well.
func TestMaxIsRecorded(t *testing.T) {
	type decisions struct {
		// Refused has an entry for each request of a replacement.
		Refused  []bool
		Machines int
	}
	want := map[string]decisions{
		"release0-max/group-beyond-max": {Refused: []bool{true, false}, Machines: 4},
	}
	have := map[string]decisions{}
	payloads := converter.GetDefaultDataConverter()
	for _, h := range histories(t) {
		if _, ok := want[h.name]; !ok {
			continue
		}
		var d decisions
		machines := map[string]bool{}
		for _, e := range h.GetEvents() {
			if update := e.GetWorkflowExecutionUpdateCompletedEventAttributes(); update != nil {
				d.Refused = append(d.Refused, update.GetOutcome().GetFailure() != nil)
			}
			if a := e.GetActivityTaskScheduledEventAttributes(); a.GetActivityType().GetName() == "EnsureMachine" {
				var in cloudact.EnsureMachineInput
				if err := payloads.FromPayloads(a.GetInput(), &in); err != nil {
					t.Fatal(err)
				}
				machines[in.Machine.ID] = true
			}
		}
		d.Machines = len(machines)
		have[h.name] = d
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
