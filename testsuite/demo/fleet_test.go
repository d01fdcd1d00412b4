//go:build systems

package main

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/specs/specfile"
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
	stages := map[rune]gitops.FleetStage{'h': gitops.FleetHeld, 'c': gitops.FleetChanging, 'd': gitops.FleetDone}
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

// TestFleetFilesAreValid reads each commit of the demonstration as its source does.
func TestFleetFilesAreValid(t *testing.T) {
	root, err := stack.Root()
	if err != nil {
		t.Fatal(err)
	}
	machine := stack.OwnMachine{Address: "192.168.1.11", MAC: "52:54:00:00:00:01", Disks: [2]map[string]any{1: {"Serial": "blank"}}}
	files, err := fleetFiles(root, stack.MachinePool{Network: "192.168.1.0/24", VIP: "192.168.1.10", Machines: []stack.OwnMachine{machine}})
	if err != nil {
		t.Fatal(err)
	}
	policy := &specfile.Policy{References: fleetAllows("192.168.1.0/24")}
	for _, e := range []lineEdit{{goodEdit.file, goodEdit.from, goodEdit.from}, goodEdit, badEdit, badEdit.reverted()} {
		if err := e.apply(files); err != nil {
			t.Fatal(err)
		}
		commit := fstest.MapFS{}
		for name, text := range files {
			commit[name] = &fstest.MapFile{Data: []byte(text)}
		}
		reader := specfile.Reader{Files: specfile.Beside(commit, "clusters"), Policy: policy}
		if _, err := reader.Waves(commit["waves.yaml"].Data); err != nil {
			t.Error(err)
		}
		for _, c := range fleetMembers {
			if _, err := reader.Read(t.Context(), commit["clusters/"+c.name+".yaml"].Data); err != nil {
				t.Errorf("%s with %q: %v", c.name, e.to, err)
			}
		}
	}
}
