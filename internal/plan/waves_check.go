package plan

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// CheckWaves returns the problems of the settings that waves share with the strategy of an upgrade: amounts and gates.
func CheckWaves(w cluster.Waves) cluster.Problems {
	var c strategyCheck
	for i, wave := range w.Waves {
		c.share(fmt.Sprintf("waves[%d].maxParallel", i), wave.MaxParallel, "cluster")
	}
	var out cluster.Problems
	for _, r := range c.found {
		out.Add(strings.TrimPrefix(r.Field, "strategy."), "%s", r.Reason)
	}
	return append(out, cluster.CheckGates("gates", w.Gates)...)
}
