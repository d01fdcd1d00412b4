package starter

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
)

// warnOfUntried replaces each trial of network settings by a warning if its groups are known to have no machine that could make it.
func (p *planAnswer) warnOfUntried() {
	groups := slices.Clone(p.Configs)
	for i, g := range groups {
		mayTry := func(o cluster.GroupConfig) bool {
			size, known := p.sizes[o.Group]
			return o.Trial == g.Trial && (!known || size > 0)
		}
		if g.Trial == "" || g.Group == cluster.ControlPlaneGroup || slices.ContainsFunc(groups, mayTry) {
			continue
		}
		p.Configs[i].Trial = ""
		p.Warnings = append(p.Warnings, plan.Refusal{Field: "spec.nodeGroups[" + g.Group + "]", Reason: fmt.Sprintf(
			"no running node can try its new network settings, so all its new machines get them untried and cannot roll them back; for a trial, first run: %s",
			remedy.AddFirstNode(p.Cluster, g.Group))})
	}
}
