package poolplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// OnlyResizes reports whether a spec differs from the recorded one, and only in what makes up for a dead machine: the pool, the bounds of node
// groups, and fewer control planes.
func OnlyResizes(was, want cluster.Spec) bool {
	rest := was
	rest.Cloud.Pool, rest.NodeGroups = want.Cloud.Pool, slices.Clone(was.NodeGroups)
	rest.ControlPlane.Replicas = min(was.ControlPlane.Replicas, want.ControlPlane.Replicas)
	for i := range rest.NodeGroups {
		g := &rest.NodeGroups[i]
		if w, ok := plan.GroupNamed(want, g.Name); ok {
			g.Min, g.Max, g.Count = w.Min, w.Max, w.Count
		}
	}
	return want.Cloud.HasPool() && plan.SameSpec(rest, want) && !plan.SameSpec(was, want)
}

// LowerMins returns the min of each node group for which a spec has a lower one than the recorded.
func LowerMins(was, want cluster.Spec) map[string]int {
	out := map[string]int{}
	for _, g := range was.NodeGroups {
		if w, ok := plan.GroupNamed(want, g.Name); ok && w.Min < g.Min {
			out[g.Name] = w.Min
		}
	}
	return out
}

// MoreAlternatives returns those of each node group to which a spec only adds some. Another kind of machine needs a whole change, and so does
// a zone that the cluster's network lacks.
func MoreAlternatives(was, want cluster.Spec) map[string][]cluster.Alternative {
	zones := append([]string{"", was.Cloud.Zone}, plan.ZonesOf(plan.AsGroup(was.ControlPlane))...)
	for _, g := range was.NodeGroups {
		_, has := plan.FlavorsAndZones(g)
		zones = slices.Concat(zones, has)
	}
	out := map[string][]cluster.Alternative{}
	for _, g := range was.NodeGroups {
		w, _ := plan.GroupNamed(want, g.Name)
		added := plan.Except(w.Alternatives, g.Alternatives)
		if len(added) > 0 && len(plan.Except(g.Alternatives, w.Alternatives)) == 0 && plan.MachineSettings(g) == plan.MachineSettings(w) &&
			!slices.ContainsFunc(added, func(a cluster.Alternative) bool { return !slices.Contains(zones, a.Zone) }) {
			out[g.Name] = w.Alternatives
		}
	}
	return out
}

// OtherRepairs returns the setting repair of each group for which a spec has another one than the recorded.
func OtherRepairs(was, want cluster.Spec) map[string]string {
	out := map[string]string{}
	if want.ControlPlane.Repair != was.ControlPlane.Repair {
		out[cluster.ControlPlaneGroup] = want.ControlPlane.Repair
	}
	for _, g := range was.NodeGroups {
		if w, ok := plan.GroupNamed(want, g.Name); ok && w.Repair != g.Repair {
			out[g.Name] = w.Repair
		}
	}
	return out
}

// Resized says what a refused change has recorded.
func Resized(was, now cluster.Spec) string {
	var recorded []string
	if now.Cloud.Pool != was.Cloud.Pool {
		recorded = append(recorded, "the pool")
	}
	if len(LowerMins(was, now)) > 0 {
		recorded = append(recorded, "the lower min")
	}
	if len(MoreAlternatives(was, now)) > 0 {
		recorded = append(recorded, "the alternatives")
	}
	if len(OtherRepairs(was, now)) > 0 {
		recorded = append(recorded, "the setting repair")
	}
	if len(recorded) == 0 {
		return "nothing was changed"
	}
	return "recorded only " + strings.Join(recorded, " and ")
}

// WaysPastUnreachable continues a text with the command for each of the first unreachable nodes. One is removed if its group is too large for
// the wanted spec. The only control plane has no such command.
func WaysPastUnreachable(rec cluster.Record, want cluster.Spec, nodes []upgradeplan.UpgradeNode) string {
	const most = 3
	size := map[string]int{}
	for _, n := range nodes {
		size[n.Group]++
	}
	var out []string
	for _, n := range nodes {
		if n.Problem == "" || len(out) == most || n.Role == cluster.RoleControlPlane && size[n.Group] == 1 {
			continue
		}
		do := remedy.Replace(rec.Ref.Name, rec.UniqueName(n.Group, cluster.NodeAddress{Name: n.Name, MachineID: n.Machine}))
		if g, ok := plan.GroupNamed(want, n.Group); ok && size[n.Group] > g.Max {
			do = remedy.RemoveDead(rec.Ref.Name, n.Group, n.Machine)
			size[n.Group]--
		}
		out = append(out, fmt.Sprintf("; if %s does not come back, run: %s", n.Name, do))
	}
	return strings.Join(out, "")
}

// ChangesNodes reports whether a pool gives one of some nodes another config or image.
func ChangesNodes(was, want cluster.Pool, nodes []string) bool {
	patched := cluster.PatchedDifferently(was, want)
	return slices.ContainsFunc(nodes, func(name string) bool {
		had, _ := was.Named(name)
		gets, _ := want.Named(name)
		return slices.Contains(patched, name) || had.Schematic != gets.Schematic || had.Installer != gets.Installer
	})
}

// OneAtATime returns a strategy that changes the nodes of some groups one after the other. It is for NextNodes: the groups lose their other settings.
func OneAtATime(s upgradeplan.UpgradeStrategy, groups []string) upgradeplan.UpgradeStrategy {
	s.Groups = slices.DeleteFunc(slices.Clone(s.Groups), func(g upgradeplan.GroupStrategy) bool { return slices.Contains(groups, g.Group) })
	for _, group := range groups {
		s.Groups = append(s.Groups, upgradeplan.GroupStrategy{Group: group, MaxUnavailable: "1"})
	}
	return s
}
