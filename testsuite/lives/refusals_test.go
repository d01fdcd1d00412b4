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

func (l *life) scene() scene { return scene{l.ownMachines(), len(l.operations())} }

// stays reports whether nothing has changed, but that so many operations have begun.
func (l *life) stays(s scene, begun int) bool {
	return slices.Equal(s.machines, l.ownMachines()) && len(l.operations()) == s.operations+begun
}

// applyByHand applies the newest file, which was planned in a scene. Plan and apply refuse the same files.
func (l *life) applyByHand(planned scene) {
	f := l.forecast
	l.seen.applying = time.Time{}
	a := l.tell("apply", "-f", "-", "--yes", "--detach")
	if f.code == exitInvalid != (a.code == exitInvalid) || !slices.Contains([]int{0, exitInvalid, exitConflict}, a.code) {
		l.t.Fatalf("ichor plan exits with %d, and ichor apply with %d:\n%s%s", f.code, a.code, a.out, a.errOut)
	}
	refused, comparable := true, l.stays(planned, 0)
	if a.code == 0 {
		l.seen.applying = l.latest().Started
		refused, comparable = l.verdict(planned)
	}
	if !comparable || f.stale || f.early || refused == f.refused() {
		return
	}
	if !refused {
		l.t.Fatal("ichor apply begins with a file that its plan refuses")
	}
	// What groups have found out about the cloud is not in the scene, and may have changed since the first plan.
	if run := l.latest(); !l.plan().refused() {
		l.t.Fatalf("ichor apply refuses a file that its plan accepts: %s%s", a.errOut, l.failure(run))
	}
}

// verdict waits until the run that people have just started has refused its file, or has begun with it. That is not comparable with
// the plan if the scene has changed before.
func (l *life) verdict(planned scene) (refused, comparable bool) {
	for !l.hasty && time.Since(l.seen.applying) < 10*time.Minute {
		same := l.stays(planned, 1)
		if run := l.latest(); l.idle() {
			return l.wasRefused(run), same
		}
		s := l.progress()
		if s.State.Begun || s.OnlyWaits() && !s.Paused {
			return false, true
		}
		if !same || s.Paused && !l.forecast.refused() { // a run has the pause of an earlier one before its pre-flight
			break
		}
		time.Sleep(100*time.Millisecond + time.Since(l.seen.applying)/20)
	}
	return false, false
}

// wasRefused reports whether a run has failed because of its file, or because the cluster cannot take it now.
func (l *life) wasRefused(r temporal.Run) bool {
	kind := fault.Kind(l.lastEvent(r).GetWorkflowExecutionFailedEventAttributes().GetFailure().GetApplicationFailureInfo().GetType())
	return kind == fault.Invalid || kind == fault.Unsafe || kind == fault.Conflict
}
