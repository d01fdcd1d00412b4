package activities

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// mostHealthySettings limits a record's HealthySettings of each group.
const mostHealthySettings = 10

// nodeSettings returns for each group a short digest of what a spec says about its nodes, apart from their versions and their
// number: configs, systems and machines.
func nodeSettings(s cluster.Spec) map[string]string {
	configs := ConfigOnly(s, s)
	digest := func(group string, own ...any) string {
		shared := configs.Talos.WithImageOf(s.TalosOf(group))
		if s.Cloud.HasPool() { // it has the patches of single machines
			own = append(own, s.Cloud.Pool.SHA256)
		}
		text, _ := json.Marshal([]any{shared, configs.Network, own}) // a spec can always be encoded
		return cluster.Digest(text)[:12]
	}
	cp := configs.ControlPlane
	cp.Flavor, cp.DiskGiB = s.ControlPlane.Flavor, s.ControlPlane.DiskGiB
	planes := []any{cp}
	if oidc, name := s.Kubernetes.OIDC, s.Endpoint.DNSName; oidc != (cluster.OIDC{}) || name != "" { // records have the digests without them
		planes = append(planes, oidc, name)
	}
	out := map[string]string{cluster.ControlPlaneGroup: digest(cluster.ControlPlaneGroup, planes...)}
	for _, config := range configs.NodeGroups {
		g, _ := plan.GroupNamed(s, config.Name)
		out[g.Name] = digest(g.Name, config, plan.MachineSettings(g))
	}
	return out
}

// IsUnfinished reports whether nodes may lack what a record has.
func IsUnfinished(rec cluster.Record) bool { return rec.Pending.Has(cluster.WorkGroups) }

// IsUpgrading reports whether the unfinished change of a record is one of versions: it has a former image, or renders other manifests
// from settings that were healthy.
func IsUpgrading(rec cluster.Record) bool {
	return IsUnfinished(rec) && (len(rec.Former.Images) > 0 || rec.Pending.Has(cluster.WorkBootstrap) && FixKindOf(rec, rec.Spec) == upgradeplan.Reverts)
}

// UntouchedGroups names the groups for whose nodes neither a spec nor the unfinished change of a record has anything, apart from versions.
func UntouchedGroups(rec cluster.Record, spec cluster.Spec) []string {
	has, gets := nodeSettings(rec.Spec), nodeSettings(spec)
	return slices.DeleteFunc(plan.SortedKeys(has), func(group string) bool {
		return has[group] != gets[group] || IsUnfinished(rec) && !slices.Contains(rec.Untouched, group)
	})
}

// healthySettings returns the HealthySettings of a record's groups. A group that no change has judged counts as healthy with its
// recorded settings, if those have reached its nodes.
func healthySettings(rec cluster.Record) map[string][]string {
	out := map[string][]string{}
	for group, has := range nodeSettings(rec.Spec) {
		if known, judged := rec.HealthySettings[group]; judged {
			out[group] = known
		} else if !IsUnfinished(rec) {
			out[group] = []string{has}
		}
	}
	return out
}

// stillHealthy returns the HealthySettings of a record whose spec has changed without an effect on nodes. Otherwise any next change would count
// as the correction of an unhealthy one.
func stillHealthy(rec cluster.Record, was cluster.Spec) map[string][]string {
	out, has := maps.Clone(rec.HealthySettings), nodeSettings(rec.Spec)
	for group, had := range nodeSettings(was) {
		if i := slices.Index(out[group], had); i >= 0 {
			out[group] = slices.Replace(slices.Clone(out[group]), i, i+1, has[group])
		}
	}
	return out
}

// provenSettings returns the HealthySettings of a record whose change finishes while the nodes of some groups are not healthy.
func provenSettings(rec cluster.Record, unhealthy []string) map[string][]string {
	out := map[string][]string{}
	for group, has := range nodeSettings(rec.Spec) {
		known := rec.HealthySettings[group]
		if !slices.Contains(unhealthy, group) {
			known = append([]string{has}, plan.Except(known, []string{has})...)
		}
		out[group] = known[:min(len(known), mostHealthySettings)]
	}
	return out
}

// FixKindOf returns whether a spec reverts or corrects an earlier change of a cluster. Groups that come or go have no part in it.
func FixKindOf(rec cluster.Record, spec cluster.Spec) upgradeplan.FixKind {
	healthy, wanted, unfinished := healthySettings(rec), nodeSettings(spec), IsUnfinished(rec)
	var touches, untried, corrects bool
	for group, has := range nodeSettings(rec.Spec) {
		want, stays := wanted[group]
		if !stays || want == has && !unfinished {
			continue
		}
		touches = true
		untried = untried || !slices.Contains(healthy[group], want)
		corrects = corrects || want != has && (unfinished || !slices.Contains(healthy[group], has))
	}
	switch {
	case touches && !untried:
		return upgradeplan.Reverts
	case corrects:
		return upgradeplan.Corrects
	}
	return ""
}

// SameVersions reports whether two pins have the same versions.
func SameVersions(a, b cluster.Pinned) bool {
	return a.TalosVersion == b.TalosVersion && a.KubernetesVersion == b.KubernetesVersion && a.Schematic == b.Schematic && a.InstallerImage == b.InstallerImage
}

// ConfigOnly returns the part of a spec from which machine configs are rendered, without versions
// and without groups that other lacks.
func ConfigOnly(s, other cluster.Spec) cluster.Spec {
	documents := func(list []cluster.Source) []cluster.Source {
		var out []cluster.Source
		for _, src := range list {
			out = append(out, cluster.Source{SHA256: src.SHA256})
		}
		return out
	}
	out := cluster.Spec{
		Talos:        cluster.Talos{Patches: documents(s.Talos.Patches)},
		Kubernetes:   cluster.Kubernetes{OIDC: s.Kubernetes.OIDC},
		Endpoint:     cluster.Endpoint{DNSName: s.Endpoint.DNSName},
		Network:      cluster.Network{AdminCIDRs: s.Network.AdminCIDRs, PodMetadata: s.Network.PodMetadata, Ports: s.Network.Ports},
		ControlPlane: cluster.ControlPlane{Labels: s.ControlPlane.Labels, Patches: documents(s.ControlPlane.Patches)},
	}
	if s.IAM.IsSet() { // with any value, API servers accept the cluster's issuer
		out.IAM.Roles = cluster.RolesServiceAccounts
	}
	for _, g := range s.NodeGroups {
		if !slices.ContainsFunc(other.NodeGroups, func(o cluster.NodeGroup) bool { return o.Name == g.Name }) {
			continue
		}
		out.NodeGroups = append(out.NodeGroups, cluster.NodeGroup{
			Name: g.Name, Labels: g.Labels, Taints: g.Taints, Ports: g.Ports, Patches: documents(g.Patches),
		})
	}
	slices.SortFunc(out.NodeGroups, func(a, b cluster.NodeGroup) int { return compareText(a.Name, b.Name) })
	return out
}

func compareText(a, b string) int { return strings.Compare(a, b) }

// SameConfig reports whether the configs of two specs differ only in versions.
func SameConfig(a, b cluster.Spec) bool { return reflect.DeepEqual(ConfigOnly(a, b), ConfigOnly(b, a)) }

// SameImages reports whether two specs have the same images for the cluster and for the groups that
// both have.
func SameImages(a, b cluster.Spec) bool {
	return a.Talos.SameImage(b.Talos) && a.ControlPlane.Flavor == b.ControlPlane.Flavor &&
		!slices.ContainsFunc(a.NodeGroups, func(x cluster.NodeGroup) bool {
			return slices.ContainsFunc(b.NodeGroups, func(y cluster.NodeGroup) bool {
				return x.Name == y.Name && (x.Flavor != y.Flavor || x.Image != y.Image || !a.TalosOf(x.Name).SameImage(b.TalosOf(y.Name)))
			})
		})
}
