package cluster

import (
	"maps"
	"slices"
)

// Review is what the checks of a spec have found, by what follows from it.
type Review struct {
	// Problems refuse the spec.
	Problems Problems
	// ProblemsIfNew refuse it unless the cluster has them already, since it has to stay operable. They are recognised by their
	// reasons, so one that names a line is new again when an edit moves that line.
	ProblemsIfNew Problems
	// Warnings refuse nothing.
	Warnings Problems
}

// Add appends what another check has found, without repetitions.
func (r *Review) Add(more Review) {
	for _, list := range []struct {
		to   *Problems
		from Problems
	}{{&r.Problems, more.Problems}, {&r.ProblemsIfNew, more.ProblemsIfNew}, {&r.Warnings, more.Warnings}} {
		for _, p := range list.from {
			if !slices.Contains(*list.to, p) {
				*list.to = append(*list.to, p)
			}
		}
	}
}

// CheckNode holds the labels and taints of a node against the rules for those of a node group. Fields are their keys. Labels
// that only worker nodes cannot set are left to ForbiddenLabel.
func CheckNode(labels map[string]string, taints []Taint, noController bool) Problems {
	var out Problems
	add := func(what string, found Problems) {
		for _, p := range found {
			if p.Reason != forbiddenLabel {
				out.Add(what, "%s", p.Reason)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		var found Problems
		validateLabels("", map[string]string{key: labels[key]}, noController, &found)
		add("label "+key, found)
	}
	for _, t := range taints {
		var found Problems
		validateTaints("", []Taint{t}, &found)
		add("taint "+t.Key, found)
	}
	return out
}

// CheckRanges holds other ranges of pods and services against the rules for those of a spec, except for the room for
// machines, which depends on more settings.
func (s Spec) CheckRanges(pods, services string) Problems {
	var out Problems
	s.Network.PodCIDR, s.Network.ServiceCIDR = pods, services
	s.Network.validate(0, s.Cloud.HasPool(), &out)
	return out
}

// OwnNodeNames is the reason why a patch cannot name a node.
const OwnNodeNames = "sets a host name, but Ichor names the nodes itself (NAME-GROUP-ID), and the cloud controller manager finds them by it; remove it"
