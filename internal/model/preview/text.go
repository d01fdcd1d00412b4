package preview

import (
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// replaces reports whether a changed field replaces machines.
func replaces(c plan.FieldChange) bool {
	return c.Effect == plan.EffectReplace && (c.Machines == nil || *c.Machines > 0)
}

// EffectText says what a changed field does to the cluster.
func EffectText(c plan.FieldChange) string {
	affects := func(verb, what string) string {
		if c.Machines == nil {
			return verb + " " + what + "s"
		}
		return verb + " " + phrase.Count(*c.Machines, what)
	}
	text := map[plan.Effect]string{
		plan.EffectNone: "none", plan.EffectNow: "at once", plan.EffectNewMachines: "new machines only", plan.EffectRefused: "refused",
		plan.EffectConfig: affects("changes", "node"), plan.EffectReboot: affects("drains and reboots", "node"),
		plan.EffectReplace: affects("replaces", "machine"),
		plan.EffectCreate:  affects("creates", "machine"), plan.EffectDelete: affects("drains and deletes", "machine"),
	}[c.Effect]
	if c.WithNodes {
		text = "together with the node changes (at once if applied alone)"
	}
	if c.Note != "" {
		text += ": " + c.Note
	}
	if replaces(c) {
		text += "; " + driftplan.ReplacementLoss(c.Resets)
	}
	return text
}

// ConfigTitle says what its changed machine config does to a group, and whether that replaces or reboots its nodes.
func ConfigTitle(g live.GroupConfig, updates *cluster.UpgradeStrategy) (title string, disrupts bool) {
	what := "no reboot"
	switch own, _ := updates.Of(g.Group); {
	case len(live.RefusedConfigs([]live.GroupConfig{g})) > 0:
		what = "refused"
	case g.Replaces.Any():
		what, disrupts = "replaces machines", true
	case own.Surge > 0:
		what, disrupts = "each machine is replaced, as spec.updates says", true
	case g.Reboots:
		what, disrupts = "each node is drained and rebooted, unless it runs this already", true
	}
	if g.Trial != "" && what != "refused" {
		what += "; one node tries the network settings first"
	}
	return "Machine config of " + NodesText(g) + ": " + what, disrupts
}

// NodesText names the nodes whose machine config changes.
func NodesText(g live.GroupConfig) string {
	if g.Node != "" {
		return "node " + g.Node
	}
	return GroupText(g.Group)
}

// GroupText names a group in a sentence.
func GroupText(group string) string {
	if group == cluster.ControlPlaneGroup {
		return "the control planes"
	}
	return "node group " + group
}
