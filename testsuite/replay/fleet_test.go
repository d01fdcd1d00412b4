package replay

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"
)

// TestFleetIsRecorded requires that the scenario fleet has taken the new sides. A recording that missed them would replay as well.
func TestFleetIsRecorded(t *testing.T) {
	type sides struct{ Batches, Opening, Labels bool }
	want := map[string]sides{
		"release1-fleet/source-batches":        {Batches: true},
		"release1-fleet/apply-in-zoned-window": {Opening: true},
		"release1-fleet/apply-labels":          {Labels: true},
	}
	have := map[string]sides{}
	for _, h := range histories(t) {
		if _, ok := want[h.name]; !ok {
			continue
		}
		var got sides
		reports := 0
		for _, e := range h.GetEvents() {
			var value struct{ Labels, Until any }
			a, marker := e.GetActivityTaskScheduledEventAttributes(), e.GetMarkerRecordedEventAttributes()
			switch read := converter.GetDefaultDataConverter().FromPayloads; {
			case a.GetActivityType().GetName() == "ReportSource":
				reports++
			case a.GetActivityType().GetName() == "UpdateRecord" && read(a.GetInput(), &value) == nil && value.Labels != nil:
				got.Labels = true
			case marker.GetMarkerName() == "SideEffect" && read(marker.GetDetails()["data"], &value) == nil && value.Until != nil:
				got.Opening = true
			}
		}
		got.Batches = reports > 1
		have[h.name] = got
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
