package replay

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/workflows/runbook"
)

// TestUpdateIsRecorded requires a run of a released commit that continues as new because a newer worker runs it, and runs that
// follow the newer release from their first command. A recording that missed the gate would replay as well.
func TestUpdateIsRecorded(t *testing.T) {
	type decisions struct{ Follows, TakesUp, Continues bool }
	want := map[string]decisions{
		"release1/group-older": {TakesUp: true, Continues: true},
		"release1/group-next":  {Follows: true},
		"release1/delete":      {Follows: true},
		"release2/group-older": {Follows: true, TakesUp: true, Continues: true}, // it follows Release1
		"release2/group-next":  {Follows: true},
		"release2/delete":      {Follows: true},
		"release3/group-older": {Follows: true, TakesUp: true, Continues: true},
		"release3/group-next":  {Follows: true},
		"release3/delete":      {Follows: true},
	}
	have := map[string]decisions{}
	for _, h := range histories(t) {
		if _, ok := want[h.name]; ok {
			markers, events := h.markers(t), h.GetEvents()
			have[h.name] = decisions{
				Follows:   slices.Index(markers, "release") == 0,
				TakesUp:   slices.ContainsFunc(markers, func(m string) bool { return strings.HasPrefix(m, "release-of-task-") }),
				Continues: events[len(events)-1].GetWorkflowExecutionContinuedAsNewEventAttributes() != nil,
			}
		}
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// markers returns the version gates whose new side a history has taken.
func (h history) markers(t *testing.T) []string {
	t.Helper()
	var out []string
	for _, e := range h.GetEvents() {
		if marker := e.GetMarkerRecordedEventAttributes(); marker.GetMarkerName() == "Version" {
			var change string
			if err := converter.GetDefaultDataConverter().FromPayloads(marker.GetDetails()["change-id"], &change); err != nil {
				t.Fatal(err)
			}
			out = append(out, change)
		}
	}
	return out
}

// release returns the release that a history follows.
func (h history) release() runbook.Release {
	newest := runbook.ReleaseIn(nil)
	for _, e := range h.GetEvents() {
		newest = max(newest, runbook.ReleaseIn(e.GetUpsertWorkflowSearchAttributesEventAttributes().GetSearchAttributes()))
	}
	return newest
}
