package activities_test

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// endlessReplacement never finishes.
type endlessReplacement struct{ activities.GroupReplacements }

func (endlessReplacement) Progress(context.Context, activities.ReplaceInput) (activities.ReplaceProgress, error) {
	return activities.ReplaceProgress{}, nil
}

// The wait begins again as soon as a pause is seen to have ended, since only this attempt knows of it. No answer is no end.
func TestWaitBeginsAgainAfterAPause(t *testing.T) {
	asked := 0
	g := &activities.Groups{Replacements: endlessReplacement{}, Timing: wire.Timing{Poll: time.Millisecond}}
	g.Paused = func(context.Context, string) (bool, error) {
		if asked++; asked == 3 {
			return false, fault.New(fault.Unavailable, "ask", "no answer")
		}
		return asked == 2, nil
	}
	err := fixture.Do(t, g.WaitReplaced, activities.ReplaceInput{Pausable: true})
	if fixture.WantType(t, err, fault.Unsafe, "was paused"); asked != 4 {
		t.Errorf("it ends after %d questions", asked)
	}
}
