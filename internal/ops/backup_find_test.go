package ops

import (
	"testing"
	"time"
)

func TestWhatIsLostHasItsAge(t *testing.T) {
	wantText(t, chosen{at: t0}.lost(t0.Add(90*time.Minute)), "of the last 1h30m0s are lost")
}
