package temporalact_test

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// endlessReplacement never finishes.
type endlessReplacement struct{ temporalact.GroupReplacements }

func (endlessReplacement) Progress(context.Context, temporalact.ReplaceInput) (temporalact.ReplaceProgress, error) {
	return temporalact.ReplaceProgress{}, nil
}

// The wait begins again as soon as a pause is seen to have ended, since only this attempt knows of it. No answer is no end.
func TestWaitBeginsAgainAfterAPause(t *testing.T) {
	asked := 0
	g := &temporalact.Groups{Replacements: endlessReplacement{}, Timing: wire.Timing{Poll: time.Millisecond}}
	g.Paused = func(context.Context, string) (bool, error) {
		if asked++; asked == 3 {
			return false, fault.New(fault.Unavailable, "ask", "no answer")
		}
		return asked == 2, nil
	}
	err := fixture.Do(t, g.WaitReplaced, temporalact.ReplaceInput{Pausable: true})
	if fixture.WantType(t, err, fault.Unsafe, "was paused"); asked != 4 {
		t.Errorf("it ends after %d questions", asked)
	}
}
