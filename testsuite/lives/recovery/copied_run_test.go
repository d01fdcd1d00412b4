package recovery

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// The Temporal UI copies the input of the latest run, which has a state if that has continued as new, and its latest search attributes.
func TestCopiedRunKeepsTheLimits(t *testing.T) {
	lives.AfterCreation(t, "the pause, and the spec's approval", lives.File{Planes: 1, Max: 3, Waits: lives.ForApproval}, func(l *lives.Life) {
		const upgrade = `{"cluster":"demo","talosVersion":"v1.13.9","strategy":{"canary":true}`
		since := len(l.World.Events())
		asks := func() {
			time.Sleep(10 * time.Minute)
			if s := l.UpgradeStatus(); s.PendingApproval == "" {
				l.T.Fatalf("it asks for no approval: %s", l.Failure(l.Latest()))
			}
		}
		l.StartByHand(api.TypeRollingUpgrade, upgrade+"}", api.AttrKind.ValueSet("lifecycle"), api.AttrPhase.ValueSet(string(cluster.PhaseFailed)))
		asks()
		l.Ichor("pause", lives.Demo)
		l.Ichor("cancel", lives.Demo)
		l.StartByHand(api.TypeRollingUpgrade, upgrade+`,"state":{}}`)
		asks()
		if !l.UpgradeStatus().Paused || !l.Record().Pause.Active() {
			l.T.Fatalf("the copy has ended the pause: %+v", l.Record().Pause)
		}
		l.Ichor("cancel", lives.Demo)
		l.WantUntouched(since)
	})
}
