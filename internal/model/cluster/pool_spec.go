package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// PoolField is the path of the pool among the documents of a spec.
const PoolField = "spec.cloud.pool"

// DefaultPoolZone is the zone of a cluster on a pool whose spec names none.
const DefaultPoolZone = "default"

// AllowPool begins an entry of GitSource.References that lets pools list the addresses of a range, as in pool:192.168.1.0/24.
const AllowPool = "pool:"

// AllowedRange returns the range of such an entry; ok is false for all others.
func AllowedRange(entry string) (_ netip.Prefix, ok bool) {
	text, isPool := strings.CutPrefix(entry, AllowPool)
	p, err := netip.ParsePrefix(text)
	return p, isPool && err == nil
}

// HasPool reports whether the machines come from a pool. In a valid spec that is so exactly if the provider needs one. Ask it before
// you use the pool or its entries; how machines behave is in catalog.Capabilities.
func (c Cloud) HasPool() bool { return c.Pool != Source{} }

// PatchField returns the path by which messages name a patch of a machine.
func (m PoolMachine) PatchField(i int) string { return input.Indexed(m.Field()+".patches", i) }

// OwnPatches returns the patches of a machine of a stored pool, which are inline, and after them what CutFixedAddress takes out.
func (m PoolMachine) OwnPatches() []Patch {
	var out []Patch
	for i, s := range m.Patches {
		out = append(out, Patch{Field: m.PatchField(i), Body: []byte(s.Inline)})
	}
	if body := m.networkPatch(); body != nil {
		out = append(out, Patch{Field: PoolNetworkField, Body: body})
	}
	return out
}

// Placement is a flavor in some zones.
type Placement struct {
	Flavor string
	Zones  []string
}

// Placements returns where a group takes its machines: first as its own settings say, then as its alternatives do.
func (s Spec) Placements(group string) []Placement {
	g := NodeGroup{Flavor: s.ControlPlane.Flavor, Zone: s.ControlPlane.Zone, Zones: s.ControlPlane.Zones}
	if group != ControlPlaneGroup {
		i := slices.IndexFunc(s.NodeGroups, func(g NodeGroup) bool { return g.Name == group })
		if i < 0 {
			return nil
		}
		g = s.NodeGroups[i]
	}
	if len(g.Zones) == 0 {
		g.Zones = []string{cmp.Or(g.Zone, s.Cloud.Zone, DefaultPoolZone)}
	}
	out := []Placement{{g.Flavor, g.Zones}}
	for _, a := range g.Alternatives {
		p := Placement{cmp.Or(a.Flavor, g.Flavor), g.Zones}
		if a.Zone != "" {
			p.Zones = []string{a.Zone}
		}
		out = append(out, p)
	}
	return out
}

// Serves reports whether a machine fits one of some placements.
func (m PoolMachine) Serves(places []Placement) bool {
	return slices.ContainsFunc(places, func(p Placement) bool {
		return p.Flavor == m.Flavor && (m.Zone == "" || slices.Contains(p.Zones, m.Zone))
	})
}

// NodeKind stands for the nodes of a group that have the same patches.
type NodeKind struct {
	Role  Role
	Group string
	// Machine is the first machine of the pool with these patches of its own. It is zero for nodes without any.
	Machine PoolMachine
}

// NodeKinds returns each group, the control planes first, and after it the machines with patches that it may take. Of those with equal
// patches it has the first. The pool is zero on a cloud.
func (s Spec) NodeKinds(pool Pool) []NodeKind {
	groups := []NodeKind{{Role: RoleControlPlane, Group: ControlPlaneGroup}}
	for _, g := range s.NodeGroups {
		groups = append(groups, NodeKind{Role: RoleWorker, Group: g.Name})
	}
	var out []NodeKind
	for _, k := range groups {
		out = append(out, k)
		places, seen := s.Placements(k.Group), map[string]bool{"": true}
		for _, m := range pool.Spec.Machines {
			if !m.Serves(places) {
				continue
			}
			if id := m.patchesID(); !seen[id] {
				seen[id], k.Machine = true, m
				out = append(out, k)
			}
		}
	}
	return out
}

// MachinesByKind returns the machines that a group may take, by the name of the NodeKind.Machine that stands for them.
func (s Spec) MachinesByKind(pool Pool, group string) map[string][]PoolMachine {
	out, places, first := map[string][]PoolMachine{}, s.Placements(group), map[string]string{"": ""}
	for _, m := range pool.Spec.Machines {
		if !m.Serves(places) {
			continue
		}
		id := m.patchesID()
		if _, seen := first[id]; !seen {
			first[id] = m.Name
		}
		out[first[id]] = append(out[first[id]], m)
	}
	return out
}

// patchesID is equal for machines with the same patches, and empty without any. A fixed address makes no other kind of node.
func (m PoolMachine) patchesID() string {
	var id strings.Builder
	for _, s := range m.Patches {
		id.WriteString(Digest([]byte(s.Inline)))
	}
	return id.String()
}

// PatchedDifferently returns the names of the machines whose OwnPatches or zones differ between two stored pools. A machine that a pool
// lacks has no patches.
func PatchedDifferently(a, b Pool) []string {
	ids := map[string][2]string{}
	for side, p := range []Pool{a, b} {
		for _, m := range p.Spec.Machines {
			both := ids[m.Name]
			both[side] = m.patchesID() + string(m.networkPatch())
			ids[m.Name] = both
		}
	}
	var out []string
	zones := map[string]string{}
	for _, m := range slices.Concat(a.Spec.Machines, b.Spec.Machines) {
		zone, had := zones[m.Name]
		if both, open := ids[m.Name]; open && (both[0] != both[1] || had && zone != m.Zone) {
			out = append(out, m.Name)
			delete(ids, m.Name)
		}
		zones[m.Name] = m.Zone
	}
	return out
}
