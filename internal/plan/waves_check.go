package plan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
)

// CheckWaves returns the problems of the settings that waves share with the strategy of an upgrade: amounts and gates.
func CheckWaves(w cluster.Waves) (out cluster.Problems) {
	for i, wave := range w.Waves {
		for _, r := range CheckAmount(wave.MaxParallel, "cluster") {
			out.Add(fmt.Sprintf("waves[%d].maxParallel", i), "%s", r.Reason)
		}
	}
	return append(out, cluster.CheckGates("gates", w.Gates)...)
}
