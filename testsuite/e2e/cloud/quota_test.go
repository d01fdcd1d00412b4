//go:build systems

package cloud

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestFailureAtEachCreate exceeds the quota at each kind of resource.
func TestFailureAtEachCreate(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	initWritesASpec(t, s) // it needs an empty account, and leaves it so
	// A cluster whose API serves before the failure would be kept.
	s.BreakNew("-cp-", -1, map[string]any{"neverBoots": true})
	for i, c := range s.Provider.Creates {
		stack.Step(t, c.Route+c.Contains, func(t *testing.T) {
			s, name := s.On(t), fmt.Sprintf("full-%d", i)
			s.Fault(c.Fault())
			spec := s.Spec(name)
			spec.Spec.Talos.Extensions = []string{"siderolabs/intel-ucode"} // no image has it, so one is imported
			r := s.Ichor(e2e.Failed, []string{"Quota", "all created resources were removed"}, "provision", "-f", s.Write(spec))
			if strings.Contains(r.Stderr, "ichor delete") {
				t.Errorf("something is said to remain: %s", r)
			}
			if s.ClearFaults() == 0 {
				t.Errorf("no request was refused")
			}
			s.WantEmpty()
			s.WantNothingRuns(name)
		})
	}
}
