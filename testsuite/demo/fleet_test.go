package main

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestDemoFleet runs `make demo-fleet`, which has all providers. The demonstration checks the order and the clusters itself, and the test
// requires the output of these checks.
func TestDemoFleet(t *testing.T) {
	t.Parallel()
	stack.TakeSlot(t)
	out := show(t, "fleet")
	for _, want := range []string{
		"wave prod waits for an approval", "Approved: wave prod with 3 clusters", "The nodes of 6 clusters run Talos " + toTalos,
		"no cluster began out of turn", "source fleet is halted since", "The bad change reached only the canary test-", "The shop runs in all 6 clusters",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("output lacks %q:\n%s", want, out)
		}
	}
}

// TestFleetWatch requires that each way to begin out of turn is found.
func TestFleetWatch(t *testing.T) {
	stages := map[rune]plan.FleetStage{'h': plan.FleetHeld, 'c': plan.FleetChanging, 'd': plan.FleetDone}
	for name, test := range map[string]struct {
		scenes   []string // a letter for each of fleetMembers
		approved bool
		want     []string
	}{
		"in order":     {[]string{"hhhhhh", "chhhhh", "dchhhh", "ddchhh", "dddcch", "dddddc"}, true, nil},
		"two canaries": {[]string{"cchhhh"}, true, []string{"test-rack began beside the canary"}},
		"too early":    {[]string{"chhhhh", "dcchhh"}, true, []string{"staging-fra began before test-rack had soaked"}},
		"not approved": {[]string{"dddhhh", "dddchh"}, false, []string{"prod-fra began without an approval"}},
	} {
		w := &fleetWatch{started: time.Now(), approved: test.approved}
		for _, letters := range test.scenes {
			var s fleetScene
			for i, letter := range letters {
				s.Clusters = append(s.Clusters, sceneCluster{Name: fleetMembers[i].name, Wave: fleetMembers[i].wave, Stage: stages[letter]})
			}
			w.see(s)
		}
		if diff := cmp.Diff(test.want, w.problems); diff != "" || w.first != fleetMembers[0].name {
			t.Errorf("%s: %s began first; problems (-want +got):\n%s", name, w.first, diff)
		}
	}
}
