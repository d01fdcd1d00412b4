package replay

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"
)

// TestTyposAreRecorded requires that mistyped messages are recorded as refused. No other history has the marker that 31e08832 wrote
// for them: all that its programs send is understood.
func TestTyposAreRecorded(t *testing.T) {
	type decisions struct{ Marker, Fails, Creates, Deletes bool }
	want := map[string]decisions{
		"release0-typos/group-typos":          {Marker: true, Creates: true},
		"release0-typos/delete-unknown-field": {Marker: true, Fails: true},
		"release0-typos/delete-other-uid":     {Marker: true, Fails: true},
	}
	have := map[string]decisions{}
	for _, h := range histories(t) {
		var d decisions
		for _, e := range h.GetEvents() {
			var change string
			if err := converter.GetDefaultDataConverter().FromPayloads(e.GetMarkerRecordedEventAttributes().GetDetails()["change-id"], &change); err != nil {
				t.Fatal(err)
			}
			activity := e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName()
			d.Marker = d.Marker || strings.HasPrefix(change, "strict-messages")
			d.Fails = d.Fails || e.GetWorkflowExecutionFailedEventAttributes() != nil
			d.Creates = d.Creates || activity == "EnsureMachine"
			d.Deletes = d.Deletes || slices.Contains([]string{"DrainNode", "DeleteResources"}, activity)
		}
		if _, ok := want[h.name]; ok || d.Marker {
			have[h.name] = d
		}
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
