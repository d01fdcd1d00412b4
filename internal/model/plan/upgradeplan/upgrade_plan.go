// Package upgradeplan decides the stages of an upgrade, the order of its nodes, and when each may begin.
package upgradeplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// UpgradePlan is what an upgrade would do.
type UpgradePlan struct {
	Stages []StagePlan `json:"legs,omitempty"`
	// Refusals are all reasons why the upgrade cannot begin. Stages are shown beside them as far as
	// they are known.
	Refusals []plan.Refusal `json:"refusals,omitempty"`
	// Changes are the other settings of the cluster that change.
	Changes []plan.SettingChange `json:"changes,omitempty"`
	// InPlace are the groups whose nodes are reinstalled on their own machines, since the pool has no free one.
	InPlace []string `json:"inPlace,omitempty"`
	// Unchanged are the names of nodes that no stage changes, sorted.
	Unchanged []string `json:"unchanged,omitempty"`
}

// StagePlan is a stage and the nodes that need it, in order.
type StagePlan struct {
	Stage
	Nodes []RolloutNode `json:"nodes,omitempty"`
	// Batches is the least number of nodes that are changed one after another. It is the length of the
	// stage in units of the time that one node takes.
	Batches int `json:"rounds"`
}

// PlanUpgrade plans an upgrade of nodes as they were last seen. from has the versions of the record,
// which count where no node answers. The plan is empty when the wanted state is reached. Stages that no
// node needs are left out, except the last one of Kubernetes while the record has an older version: it
// also applies the bootstrap manifests. Workers whose machines are replaced are in earlier stages only if
// their kubelets have to follow. No stage records an older version than from has, except a wanted Talos.
func PlanUpgrade(from, to plan.Versions, nodes []UpgradeNode, configChanged bool, rules plan.VersionRules, s UpgradeStrategy) UpgradePlan {
	final := cmp.Or(to.Kubernetes, from.Kubernetes)
	at := currentVersions(from, to, StageNodes(Stage{}, nodes, final))
	asked := to
	to = withDefaults(at, to)
	stages, refusals := PlanStages(at, to, configChanged, rules)
	if len(refusals) == 0 {
		stages = withMachines(withManifests(withVariants(stages, at, nodes), from.Kubernetes, to), to, nodes)
		stages = withRecord(stages, from, withDefaults(from, asked), nodes, rules)
	}
	p := UpgradePlan{Refusals: slices.Concat(refusals, recordRefusals(from, at, asked), nodeRefusals(nodes, at, to))}
	touched := map[string]bool{}
	then := slices.Clone(nodes) // as the stages before leave them
	for _, stage := range stages {
		items := RolloutOrder(stage, StageNodes(stage, then, final), s)
		manifests := stage.Kind == StageKubernetes && stage.To.Kubernetes == to.Kubernetes
		if len(items) == 0 && !manifests {
			continue
		}
		// Without a stage of their own, the wanted configs come with the next version of Kubernetes.
		configures := stage.Kind == StageConfig || stage.Kind == StageKubernetes && !configChanged
		for j, item := range items {
			touched[item.Machine] = true
			i := slices.IndexFunc(then, func(n UpgradeNode) bool { return n.Machine == item.Machine })
			if configures {
				items[j].Reboots, then[i].NeedsReboot = then[i].NeedsReboot, false
			}
			if stage.Kind == StageKubernetes && then[i].Former {
				then[i].Kubelet = stage.To.Kubernetes // it may be left out from here on
			}
		}
		p.Stages = append(p.Stages, StagePlan{Stage: stage, Nodes: items, Batches: MinBatches(items, s)})
	}
	for _, n := range nodes {
		if !touched[n.Machine] {
			p.Unchanged = append(p.Unchanged, n.Name)
		}
	}
	slices.Sort(p.Unchanged)
	return p
}

// currentVersions returns the lowest versions that nodes run, and those of the record where no node
// answers.
func currentVersions(from, to plan.Versions, nodes []UpgradeNode) plan.Versions {
	seen := LowestVersions(nodes, to.Schematic)
	if seen.Talos != "" {
		from.Talos = seen.Talos
	}
	if seen.Talos != "" && to.Schematic != "" {
		from.Schematic = seen.Schematic
	}
	if seen.Kubernetes != "" {
		from.Kubernetes = seen.Kubernetes
	}
	return from
}

// withVariants adds a first stage when nodes lack the schematic of their group and no other stage installs Talos.
func withVariants(stages []Stage, at plan.Versions, nodes []UpgradeNode) []Stage {
	if !slices.ContainsFunc(nodes, func(n UpgradeNode) bool { return n.LacksVariant }) ||
		slices.ContainsFunc(stages, func(l Stage) bool { return l.Kind == StageTalos }) {
		return stages
	}
	what := "a group's schematic"
	if slices.ContainsFunc(nodes, func(n UpgradeNode) bool { return n.LacksVariant && n.Variant != "" }) {
		what = "a machine's image"
	}
	return slices.Insert(stages, 0, Stage{Kind: StageTalos, From: at, To: at, Reason: what + " is installed like an upgrade of Talos"})
}

// WithGroupSchematics returns a spec whose groups have the schematics and extensions that a wanted one gives them.
func WithGroupSchematics(spec, want cluster.Spec) cluster.Spec {
	spec.NodeGroups = slices.Clone(spec.NodeGroups)
	for i, g := range spec.NodeGroups {
		if w, ok := plan.GroupNamed(want, g.Name); ok {
			spec.NodeGroups[i] = g.WithTalos(w.Talos())
		}
	}
	return spec
}

// withManifests adds a stage for Kubernetes, before that of machine configs, when all nodes run the
// wanted version and the record does not have it yet: the bootstrap manifests may be missing.
func withManifests(stages []Stage, record string, to plan.Versions) []Stage {
	if !plan.Newer(to.Kubernetes, record) || slices.ContainsFunc(stages, func(l Stage) bool { return l.Kind == StageKubernetes }) {
		return stages
	}
	before := to
	before.Kubernetes = record
	at := len(stages)
	if at > 0 && stages[at-1].Kind == StageConfig {
		at--
	}
	return slices.Insert(stages, at, Stage{
		Kind: StageKubernetes, From: before, To: to,
		Reason: "all nodes run this version, and its bootstrap manifests may not be applied yet",
	})
}

// withMachines adds a last stage when machines were made of former settings.
func withMachines(stages []Stage, to plan.Versions, nodes []UpgradeNode) []Stage {
	if !slices.ContainsFunc(nodes, func(n UpgradeNode) bool { return n.Former }) {
		return stages
	}
	return append(stages, Stage{
		Kind: StageMachines, From: to, To: to, Reason: "flavor, zone, volumes, image and networks of a machine cannot change, so the machines are replaced",
	})
}

// nodeRefusals returns what is wrong with single nodes, in the order of the rollout. at has the lowest
// running versions: if those are newer than wanted already, PlanStages has refused the upgrade for it.
func nodeRefusals(nodes []UpgradeNode, at, to plan.Versions) []plan.Refusal {
	sorted := slices.Clone(nodes)
	slices.SortFunc(sorted, compareNodes)
	var out []plan.Refusal
	add := func(n UpgradeNode, kind plan.RefusalKind, format string, args ...any) {
		out = append(out, plan.Refusal{Field: n.Name, Kind: kind, Reason: fmt.Sprintf(format, args...)})
	}
	for _, n := range sorted {
		if n.Problem != "" {
			add(n, plan.RefusedUnknown, "its state is not known: %s", n.Problem)
			continue
		}
		if _, ok := cluster.ParseVersion(n.Talos); !ok && to.Talos != "" {
			add(n, plan.RefusedUnknown, "its version of Talos is not known (%q)", n.Talos)
		}
		if plan.Newer(n.Talos, to.Talos) && !plan.Newer(at.Talos, to.Talos) {
			add(n, plan.RefusedDowngrade, "it runs Talos %s and %s is older: %s", n.Talos, to.Talos, plan.TalosStays(n.Talos, to.Talos))
		}
		var unknown, ahead []string
		for _, name := range Components(n.Role) {
			v := n.Component(name)
			if _, ok := cluster.ParseVersion(v); !ok && to.Kubernetes != "" {
				unknown = append(unknown, name)
			}
			if plan.Newer(v, to.Kubernetes) && !plan.Newer(at.Kubernetes, to.Kubernetes) {
				ahead = append(ahead, name+" "+v)
			}
		}
		if len(unknown) > 0 {
			add(n, plan.RefusedUnknown, "its versions of %s are not known", strings.Join(unknown, ", "))
		}
		if len(ahead) > 0 {
			add(n, plan.RefusedDowngrade, "it runs %s and %s is older: never downgraded; ask for the version that it runs, by --kubernetes or in the file; %s",
				strings.Join(ahead, ", "), to.Kubernetes, plan.CorrectTheSpec())
		}
	}
	return out
}

// MinBatches returns the least number of nodes that a rollout changes one after another when none
// fails. Control planes and the canary are changed alone, workers as many at once as MaxUnavailable
// allows.
func MinBatches(items []RolloutNode, s UpgradeStrategy) int {
	controlPlanes, workers := splitByRole(items)
	n := len(controlPlanes)
	for i, group := range splitByGroup(workers) {
		left := len(group)
		limit := MaxUnavailable(s, group[0].Group, max(group[0].GroupSize, left))
		if i == 0 && s.Canary {
			n, left = n+1, left-1
		}
		n += (left + limit - 1) / limit
	}
	return n
}
