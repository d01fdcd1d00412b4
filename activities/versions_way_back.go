package activities

import (
	"encoding/json"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// mostNodeSettings limits a record's FormerNodeSettings.
const mostNodeSettings = 10

// nodeSettings returns a short digest of what a spec says about nodes, apart from their versions and their number: configs,
// systems and machines.
func nodeSettings(s cluster.Spec) string {
	out, cp := configOnly(s, s), s.ControlPlane
	out.Talos.Schematic, out.Talos.Extensions = s.Talos.Schematic, s.Talos.Extensions
	out.ControlPlane.Flavor, out.ControlPlane.DiskGiB = cp.Flavor, cp.DiskGiB
	for _, g := range s.NodeGroups {
		o := &out.NodeGroups[slices.IndexFunc(out.NodeGroups, func(o cluster.NodeGroup) bool { return o.Name == g.Name })]
		o.Schematic, o.Extensions, o.Image, o.Flavor, o.DiskGiB, o.Networks = g.Schematic, g.Extensions, g.Image, g.Flavor, g.DiskGiB, g.Networks
	}
	text, _ := json.Marshal(out) // a spec can always be encoded
	return digestOf(string(text))[:12]
}

// isUnfinished reports whether nodes may lack what a record has.
func isUnfinished(rec cluster.Record) bool { return slices.Contains(rec.Due, dueGroups) }

// formerNodeSettings returns the FormerNodeSettings of a record once another stage is recorded. The recorded settings count if they have
// reached all nodes, also if they stay for now: a later stage of the same change may replace them.
func formerNodeSettings(rec cluster.Record) []string {
	if isUnfinished(rec) {
		return rec.FormerNodeSettings
	}
	had := []string{nodeSettings(rec.Spec)}
	out := append(had, except(rec.FormerNodeSettings, had)...)
	return out[:min(len(out), mostNodeSettings)]
}

// wayBack returns how a spec takes back an earlier change of a cluster.
func wayBack(rec cluster.Record, spec cluster.Spec) plan.WayBack {
	want := nodeSettings(spec)
	changes := want != nodeSettings(rec.Spec)
	switch {
	case slices.Contains(rec.FormerNodeSettings, want) && (changes || isUnfinished(rec)):
		return plan.Reverts
	case changes && isUnfinished(rec):
		return plan.Corrects
	}
	return ""
}
