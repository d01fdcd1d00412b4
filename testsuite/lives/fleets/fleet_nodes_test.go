package fleets

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The nodes stay Ready, and the waves have no gate of their own.
func TestACanaryMustKeepItsNodesHealthy(t *testing.T) {
	members := map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}
	lives.InFleet(t, time.Time{}, twoWaves("30m"), members, func(f *lives.FleetLife) {
		f.Push("All get a patch.", raiseSysctl)
		f.Reaches("soaking order")
		f.World.Set(world.AgentWaits, true)
		f.Reaches("failed halted")
		if why := f.Status().Fleet.Halt.Reason; !strings.Contains(why, "Talos has not ended its boot") {
			f.T.Fatalf("the source is halted, since %s", why)
		}
	})
}
