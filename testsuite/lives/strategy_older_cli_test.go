package lives

import (
	"testing"

	"github.com/ichor-project/ichor/workflows/api"
)

// The CLI of 31e08832 sends a merged strategy without the fields that a person has turned off: here the spec's window.
func TestStrategyOfAnOlderCLIIsNotMergedAgain(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, waits: forWindow}, func(l *life) {
		const input = `{"cluster":"demo","talosVersion":"v1.13.9","strategy":{"approve":"node","singleControlPlane":true}}`
		own := l.client
		for _, c := range []struct {
			identity    string
			keepsWindow bool
		}{{"ichor@laptop/4711", false}, {"ichor@example.com - webui", true}} {
			options := l.options
			options.Identity = c.identity
			l.client = l.temporal.Dial(options)
			l.startByHand(api.TypeRollingUpgrade, input)
			l.client = own
			l.await("it waits", func() bool { return l.idle() || l.upgradeStatus().OnlyWaits() })
			if s := l.upgradeStatus(); l.idle() || s.Until.IsZero() == c.keepsWindow {
				l.t.Fatalf("started by %s, it asks for %q and waits until %s", c.identity, s.Asks, s.Until)
			}
			l.ichor("cancel", demo)
		}
	})
}
