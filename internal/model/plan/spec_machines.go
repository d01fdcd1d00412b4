package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MachineSettings are the settings of a group that a machine keeps as long as it exists. Zones are left out, since
// those of one group may differ.
func MachineSettings(g cluster.NodeGroup) string {
	out := []string{g.Flavor, fmt.Sprintf("%d GiB", cmp.Or(g.DiskGiB, cluster.DefaultDiskGiB))}
	for _, d := range g.DataDisks {
		out = append(out, d.String())
	}
	if g.Spot {
		out = append(out, "spot")
	}
	if g.Image != "" {
		out = append(out, "image "+g.Image)
	}
	if g.AntiAffinity != nil && !*g.AntiAffinity {
		out = append(out, "no anti-affinity")
	}
	return strings.Join(append(out, g.Networks...), ", ")
}

// RecountReplaced corrects the numbers of replaced machines in a list of changes: an earlier run that was stopped may have
// replaced only some machines. createdWith has for each group of which settings its machines were made; an empty text
// stands for the recorded ones. The numbers of other groups stay as they are.
func RecountReplaced(changes []FieldChange, was, want cluster.Spec, createdWith map[string][]string) []FieldChange {
	was, want = cluster.Cluster{Spec: was}.Normalise().Spec, cluster.Cluster{Spec: want}.Normalise().Spec
	changes = recountReplaced(changes, "spec.controlPlane", AsGroup(was.ControlPlane), AsGroup(want.ControlPlane), createdWith)
	for _, g := range want.NodeGroups {
		if old, existed := GroupNamed(was, g.Name); existed {
			changes = recountReplaced(changes, "spec.nodeGroups["+g.Name+"]", old, g, createdWith)
		}
	}
	return changes
}

// recountReplaced corrects the changes of one group. If none of them replaces machines, and some have to be replaced, it
// adds one.
func recountReplaced(changes []FieldChange, field string, was, want cluster.NodeGroup, createdWith map[string][]string) []FieldChange {
	machines, known := createdWith[want.Name]
	if !known {
		return changes
	}
	settings := MachineSettings(want)
	var former []string
	for _, m := range machines {
		if m = cmp.Or(m, MachineSettings(was)); m != settings {
			former = append(former, m)
		}
	}
	count, listed := len(former), false
	for i, c := range changes {
		name, ok := strings.CutPrefix(c.Field, field+".")
		if ok && c.Effect == EffectReplace && !slices.Contains([]string{"zone", "zones", "alternatives"}, name) { // these are no settings of a machine
			changes[i].Machines, listed = &count, true
		}
	}
	if count == 0 || listed {
		return changes
	}
	slices.Sort(former)
	return append(changes, FieldChange{
		SettingChange: SettingChange{Field: field, From: strings.Join(slices.Compact(former), " or "), To: settings},
		Effect:        EffectReplace, Machines: &count, Note: "an earlier change was stopped before that",
	})
}
