package lives

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// The Temporal UI copies the input of the latest run, which has a state if that has continued as new, and its latest search attributes.
func TestCopiedRunKeepsTheLimits(t *testing.T) {
	afterCreation(t, "the pause, and the spec's approval", file{planes: 1, max: 3, waits: forApproval}, func(l *life) {
		const upgrade = `{"cluster":"demo","talosVersion":"v1.13.9","strategy":{"canary":true}`
		since := len(l.world.Events())
		asks := func() {
			time.Sleep(10 * time.Minute)
			if s := l.upgradeStatus(); s.Asks == "" {
				l.t.Fatalf("it asks for no approval: %s", l.failure(l.latest()))
			}
		}
		l.startByHand(api.TypeRollingUpgrade, upgrade+"}", api.AttrKind.ValueSet("lifecycle"), api.AttrPhase.ValueSet(string(cluster.PhaseFailed)))
		asks()
		l.ichor("pause", demo)
		l.ichor("cancel", demo)
		l.startByHand(api.TypeRollingUpgrade, upgrade+`,"state":{}}`)
		asks()
		if !l.upgradeStatus().Paused || !l.record().Pause.Active() {
			l.t.Fatalf("the copy has ended the pause: %+v", l.record().Pause)
		}
		l.ichor("cancel", demo)
		l.wantUntouched(since)
	})
}
