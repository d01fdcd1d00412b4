package activities_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// answering is a machine API that waits for a config, or has one.
type answering struct {
	activities.Machines // panics where a test expects no call
	waits               bool
}

func (a answering) Probe(context.Context, secrets.Value, string) (cluster.NodeProbe, error) {
	return cluster.NodeProbe{Maintenance: a.waits}, nil
}

// A node that waits for a config cannot prove its identity, and gets none.
func TestMachineWithoutUserData(t *testing.T) {
	for waits, want := range map[bool]fault.Kind{true: fault.Unsafe, false: ""} {
		talos := &activities.Talos{Store: fixture.Store{Cluster: fixture.New()}, Machines: answering{waits: waits}, Timing: fixture.Quick}
		_, err := fixture.Act(t, talos.WaitMachineAPI,
			activities.WaitMachineAPIInput{Ref: fixture.Ref, Group: "cp", Role: fixture.Planes[0].Role, Node: fixture.Planes[0].Node})
		var words []string
		if waits {
			words = []string{"demo-cp-1 (192.0.2.1:50000) waits for a machine config", "does not send it one"}
		}
		fixture.WantType(t, err, want, words...)
	}
}
