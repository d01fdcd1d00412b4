package workflows

import (
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A terminated upgrade has left a node in its reboot, and another upgrade starts.
func TestUpgradeWaitsForTheNodeOfATerminatedRun(t *testing.T) {
	for _, tc := range []struct {
		name         string
		runs, silent time.Duration // how long the node's workflow runs, and the node does not answer
		want         fault.Kind
	}{
		{name: "it finishes the node", runs: 2 * time.Minute, silent: 2 * time.Minute},
		{name: "it never ends", runs: 24 * time.Hour, silent: 24 * time.Hour, want: fault.Unsafe},
		{name: "it was terminated, too", silent: time.Minute, want: fault.Unsafe},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFleet(1, 1, v13, onlyTalos)
			n := f.nodes[1]
			n.Problem, n.worked = "connection refused", tc.runs > 0
			f.more = func(env *testsuite.TestWorkflowEnvironment) {
				env.RegisterDelayedCallback(func() { n.worked = false }, tc.runs)
				env.RegisterDelayedCallback(func() { n.Problem = "" }, tc.silent)
			}
			if _, err := f.run(t, alone, nil); (err == nil) != (tc.want == "") || err != nil && runbook.KindOf(err) != tc.want {
				t.Errorf("%v, want %q", err, tc.want)
			}
		})
	}
}
