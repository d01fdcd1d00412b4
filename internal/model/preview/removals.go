package preview

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Kind says what a Removal deletes.
type Kind int

// What a spec can delete.
const (
	// Group is a node group with its machines.
	Group Kind = iota + 1
	// ControlPlanes are some of the control planes.
	ControlPlanes
	// AboveMax are the machines of a node group above its max.
	AboveMax
	// Addon is the Helm release of an addon.
	Addon
)

// Approvals and the status of a source name a removal as GROUP, cluster.ControlPlaneGroup, GROUP/max or addon/NAME.
const (
	aboveMaxSuffix = "/max"
	addonPrefix    = "addon/"
)

// Removal is a part of a cluster that a spec deletes.
type Removal struct {
	Kind Kind
	// Name is that of the group or the addon.
	Name string
	// Begun says of a node group that the recorded spec lacks it already. The run that has recorded it had the consent, and was stopped.
	Begun bool
}

func (r Removal) String() string {
	switch r.Kind {
	case AboveMax:
		return r.Name + aboveMaxSuffix
	case Addon:
		return addonPrefix + r.Name
	default:
		return r.Name
	}
}

// Removals are a list of names in JSON.
type Removals []Removal

// RemovalsOf returns what a spec deletes of a cluster, also what is left from an earlier spec whose run has recorded it and deleted nothing.
// sizes has the number of machines of each group, as far as it is known.
func RemovalsOf(rec cluster.Record, wanted cluster.Spec, sizes map[string]int) (out Removals) {
	want := cluster.Cluster{Spec: wanted}.Normalise().Spec
	for _, g := range plan.RemovedGroups(rec.Spec, want) {
		out = append(out, Removal{Kind: Group, Name: g.Name})
	}
	for _, id := range rec.GroupWorkflows {
		name := path.Base(id)
		stays := name == cluster.ControlPlaneGroup || slices.ContainsFunc(want.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
		if !stays && !slices.Contains(out.Names(Group), name) {
			out = append(out, Removal{Kind: Group, Name: name, Begun: true})
		}
	}
	// Their group may be blocked or lost, and the fix is in this spec.
	if have := cmp.Or(sizes[cluster.ControlPlaneGroup], len(rec.ControlPlanes)); want.ControlPlane.Replicas < max(have, rec.Spec.ControlPlane.Replicas) {
		out = append(out, Removal{Kind: ControlPlanes, Name: cluster.ControlPlaneGroup})
	}
	for _, g := range want.NodeGroups {
		if sizes[g.Name] > g.Max {
			out = append(out, Removal{Kind: AboveMax, Name: g.Name})
		}
	}
	for _, a := range cluster.FormerAddons(rec, want) {
		if r := (Removal{Kind: Addon, Name: a.Name}); !a.StaysIn(want) && !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out
}

// ParseRemovals reads the names of removals. "addon/max" stands for two.
func ParseRemovals(names []string) (out Removals) {
	for _, text := range names {
		group, isAboveMax := strings.CutSuffix(text, aboveMaxSuffix)
		addon, isAddon := strings.CutPrefix(text, addonPrefix)
		if isAboveMax {
			out = append(out, Removal{Kind: AboveMax, Name: group})
		}
		switch {
		case isAddon:
			out = append(out, Removal{Kind: Addon, Name: addon})
		case text == cluster.ControlPlaneGroup:
			out = append(out, Removal{Kind: ControlPlanes, Name: text})
		case !isAboveMax:
			out = append(out, Removal{Kind: Group, Name: text})
		}
	}
	return out
}

// Strings returns the names by which approvals know the removals.
func (all Removals) Strings() (out []string) {
	for _, r := range all {
		out = append(out, r.String())
	}
	return out
}

// Names returns the groups or the addons of the removals of one kind.
func (all Removals) Names(kind Kind) (out []string) {
	for _, r := range all {
		if r.Kind == kind {
			out = append(out, r.Name)
		}
	}
	return out
}

// Has reports whether there is a removal of a kind.
func (all Removals) Has(kind Kind) bool { return len(all.Names(kind)) > 0 }

// Without returns the removals that a list of names does not approve.
func (all Removals) Without(approved []string) Removals {
	return slices.DeleteFunc(slices.Clone(all), func(r Removal) bool { return slices.Contains(approved, r.String()) })
}

// GroupsToConfirm returns the node groups that the input of a run must name. A worker refuses the change otherwise.
func (all Removals) GroupsToConfirm() []string {
	return slices.DeleteFunc(slices.Clone(all), func(r Removal) bool { return r.Begun }).Names(Group)
}

// MarshalJSON implements json.Marshaler.
func (all Removals) MarshalJSON() ([]byte, error) { return json.Marshal(all.Strings()) }

// UnmarshalJSON implements json.Unmarshaler.
func (all *Removals) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	*all = ParseRemovals(names)
	return err
}
