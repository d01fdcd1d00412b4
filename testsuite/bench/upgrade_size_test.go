package main

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/workflows/api"
)

func TestUpgradesAtSizeText(t *testing.T) {
	of := func(what string, nodes, bytes int) sizedUpgrade {
		return sizedUpgrade{
			Upgrade: what, Nodes: nodes, Bytes: map[string]int{api.TypeUpgradeNode: bytes, "Other": 1000 * nodes},
			Inputs: map[string]int{"Fixed": 20_000, "Growing": 1000 * nodes},
		}
	}
	text := upgradesAtSizeText(settings{upgraded: []int{10, 100}}, []sizedUpgrade{
		of("kubernetes", 10, 90_000), of("talos", 10, 190_000), of("kubernetes", 100, 1_100_000), of("talos", 100, 900_000),
	})
	for _, want := range []string{
		"-only upgrade-size -upgraded 10,100\n", "| What | Kubernetes, 10 workers | Kubernetes, 100 workers | Talos, 10 workers |",
		"| **History per node** | **10.0 KB** | **12.0 KB** | **20.0 KB** | **10.0 KB** |", "| – in `UpgradeNode` | 9.0 KB | 11.0 KB |",
		"| Ratio to the first size | 1.00 | 1.20 | 1.00 | 0.50 |", "| Largest input of an activity | 20 KB, `Fixed` | 100 KB, `Growing` |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}
