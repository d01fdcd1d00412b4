//go:build systems

package main

import (
	"regexp"
	"strings"
	"testing"
)

// TestDemoUpgrade runs `make demo-upgrade`: an upgrade to other extensions of Talos and another minor version of
// Kubernetes, node by node, with a disruption budget, while the real autoscaler adds a node. The demonstration checks the
// upgrade itself, and the test requires the output of these checks.
func TestDemoUpgrade(t *testing.T) {
	demonstrate(t, "upgrade", 6, checkUpgrade)
}

func checkUpgrade(t *testing.T, out string) {
	if i := strings.Index(out, "Nodes before and after"); i >= 0 {
		t.Log(out[i:])
	}
	for _, want := range []string{
		"stage 1: Talos v1.13.9 to v1.14.1", "stage 2: Kubernetes v1.35.2 to v1.36.3",
		"is cordoned; the deployment is scaled from 6 to 10 pods",
		"made for the autoscaler: born with Talos (v1.14.1)",
		"born with Talos (v1.14.1), not rebooted since;",
		"pods at least, budget 5",
		"at most 1 of 3 workers away at once",
		"quorum lost 0 times, 2 of 3 voters healthy at least, at most 1 control plane away at once",
		"Talos v1.14.1 and Kubernetes v1.36.3 on ",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("output lacks %q:\n%s", want, out)
		}
	}
	// One or two pods lack room, and two nodes have room for all. The autoscaler requests both nodes together or one after
	// another.
	if asked := regexp.MustCompile(`increase-size +([12]) more, [45] in all`).FindAllString(out, -1); len(asked) < 1 || len(asked) > 2 {
		t.Errorf("the autoscaler asked %d times, want once or twice: %q", len(asked), asked)
	}
}
