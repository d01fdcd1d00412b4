package report

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/health"
)

// No rule of package health is lost on its way to people.
func TestEveryReasonIsTold(t *testing.T) {
	for _, r := range health.Rules {
		var f Findings
		f.Add("cp", health.Conditions{{Type: r.Type, Status: r.Status, Reason: r.Reason, Node: "a", Message: "what", Remedy: "do"}})
		want := []Problem{{Group: "cp", Node: "a", What: "what", Do: "do"}}
		if r.Status == health.Unknown {
			want = nil
		}
		if diff := cmp.Diff(want, append(f.Problems, f.Notes...)); diff != "" || len(want)+len(f.Unknown) != 1 {
			t.Errorf("%s is told as %+v", r.Reason, f)
		}
	}
}
