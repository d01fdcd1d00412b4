package talos_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Talos isolates workloads by default; the guide says how to switch that off.
func TestIsolationIsSwitchedOff(t *testing.T) {
	off := cluster.Patch{Field: "spec.talos.patches[0]", Body: []byte("apiVersion: v1alpha1\nkind: SecurityProfileConfig\nworkloadIsolation: false\n")}
	b := bundle(t, "v1.14")
	for want, patches := range map[string][]cluster.Patch{"workloadIsolation: true": nil, "workloadIsolation: false": {off}} {
		config := render(t, b, "v1.14.1", "demo-cp-1", func(r *machineconfig.RenderRequest) { r.Patches = patches })
		if text := string(config.Reveal()); strings.Count(text, "workloadIsolation") != 1 || !strings.Contains(text, want) {
			t.Errorf("the config does not have %q alone", want)
		}
	}
}
