package gitops

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// CheckWaves returns the problems of the settings that waves share with the strategy of an upgrade: amounts and gates.
func CheckWaves(w Waves) (out input.Problems) {
	for i, wave := range w.Waves {
		for _, r := range upgradeplan.CheckAmount(wave.MaxParallel, "cluster") {
			out.Add(fmt.Sprintf("waves[%d].maxParallel", i), "%s", r.Reason)
		}
	}
	return append(out, validate.Gates("gates", w.Gates)...)
}
