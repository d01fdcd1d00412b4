package source

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
)

func TestRefusalsForHealthPass(t *testing.T) {
	for reason, want := range map[fault.Reason]bool{fault.Unhealthy: true, "": false} {
		if got := passes(RunOutcome{Kind: fault.Unsafe, Reason: reason}); got != want {
			t.Errorf("reason %q: %t, want %t", reason, got, want)
		}
	}
}
