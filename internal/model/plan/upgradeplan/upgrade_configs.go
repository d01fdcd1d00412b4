package upgradeplan

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// EarlyConfig is a change of machine configs that comes before a stage of Talos or Kubernetes.
type EarlyConfig struct {
	// Before are the versions after that stage.
	Before plan.Versions `json:"before"`
	// Wanted says that nodes get the wanted configs. Otherwise they keep theirs, with Patches.
	Wanted bool `json:"wanted,omitempty"`
	// Patches take the place of those with these digests. They lack the settings that the stage refuses.
	Patches map[string]cluster.Source `json:"patches,omitempty"`
	Reason  string                    `json:"reason,omitempty"`
}

// Configs returns a spec with the machine configs that nodes have in a stage, given the spec before it. A stage of Talos or Kubernetes changes none.
func (s Stage) Configs(before, wanted cluster.Spec) cluster.Spec {
	switch {
	case s.Early != nil && !s.Early.Wanted:
		return withPatches(before, s.Early.Patches)
	case s.Installs():
		return before
	}
	return WithConfigs(before, wanted)
}

// Installs reports whether a stage is one of Talos or Kubernetes.
func (s Stage) Installs() bool { return s.Kind == StageTalos || s.Kind == StageKubernetes }

// WithConfigs returns a spec with all that another one says about machine configs, apart from versions. Groups that the other lacks stay as they are.
func WithConfigs(spec, of cluster.Spec) cluster.Spec {
	had := spec.Talos.References
	spec.Talos.Patches, spec.Network.AdminCIDRs, spec.Cloud.Pool = of.Talos.Patches, of.Network.AdminCIDRs, of.Cloud.Pool
	spec.ControlPlane.Patches, spec.ControlPlane.Labels, spec.Network.PodMetadata = of.ControlPlane.Patches, of.ControlPlane.Labels, of.Network.PodMetadata
	spec.Talos.References, spec.Network.Ports = of.Talos.References, of.Network.Ports
	spec.Kubernetes.OIDC, spec.Endpoint.DNSName = of.Kubernetes.OIDC, of.Endpoint.DNSName
	spec.IAM, spec.NodeGroups = of.IAM, slices.Clone(spec.NodeGroups)
	for i := range spec.NodeGroups {
		g := &spec.NodeGroups[i]
		if other, ok := plan.GroupNamed(of, g.Name); ok {
			g.Patches, g.Labels, g.Taints, g.Ports = other.Patches, other.Labels, other.Taints, other.Ports
		} else if len(g.Patches) > 0 && len(had) > 0 { // they keep their references
			spec.Talos.References = plan.SortedSet(slices.Concat(spec.Talos.References, had))
		}
	}
	return spec
}

func withPatches(spec cluster.Spec, by map[string]cluster.Source) cluster.Spec {
	replace := func(list *[]cluster.Source) {
		*list = slices.Clone(*list)
		for i, p := range *list {
			(*list)[i] = cmp.Or(by[p.SHA256], p)
		}
	}
	replace(&spec.Talos.Patches)
	replace(&spec.ControlPlane.Patches)
	spec.NodeGroups = slices.Clone(spec.NodeGroups)
	for i := range spec.NodeGroups {
		replace(&spec.NodeGroups[i].Patches)
	}
	return spec
}

// EarlyStage returns the stage for a change of configs, while the oldest nodes run some versions and the record has others. It changes neither.
func EarlyStage(e EarlyConfig, oldest, record plan.Versions) Stage {
	s := Stage{Kind: StageConfig, From: oldest, To: record, Early: &e, Reason: e.Reason}
	if plan.Newer(record.Kubernetes, oldest.Kubernetes) { // a config has the versions of Kubernetes, and nodes keep newer ones
		s.To.Kubernetes, s.Record = oldest.Kubernetes, record
	}
	return s
}

// WithEarlyConfigs returns stages with those for early changes of configs. The wanted configs come only once. record has the recorded versions.
func WithEarlyConfigs(stages []Stage, early []EarlyConfig, record plan.Versions) []Stage {
	var out []Stage
	left, moved := slices.Clone(early), false
	for _, s := range stages {
		if i := slices.IndexFunc(left, func(e EarlyConfig) bool { return e.Before == s.To }); i >= 0 && s.Installs() && !moved {
			out, moved = append(out, EarlyStage(left[i], s.From, record)), left[i].Wanted
			left = slices.Delete(left, i, i+1)
		}
		if s.Kind != StageConfig || !moved {
			out, record = append(out, s), s.Recorded()
		}
	}
	return out
}

// WithEarlyConfigs returns a plan with the stages of the function with this name. They list each of some nodes that lacks its final config.
func (p UpgradePlan) WithEarlyConfigs(early []EarlyConfig, record plan.Versions, nodes []UpgradeNode, s UpgradeStrategy) UpgradePlan {
	if len(early) == 0 || len(p.Stages) == 0 {
		return p
	}
	had := p.Stages
	stages := WithEarlyConfigs(p.Steps(), early, record)
	p.Stages = nil
	for _, stage := range stages {
		if i := slices.IndexFunc(had, func(l StagePlan) bool { return l.Stage == stage }); i >= 0 {
			p.Stages = append(p.Stages, had[i])
			continue
		}
		items := RolloutOrder(stage, nodes, s)
		for i, item := range items {
			items[i].Reboots = slices.ContainsFunc(nodes, func(n UpgradeNode) bool { return n.Machine == item.Machine && n.NeedsReboot })
		}
		p.Stages = append(p.Stages, StagePlan{Stage: stage, Nodes: items, Batches: MinBatches(items, s)})
	}
	return p
}

// Steps returns the stages of a plan without their nodes.
func (p UpgradePlan) Steps() (out []Stage) {
	for _, l := range p.Stages {
		out = append(out, l.Stage)
	}
	return out
}

// LowestByGroup returns the LowestVersions of each group, without schematics.
func LowestByGroup(nodes []UpgradeNode) map[string]plan.Versions {
	out := map[string]plan.Versions{}
	for _, n := range nodes {
		if _, known := out[n.Group]; !known {
			v := LowestVersions(slices.DeleteFunc(slices.Clone(nodes), func(o UpgradeNode) bool { return o.Group != n.Group }), "")
			out[n.Group] = plan.Versions{Talos: v.Talos, Kubernetes: v.Kubernetes}
		}
	}
	return out
}

// Reached returns the Talos and the Kubernetes of the oldest nodes of a group in a stage, given those before the upgrade. Nothing is downgraded.
func (s Stage) Reached(has plan.Versions) plan.Versions {
	v := s.From
	if s.Installs() {
		v = s.To
	}
	newest := func(a, b string) string {
		if plan.Newer(b, a) {
			return b
		}
		return a
	}
	return plan.Versions{Talos: newest(v.Talos, has.Talos), Kubernetes: newest(v.Kubernetes, has.Kubernetes)}
}
