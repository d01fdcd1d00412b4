package preview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// replacements are the changes of machine configs that replace machines, one for each group.
func replacements(groups []live.GroupConfig) []plan.FieldChange {
	var out []plan.FieldChange
	for _, g := range groups {
		r := g.Replaces
		if !r.Any() {
			continue
		}
		c := plan.FieldChange{Effect: plan.EffectReplace, Note: phrase.SomeNames(r.Nodes)}
		c.Field = groupField(g.Group)
		c.From, c.To = r.For.Path+": "+cmp.Or(r.For.From, "none"), r.For.Path+": "+cmp.Or(r.For.To, "none")
		if r.Exact {
			c.Machines = new(len(r.Nodes))
		} else {
			c.Note = strings.TrimPrefix(c.Note+", unless they already have it", ", ")
		}
		out = append(out, c)
	}
	return out
}

// warnOfUntried replaces each trial of network settings by a warning if its groups are known to have no machine that could make it.
func (p *Preview) warnOfUntried(name string, sizes map[string]int) {
	groups := slices.Clone(p.Configs)
	for i, g := range groups {
		mayTry := func(o live.GroupConfig) bool {
			size, known := sizes[o.Group]
			return o.Trial == g.Trial && (!known || size > 0)
		}
		if g.Trial == "" || g.Group == cluster.ControlPlaneGroup || slices.ContainsFunc(groups, mayTry) {
			continue
		}
		p.Configs[i].Trial = ""
		p.Cautions = append(p.Cautions, plan.Refusal{Field: groupField(g.Group), Reason: fmt.Sprintf(
			"no running node can try its new network settings, so all its new machines get them untried and cannot roll them back; for a trial, first run: %s",
			remedy.AddFirstNode(name, g.Group))})
	}
}

// ConfigEffect says when a changed path takes effect.
func ConfigEffect(g live.GroupConfig, c live.ConfigChange) string {
	if c.Refusal != "" {
		return "refused"
	}
	if c.Effect == live.ConfigNewMachine && g.Replaces.Any() {
		return "new machine"
	}
	return map[live.ConfigEffect]string{
		live.ConfigAtOnce: "at once", live.ConfigReboot: "reboot", live.ConfigNewMachine: "reverted", live.ConfigFixed: "reverted",
	}[c.Effect]
}
