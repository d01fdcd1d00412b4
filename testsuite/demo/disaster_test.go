//go:build systems

package main

import (
	"strings"
	"testing"
)

// TestDemoDisaster runs `make demo-disaster` on the cloud that ICHOR_TEST_CLOUD names. The demonstration checks what came
// back itself, and the test requires the output of these checks.
func TestDemoDisaster(t *testing.T) {
	// Three control planes and three workers, and as many after the disaster.
	demonstrate(t, "disaster", 6+6, func(t *testing.T, out string) {
		for _, want := range []string{
			"6 machines, Temporal with its database and the worker are gone", "Recovered in ", "200 of 200 are back", "Lost are 10 that",
			"with a backup every 30s", "20 of 20 are told to list anew",
		} {
			if !strings.Contains(out, want) {
				t.Errorf("output lacks %q:\n%s", want, out)
			}
		}
	})
}
