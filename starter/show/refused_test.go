package show

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEachNoteIsReportedOnce(t *testing.T) {
	got := added([]string{"a", "refusal 1", "refusal 2"}, []string{"a", "a", "refusal 2", "refusal 3"})
	if diff := cmp.Diff([]string{"a", "refusal 3"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
