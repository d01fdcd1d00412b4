//go:build systems

package lifecycle

import (
	"fmt"
	"slices"
	"testing"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestCancel cancels a provisioning that a fault holds at a step, and requires that no resource is left. A cluster
// whose API has served stays until it is deleted.
// TestCancelAtEachStep of package workflows does that at every step.
func TestCancel(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	s.BreakNew("cancel-1-cp-", -1, map[string]any{"neverBoots": true})
	s.BreakNew("-general-", -1, map[string]any{"neverJoins": true}) // so no run ends by itself
	for i, tc := range []struct {
		what string
		// hold, if set, adds a fault of the cloud.
		hold  func()
		reach func(name string)
		// served says that the Kubernetes API has answered by then.
		served bool
	}{
		{"a create has no answer", s.HoldCreation, func(string) {
			s.Until("the load balancer exists", func() bool { return len(s.Account().Kind(stack.LoadBalancers)) > 0 })
		}, false},
		{"the control plane does not boot", nil, func(name string) { untilStep(s, name, "machine API", api.StepDoing) }, false},
		{"the worker does not join", nil, func(name string) {
			untilStep(s, name, "secrets and manifests", api.StepDone)
			untilStep(s, name, "nodes ready", api.StepDoing)
		}, true},
	} {
		stack.Step(t, tc.what, func(t *testing.T) {
			s, name := s.On(t), fmt.Sprintf("cancel-%d", i)
			if tc.hold != nil {
				tc.hold()
			}
			s.Ichor(e2e.OK, nil, "provision", "--detach", "-f", s.Write(s.Spec(name)))
			tc.reach(name)
			id := cluster.LifecycleID(name)
			if err := s.Temporal.CancelWorkflow(t.Context(), id, ""); err != nil {
				t.Fatal(err)
			}
			s.ClearFaults()
			if err := s.RunError(id, ""); !temporal.IsCanceledError(err) {
				t.Errorf("the run ended with %v", err)
			}
			if tc.served {
				if got := s.Status(name).Phase; got != cluster.PhaseFailed {
					t.Errorf("phase %q of a cluster that has served", got)
				}
				s.Ichor(e2e.OK, nil, "delete", name, "--yes")
			}
			s.WantEmpty()
			s.WantNothingRuns(name)
			if got := s.Status(name).Phase; got != cluster.PhaseDeleted {
				t.Errorf("phase %q after the rollback", got)
			}
		})
	}
}

// untilStep waits until a step of a run has a state.
func untilStep(s *e2e.System, name, step string, state api.StepState) {
	s.T.Helper()
	s.Until("the step "+step+" is "+string(state), func() bool {
		p, _ := s.Progress(name)
		return slices.ContainsFunc(p.Steps, func(st api.StepStatus) bool { return st.Name == step && st.State == state })
	})
}
