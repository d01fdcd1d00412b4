package backupfind

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestWhatIsLostHasItsAge(t *testing.T) {
	opstest.WantText(t, Chosen{At: opstest.T0}.Lost(opstest.T0.Add(90*time.Minute)), "of the last 1h30m0s are lost")
}
