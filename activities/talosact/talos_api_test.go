package talosact_test

import (
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A node that waits for a config cannot prove its identity, and gets none.
func TestMachineWithoutUserData(t *testing.T) {
	for waits, want := range map[bool]fault.Kind{true: fault.Unsafe, false: ""} {
		talos := &talosact.Talos{Store: fixture.Store{Cluster: fixture.New()}, Machines: fixture.Answering{Waits: waits}, Timing: fixture.Quick}
		_, err := fixture.Act(t, talos.WaitMachineAPI,
			activities.WaitMachineAPIInput{Ref: fixture.Ref, Group: "cp", Role: fixture.Planes[0].Role, Node: fixture.Planes[0].Node})
		var words []string
		if waits {
			words = []string{"demo-cp-1 (192.0.2.1:50000) waits for a machine config", "does not send it one"}
		}
		fixture.WantType(t, err, want, words...)
	}
}
