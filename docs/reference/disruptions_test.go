package reference_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/plan"
)

// TestLimitsOfDisruptions compares the first table of the page with the rules, without its last column.
func TestLimitsOfDisruptions(t *testing.T) {
	word := map[bool]string{true: "yes", false: "no"}
	want := []string{"| Reason | Pause | Window | Approval | Budgets | Local volumes |", "|---|---|---|---|---|---|"}
	for _, r := range plan.DisruptionRules() {
		want = append(want, fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |",
			r.Reason, word[r.Pause], word[r.Window], word[r.Approval], word[r.Budgets], word[r.LocalVolumes]))
	}
	_, table, _ := strings.Cut(read(t, "docs/reference/disruptions.md"), "\n\n|")
	table, _, _ = strings.Cut("|"+table, "\n\n")
	var got []string
	for row := range strings.SplitSeq(table, "\n") {
		got = append(got, row[:strings.LastIndex(strings.TrimSuffix(row, "|"), "|")+1])
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("docs/reference/disruptions.md (-code +page):\n%s", diff)
	}
}
