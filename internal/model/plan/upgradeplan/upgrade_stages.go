package upgradeplan

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// StageKind is what a stage of an upgrade changes.
type StageKind string

// Kinds of stages.
const (
	StageTalos      StageKind = "talos" // version or schematic: install, reboot
	StageKubernetes StageKind = "kubernetes"
	StageConfig     StageKind = "config"   // machine configs only
	StageMachines   StageKind = "machines" // new machines take the place of those with former settings
)

// Stage is one step of an upgrade. All nodes take it before the next one begins, and the cluster is
// in a supported state after it.
type Stage struct {
	Kind StageKind `json:"kind"`
	// From and To are what the oldest nodes run before and after. Newer ones stay as they are.
	From plan.Versions `json:"from"`
	To   plan.Versions `json:"to"`
	// Record is what the record has after it, and so what new machines get, if that differs from To.
	Record plan.Versions `json:"record,omitzero"`
	// Early is set if it changes machine configs before nodes have the wanted versions. Its To are then those that it renders them for.
	Early *EarlyConfig `json:"early,omitempty"`
	// Reason says why the stage is needed, or why it comes in this order.
	Reason string `json:"reason,omitempty"`
}

// PlanStages returns the stages that lead from the running versions to the wanted ones. After each
// of them Talos supports the Kubernetes that runs: Kubernetes goes up one minor at a time, Talos in as
// few steps as its rules allow, Talos before Kubernetes where both orders are supported, machine
// configs last. An empty field of to stays as it is. A new schematic is installed with the last Talos
// stage, or in a stage of its own.
//
// Refusals have the fields "talos" and "kubernetes". When there are any, there are no stages. Where
// nodes run different versions, from has the lowest (LowestVersions).
func PlanStages(from, to plan.Versions, configChanged bool, rules plan.VersionRules) ([]Stage, []plan.Refusal) {
	to = withDefaults(from, to)
	refusals := slices.Concat(talosRefusals(from, to, rules), kubernetesRefusals(from, to, rules))
	if len(refusals) > 0 {
		return nil, refusals
	}
	var stages []Stage
	at := from
	if from.Talos != to.Talos || from.Kubernetes != to.Kubernetes {
		g := newGrid(from, to, rules)
		path, ok := g.path()
		if !ok {
			return nil, []plan.Refusal{g.noPath()}
		}
		for i, step := range path {
			next := plan.Versions{Talos: g.talos[step.talos], Schematic: at.Schematic, Kubernetes: g.kubernetes[step.kubernetes]}
			kind := StageKubernetes
			if next.Talos != at.Talos {
				kind = StageTalos
				if next.Talos == to.Talos {
					next.Schematic = to.Schematic
				}
			}
			stages = append(stages, Stage{Kind: kind, From: at, To: next, Reason: g.reason(path[:i], step)})
			at = next
		}
	}
	if at.Schematic != to.Schematic {
		stages = schematicFirst(stages, from, to)
	}
	if configChanged {
		stages = append(stages,
			Stage{Kind: StageConfig, From: to, To: to, Reason: "machine configs change last, when the nodes run the versions that they are rendered for"})
	}
	return stages, nil
}

// schematicFirst adds a stage that installs the new schematic with the same version of Talos. It comes
// first, since it does not affect which Kubernetes is supported.
func schematicFirst(stages []Stage, from, to plan.Versions) []Stage {
	next := from
	next.Schematic = to.Schematic
	for i := range stages {
		stages[i].From.Schematic, stages[i].To.Schematic = to.Schematic, to.Schematic
	}
	return slices.Insert(stages, 0, Stage{
		Kind: StageTalos, From: from, To: next,
		Reason: "another schematic is installed like an upgrade of Talos",
	})
}

// withDefaults fills the empty fields of to from from, and takes the spelling of from for equal
// versions.
func withDefaults(from, to plan.Versions) plan.Versions {
	if c, ok := plan.CompareVersions(from.Talos, to.Talos); to.Talos == "" || ok && c == 0 {
		to.Talos = from.Talos
	}
	if c, ok := plan.CompareVersions(from.Kubernetes, to.Kubernetes); to.Kubernetes == "" || ok && c == 0 {
		to.Kubernetes = from.Kubernetes
	}
	if to.Schematic == "" {
		to.Schematic = from.Schematic
	}
	return to
}

func talosRefusals(from, to plan.Versions, rules plan.VersionRules) []plan.Refusal {
	refuse := func(kind plan.RefusalKind, format string, args ...any) []plan.Refusal {
		return []plan.Refusal{{Field: "talos", Kind: kind, Reason: fmt.Sprintf(format, args...)}}
	}
	if from.Talos == to.Talos {
		if _, known := rules.Rule(to.Talos); !known && from.Kubernetes != to.Kubernetes {
			return refuse(plan.RefusedUnknown, "this Ichor does not know Talos %s, nor which Kubernetes it runs; use a newer Ichor", shown(to.Talos))
		}
		return nil
	}
	a, okFrom := cluster.ParseVersion(from.Talos)
	b, okTo := cluster.ParseVersion(to.Talos)
	switch {
	case !okTo:
		return refuse(plan.RefusedInvalid, "%q is not a version; write it as v1.14.1", to.Talos)
	case !okFrom:
		return refuse(plan.RefusedUnknown, "the running version of Talos is not known (%q)", from.Talos)
	case b.LT(a):
		return refuse(plan.RefusedDowngrade, "Talos %s runs and %s is older: %s", from.Talos, to.Talos, plan.TalosStays(from.Talos, to.Talos))
	}
	var out []plan.Refusal
	for _, v := range []string{from.Talos, to.Talos} {
		if _, known := rules.Rule(v); !known {
			out = append(out, refuse(plan.RefusedUnknown, "this Ichor does not know Talos %s; use a newer Ichor", v)...)
		}
	}
	return out
}

func kubernetesRefusals(from, to plan.Versions, rules plan.VersionRules) []plan.Refusal {
	refuse := func(kind plan.RefusalKind, format string, args ...any) []plan.Refusal {
		return []plan.Refusal{{Field: "kubernetes", Kind: kind, Reason: fmt.Sprintf(format, args...)}}
	}
	if from.Kubernetes == to.Kubernetes {
		if _, ok := cluster.ParseVersion(to.Kubernetes); !ok && from.Talos != to.Talos {
			return refuse(plan.RefusedUnknown, "the running version of Kubernetes is not known (%q), so it is not known whether another Talos supports it",
				to.Kubernetes)
		}
		return nil
	}
	a, okFrom := cluster.ParseVersion(from.Kubernetes)
	b, okTo := cluster.ParseVersion(to.Kubernetes)
	highest, bounded := cluster.ParseVersion(rules.KubernetesMax)
	switch {
	case !okTo:
		return refuse(plan.RefusedInvalid, "%q is not a version; write it as v1.36.3", to.Kubernetes)
	case !okFrom:
		return refuse(plan.RefusedUnknown, "the running version of Kubernetes is not known (%q)", from.Kubernetes)
	case b.LT(a):
		return refuse(plan.RefusedDowngrade, "Kubernetes %s runs and %s is older: %s", from.Kubernetes, to.Kubernetes, plan.KubernetesStays(from.Kubernetes))
	case a.Major != b.Major || bounded && (b.Major > highest.Major || b.Major == highest.Major && b.Minor > highest.Minor):
		return refuse(plan.RefusedUnknown, "this Ichor knows upgrades up to Kubernetes %[2]s, not to %[1]s; use a newer Ichor", plan.LineOf(b),
			shown(rules.KubernetesMax))
	}
	var out []plan.Refusal
	for m := a.Minor + 1; m < b.Minor; m++ {
		if line := (plan.MinorLine{Major: a.Major, Minor: m}); plan.Latest(rules.KubernetesReleases, line) == "" {
			out = append(out, refuse(plan.RefusedUnknown,
				"Kubernetes is upgraded one minor at a time, and this Ichor knows no release of %s; upgrade to a patch of %s first", line, line)...)
		}
	}
	return out
}

func shown(version string) string {
	if version == "" {
		return "(none)"
	}
	return version
}
