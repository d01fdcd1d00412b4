//go:build systems

package autoscaler

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// scenario is a test with groups of its own, which runs at the same time as others.
type scenario struct {
	name string
	// groups it needs; their names are unique in the table.
	groups []cluster.NodeGroup
	// both says that it runs with the newer contract, too.
	both bool
	// waits says that it mostly waits for the autoscaler to read the instances of idle groups, which
	// happens every two minutes. It begins at once and does not count as one of scenariosAtOnce.
	waits bool
	// alone says that it affects every group, and runs before the others.
	alone bool
	run   func(s *system)
}

// both are the scenarios that run with the newer contract, too.
func both(lists ...[]scenario) []scenario {
	return slices.DeleteFunc(slices.Concat(lists...), func(sc scenario) bool { return !sc.both })
}

func groupsOf(list []scenario) (groups []cluster.NodeGroup) {
	for _, sc := range list {
		groups = append(groups, sc.groups...)
	}
	return groups
}

// TestOldWire runs the scenarios without faults, and requests of the test's own.
func TestOldWire(t *testing.T) { drive(t, oldWire, slices.Concat(lifecycle, requests)) }

// TestFailures runs the scenarios with failures, refusals and lost answers.
func TestFailures(t *testing.T) { drive(t, oldWire, slices.Concat(failures, refusals, measured)) }

// TestNewWire repeats the scenarios that depend on the contract with its newer generation.
func TestNewWire(t *testing.T) {
	drive(t, newWire, both(lifecycle, failures, refusals, requests, measured))
}

// drive runs scenarios at the same time in one system.
func drive(t *testing.T, w Wire, list []scenario) {
	t.Helper()
	s := start(t, groupsOf(list), nil)
	s.startAutoscaler(w)
	for _, sc := range list {
		if sc.alone {
			stack.Step(t, sc.name, func(t *testing.T) {
				defer report(s.on(t))
				sc.run(s.on(t))
			})
		}
	}
	slots := make(chan struct{}, scenariosAtOnce)
	t.Run("groups", func(t *testing.T) {
		for _, sc := range list {
			if sc.alone {
				continue
			}
			t.Run(sc.name, func(t *testing.T) {
				t.Parallel()
				if !sc.waits {
					slots <- struct{}{}
					defer func() { <-slots }()
				}
				s := s.on(t)
				defer report(s)
				sc.run(s)
			})
		}
	})
	s.wantGPUCallsOnce()
	s.checkLog()
}

// report logs the autoscaler's requests when a scenario has failed.
func report(s *system) {
	if s.t.Failed() {
		s.t.Logf("the autoscaler's last requests:\n%s", s.tail(25))
	}
}
