package reference_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/health"
)

// TestConditionsAreExplained compares the first three columns of the page's table with the rules.
func TestConditionsAreExplained(t *testing.T) {
	var want []string
	for _, r := range health.Rules {
		want = append(want, fmt.Sprintf("| `%s` | `%s` | %s |", r.Type, r.Reason, r.Status))
	}
	page := read(t, "docs/reference/conditions.md")
	if diff := cmp.Diff(want, regexp.MustCompile("(?m)^\\| `\\w+` \\| `\\w+` \\| \\w+ \\|").FindAllString(page, -1)); diff != "" {
		t.Errorf("docs/reference/conditions.md (-code +page):\n%s", diff)
	}
	for _, kind := range health.Types {
		if !strings.Contains(strings.Join(want, ""), "| `"+string(kind)+"` | `") {
			t.Errorf("the type %s has no rule", kind)
		}
	}
}
