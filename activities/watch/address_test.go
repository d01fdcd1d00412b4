package watch

import (
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
)

// A watch that took the private address for a change would return at once, again and again.
func TestPrivateAddressIsNoChange(t *testing.T) {
	shown := wire.MemberFact{ID: "a", State: cloud.MachineRunning, Private: "10.0.0.1"}
	known := shown
	known.Public = shown.Machine().Address()
	if !shown.Same(known) {
		t.Errorf("%+v counts as a change of %+v", shown, known)
	}
	shown.Public = "192.0.2.1"
	if shown.Same(known) {
		t.Errorf("%+v does not count as a change of %+v", shown, known)
	}
}
