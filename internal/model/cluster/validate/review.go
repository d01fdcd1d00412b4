package validate

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Review is what the checks of a spec have found, by what follows from it.
type Review struct {
	// Problems refuse the spec.
	Problems input.Problems
	// ProblemsIfNew refuse it unless the cluster has them already, since it has to stay operable. They are recognised by their
	// reasons, so one that names a line is new again when an edit moves that line.
	ProblemsIfNew input.Problems
	// Warnings refuse nothing.
	Warnings input.Problems
}

// Add appends what another check has found, without repetitions.
func (r *Review) Add(more Review) {
	for _, list := range []struct {
		to   *input.Problems
		from input.Problems
	}{{&r.Problems, more.Problems}, {&r.ProblemsIfNew, more.ProblemsIfNew}, {&r.Warnings, more.Warnings}} {
		for _, p := range list.from {
			if !slices.Contains(*list.to, p) {
				*list.to = append(*list.to, p)
			}
		}
	}
}

// Node holds the labels and taints of a node against the rules for those of a node group. Fields are their keys. Labels
// that only worker nodes cannot set are left to ForbiddenLabel.
func Node(labels map[string]string, taints []cluster.Taint, noController bool) input.Problems {
	var out input.Problems
	add := func(what string, found input.Problems) {
		for _, p := range found {
			if p.Reason != forbiddenLabel {
				out.Add(what, "%s", p.Reason)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		var found input.Problems
		checkLabels("", map[string]string{key: labels[key]}, noController, &found)
		add("label "+key, found)
	}
	for _, t := range taints {
		var found input.Problems
		checkTaints("", []cluster.Taint{t}, &found)
		add("taint "+t.Key, found)
	}
	return out
}

// Ranges holds other ranges of pods and services against the rules for those of a spec, except for the room for
// machines, which depends on more settings.
func Ranges(s cluster.Spec, pods, services string) input.Problems {
	var out input.Problems
	s.Network.PodCIDR, s.Network.ServiceCIDR = pods, services
	checkNetwork(s.Network, 0, s.Cloud.HasPool(), &out)
	return out
}

// OwnNodeNames is the reason why a patch cannot name a node.
const OwnNodeNames = "sets a host name, but Ichor names the nodes itself (NAME-GROUP-ID), and the cloud controller manager finds them by it; remove it"
