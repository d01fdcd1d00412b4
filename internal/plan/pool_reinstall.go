package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// OnlyResizes reports whether a spec differs from the recorded one, and only in what makes up for a dead machine: the pool, the bounds of node
// groups, and fewer control planes.
func OnlyResizes(was, want cluster.Spec) bool {
	rest := was
	rest.Cloud.Pool, rest.NodeGroups = want.Cloud.Pool, slices.Clone(was.NodeGroups)
	rest.ControlPlane.Replicas = min(was.ControlPlane.Replicas, want.ControlPlane.Replicas)
	for i := range rest.NodeGroups {
		g := &rest.NodeGroups[i]
		if w, ok := groupNamed(want, g.Name); ok {
			g.Min, g.Max, g.Count = w.Min, w.Max, w.Count
		}
	}
	return want.Cloud.HasPool() && SameSpec(rest, want) && !SameSpec(was, want)
}

// LowerMins returns the min of each node group for which a spec has a lower one than the recorded.
func LowerMins(was, want cluster.Spec) map[string]int {
	out := map[string]int{}
	for _, g := range was.NodeGroups {
		if w, ok := groupNamed(want, g.Name); ok && w.Min < g.Min {
			out[g.Name] = w.Min
		}
	}
	return out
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
func OneAtATime(s UpgradeStrategy, groups []string) UpgradeStrategy {
	s.Groups = slices.DeleteFunc(slices.Clone(s.Groups), func(g GroupStrategy) bool { return slices.Contains(groups, g.Group) })
	for _, group := range groups {
		s.Groups = append(s.Groups, GroupStrategy{Group: group, MaxUnavailable: "1"})
	}
	return s
}
