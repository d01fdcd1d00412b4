package replay

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"
)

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

// TestGatesAreRecorded requires that the scenario ahead passes its gates, and that the released programs have recorded the same runs.
// A recording that missed a gate would replay as well.
func TestGatesAreRecorded(t *testing.T) {
	gates := []string{"versions-never-down", "restore-drops-ahead", "ignore-early-reports"}
	want := map[string]string{}
	for run, gate := range map[string]string{
		"talos-recorded": "", "talos-given-up": gates[0], "kubernetes-older": gates[0], "kubernetes-ahead": "",
		"restore-older": gates[1], "delete-early-report": gates[2],
	} {
		want["ahead/"+run], want["behind/"+run] = gate, ""
	}
	have := map[string]string{}
	for _, h := range histories(t) {
		if _, ok := want[h.name]; ok {
			have[h.name] = strings.Join(slices.DeleteFunc(h.markers(t), func(m string) bool { return !slices.Contains(gates, m) }), " ")
		}
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
