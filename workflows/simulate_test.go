package workflows_test

import (
	"testing"
	"testing/synctest"

	"go.temporal.io/sdk/testsuite"
)

// simulate calls run, which creates a test environment and executes its workflow, with a simulated wall clock. The environment skips
// time only while no activity runs. It measures the timeouts of activities by the wall clock, and fires timers by it while one runs.
func simulate(t *testing.T, run func() *testsuite.TestWorkflowEnvironment) (env *testsuite.TestWorkflowEnvironment) {
	t.Helper()
	ended := false
	defer func() {
		// The environment never ends the goroutines of children and activities that outlive the workflow, and synctest panics for them.
		if ended {
			_ = recover()
		}
	}()
	synctest.Test(t, func(*testing.T) {
		defer func() { ended = true }()
		env = run()
	})
	return env
}
