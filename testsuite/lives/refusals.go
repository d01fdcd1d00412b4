package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// scene is what a plan goes by. While it stays the same, apply has to come to the same verdict.
type scene struct {
	machines   []world.Machine
	operations int
}

func (l *Life) scene() scene { return scene{l.OwnMachines(), len(l.Operations())} }

// stays reports whether nothing has changed, but that so many operations have begun.
func (l *Life) stays(s scene, begun int) bool {
	return slices.Equal(s.machines, l.OwnMachines()) && len(l.Operations()) == s.operations+begun
}

// applyByHand applies the newest file, which was planned in a scene. Plan and apply refuse the same files.
func (l *Life) applyByHand(planned scene) {
	f := l.Forecast
	l.seen.applying = time.Time{}
	a := l.Tell("apply", "-f", "-", "--yes", "--detach")
	if f.Code == ExitInvalid != (a.Code == ExitInvalid) || !slices.Contains([]int{0, ExitInvalid, ExitConflict}, a.Code) {
		l.T.Fatalf("ichor plan exits with %d, and ichor apply with %d:\n%s%s", f.Code, a.Code, a.Out, a.ErrOut)
	}
	refused, comparable := true, l.stays(planned, 0)
	if a.Code == 0 {
		l.seen.applying = l.Latest().Started
		refused, comparable = l.verdict(planned)
	}
	if !comparable || f.stale || f.early || refused == f.Refused() {
		return
	}
	if !refused {
		l.T.Fatal("ichor apply begins with a file that its plan refuses")
	}
	// What groups have found out about the cloud is not in the scene, and may have changed since the first plan.
	if run := l.Latest(); !l.Plan().Refused() {
		l.T.Fatalf("ichor apply refuses a file that its plan accepts: %s%s", a.ErrOut, l.Failure(run))
	}
}

// verdict waits until the run that people have just started has refused its file, or has begun with it. That is not comparable with
// the plan if the scene has changed before.
func (l *Life) verdict(planned scene) (refused, comparable bool) {
	for !l.Hasty && time.Since(l.seen.applying) < 10*time.Minute {
		same := l.stays(planned, 1)
		if run := l.Latest(); l.Idle() {
			return l.wasRefused(run), same
		}
		s := l.Progress()
		if s.State.Begun || s.OnlyWaits() && !s.Paused {
			return false, true
		}
		if !same || s.Paused && !l.Forecast.Refused() { // a run has the pause of an earlier one before its pre-flight
			break
		}
		time.Sleep(100*time.Millisecond + time.Since(l.seen.applying)/20)
	}
	return false, false
}

// wasRefused reports whether a run has failed because of its file, or because the cluster cannot take it now.
func (l *Life) wasRefused(r temporal.Run) bool {
	kind := fault.Kind(l.LastEvent(r).GetWorkflowExecutionFailedEventAttributes().GetFailure().GetApplicationFailureInfo().GetType())
	return kind == fault.Invalid || kind == fault.Unsafe || kind == fault.Conflict
}
