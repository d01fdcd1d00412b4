package workflows

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// Members are spread over the zones and use the subnet of their zone. If there is no
// capacity, the group tries its other zones first, then its alternatives.
func TestZonesAreBalanced(t *testing.T) {
	w := newFakeWorld()
	refused := map[string]bool{"b large": true, "c large": true, "a large": true}
	w.inject = func(op string, n int) (error, error) {
		if op != "create machine" || n <= 4 {
			return nil, nil
		}
		if last := w.asked[len(w.asked)-1]; refused[last.Zone+" "+last.Flavor] {
			return fault.New(fault.Capacity, op, "no %s in %s", last.Flavor, last.Zone), nil
		}
		return nil, nil
	}
	in := scalable(4, 0, 9)
	in.Zone, in.Zones, in.Flavor = "a", []string{"a", "b", "c"}, "large"
	in.Subnets = []string{"everywhere"}
	in.ZoneSubnets = []api.ZoneSubnet{{Zone: "a", ID: "in-a"}, {Zone: "b", ID: "in-b"}, {Zone: "c", ID: "in-c"}}
	in.Params, in.Spot = []cluster.Tag{{Key: "securityGroup", Value: "sg"}}, true
	in.Alternatives = []cluster.Alternative{{Flavor: "small"}, {Flavor: "small", Zone: "c"}}
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 5})
		},
		3 * time.Hour: end(demoRef),
	})
	var asked []string
	for _, s := range w.asked {
		asked = append(asked, s.Zone+" "+s.Flavor)
		if !slices.Equal(s.Subnets, []string{"everywhere", "in-" + s.Zone}) || len(s.Params) != 1 || s.Params[0].Value != "sg" || !s.Spot {
			t.Errorf("a machine of zone %s: subnets %v, params %v, spot %t", s.Zone, s.Subnets, s.Params, s.Spot)
		}
	}
	slices.Sort(asked[:min(4, len(asked))])
	want := []string{"a large", "a large", "b large", "c large", "b large", "c large", "a large", "b small"}
	if !slices.Equal(asked, want) {
		t.Errorf("asked for %v, want %v", asked, want)
	}
}

// If the cloud says that the machine of a create was deleted, the next create is a new
// attempt, not a repetition. There are never two machines.
func TestAttemptOfAMachineThatIsGone(t *testing.T) {
	w := newFakeWorld()
	w.inject = func(op string, n int) (error, error) {
		if op == "create machine" && n <= 2 {
			return fault.New(fault.NotFound, op, "the instance of this token is gone"), nil
		}
		return nil, nil
	}
	runGroup(t, w, scalable(1, 0, 5), map[time.Duration]act{
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1})
		},
		3 * time.Hour: end(demoRef),
	})
	for i, s := range w.asked {
		if s.Attempt != i || s.ID != w.asked[0].ID {
			t.Errorf("request %d is attempt %d of %s", i, s.Attempt, s.ID)
		}
	}
	if len(w.asked) != 3 {
		t.Errorf("%d requests", len(w.asked))
	}
}

// A create has no answer, and its repetition finds no capacity. The group looks for its
// machine before it creates one in another zone, because the cloud would not recognise that
// as a repetition.
func TestUnansweredCreateIsFoundBeforeAnotherZone(t *testing.T) {
	for name, tc := range map[string]struct {
		made bool
		want []string
	}{
		"it shows late":      {true, []string{"a", "a"}},
		"it was never there": {false, []string{"a", "a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.hides = tc.made
			w.inject = func(op string, n int) (error, error) {
				lost := fault.New(fault.Ambiguous, op, "the answer was lost")
				switch {
				case op == "create machine" && n == 1 && tc.made:
					return nil, lost
				case op == "create machine" && n == 1:
					return lost, nil
				case op == "create machine" && n == 2:
					return fault.New(fault.Capacity, op, "none left here"), nil
				}
				return nil, nil
			}
			in := scalable(1, 0, 5)
			in.Zone, in.Zones = "a", []string{"a", "b"}
			in.CloudContext.Capabilities.Idempotency = cloud.NativeToken
			runGroup(t, w, in, map[time.Duration]act{
				20 * time.Second: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { w.hides = false }) },
				2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1})
				},
				3 * time.Hour: end(demoRef),
			})
			var zones []string
			for _, s := range w.asked {
				zones = append(zones, s.Zone)
			}
			if !slices.Equal(zones, tc.want) {
				t.Errorf("asked for in %v, want %v", zones, tc.want)
			}
		})
	}
}

// Machines of a placement group are created concurrently where the cloud supports that,
// otherwise one after the other.
func TestSpreadTogether(t *testing.T) {
	const members = 8 // two groups of four
	for _, tc := range []struct {
		together bool
		want     int // concurrent creates
	}{{true, members}, {false, 2}} {
		t.Run(fmt.Sprint(tc.together), func(t *testing.T) {
			w := newFakeWorld()
			under, most := 0, 0
			w.inject = func(op string, _ int) (error, error) {
				if op != "create machine" {
					return nil, nil
				}
				under++
				most = max(most, under)
				w.mu.Unlock()                     // the caller holds it
				time.Sleep(20 * time.Millisecond) // ends when no other create can begin
				w.mu.Lock()
				under--
				return nil, nil
			}
			in := scalable(members, 0, members)
			in.CloudContext.Capabilities.SpreadAtOnce = tc.together
			runGroup(t, w, in, map[time.Duration]act{
				time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					expect(t, env, map[api.MemberPhase]int{api.MemberReady: members})
				},
				2 * time.Hour: end(demoRef),
			})
			if most != tc.want {
				t.Errorf("%d creates at the same time, want %d", most, tc.want)
			}
		})
	}
}

// A create has no answer and its repetition is refused. That does not prove that there is
// no machine: it is found and deleted with its member.
func TestUnansweredCreateIsDeletedWithItsMember(t *testing.T) {
	for name, second := range map[string]error{
		"refused for good": fault.New(fault.Quota, "create", "no more of them"),
		"throttled":        fault.New(fault.RateLimited, "create", "slow down"),
		"lost again":       fault.New(fault.Ambiguous, "create", "the connection broke"),
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			// The machine exists after the first attempt, but the cloud shows it only after the member was removed.
			// Until then every create fails.
			w.hides = true
			w.inject = func(op string, n int) (error, error) {
				switch {
				case op != "create machine":
					return nil, nil
				case n == 1:
					return nil, fault.New(fault.Ambiguous, op, "the answer was lost") // made
				}
				return second, nil
			}
			in := scalable(1, 0, 5)
			in.CloudContext.Capabilities.Idempotency = cloud.NativeToken
			runGroup(t, w, in, map[time.Duration]act{
				time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
					w.change(func() { w.hides = false })
					env.SignalWorkflow(api.SignalSetTarget, api.ScaleRequest{RequestID: "none", Target: target(0)})
				},
				// Earlier than the next comparison with the cloud.
				10 * time.Minute: func(*testsuite.TestWorkflowEnvironment) {
					w.change(func() {
						if len(w.machines) != 0 {
							t.Errorf("left behind: %+v", w.machines)
						}
					})
				},
				3 * time.Hour: end(demoRef),
			})
			for _, s := range w.asked {
				if s.ID != w.asked[0].ID || s.Attempt != 0 {
					t.Errorf("another request: %+v", s)
				}
			}
		})
	}
}
