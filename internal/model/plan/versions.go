package plan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Versions are the versions that a cluster, or one node of it, runs.
type Versions struct {
	Talos      string `json:"talos,omitempty"`      // "v1.14.1"
	Schematic  string `json:"schematic,omitempty"`  // the Image Factory's id
	Kubernetes string `json:"kubernetes,omitempty"` // "v1.36.3"
}

// VersionRules are the rules of Talos and Kubernetes about versions, as data. An activity makes them
// from the tables of Talos' machinery, and the upgrade keeps them in its history.
type VersionRules struct {
	// Talos has one rule for each known minor, sorted.
	Talos []TalosRule `json:"talos"`
	// TalosReleases and KubernetesReleases are released versions, sorted ascending. Intermediate
	// versions of an upgrade are chosen from them.
	TalosReleases      []string `json:"talosReleases,omitempty"`
	KubernetesReleases []string `json:"kubernetesReleases,omitempty"`
	// KubernetesMax is the newest minor of Kubernetes that an upgrade is known for, such as "1.37".
	KubernetesMax string `json:"kubernetesMax,omitempty"`
}

// TalosRule is what one minor of Talos supports. Bounds are versions without
// "v"; From is included, Below is not.
type TalosRule struct {
	Minor           string `json:"minor"` // "1.14"
	KubernetesFrom  string `json:"kubernetesFrom"`
	KubernetesBelow string `json:"kubernetesBelow"`
	// HostFrom and HostBelow bound the versions of Talos that can be upgraded to this one.
	HostFrom  string `json:"hostFrom"`
	HostBelow string `json:"hostBelow"`
	// HostReason says why HostFrom is later than Talos itself demands; empty if it is not.
	HostReason string `json:"hostReason,omitempty"`
}

// Hosts says which nodes can be upgraded to a version of Talos.
func (v VersionRules) Hosts(talos string) string {
	rule, _ := v.Rule(talos)
	text := fmt.Sprintf("Talos %s can be installed on nodes from %s on", talos, rule.HostFrom)
	if rule.HostReason != "" {
		text += " (" + rule.HostReason + ")"
	}
	return text
}

// MinorLine is a minor release, such as 1.14.
type MinorLine struct{ Major, Minor uint64 }

// LineOf returns the minor version of a version.
func LineOf(v cluster.Version) MinorLine { return MinorLine{v.Major, v.Minor} }

func (l MinorLine) String() string { return fmt.Sprintf("%d.%d", l.Major, l.Minor) }

// core returns a version without its pre-release part, since the rules count v1.14.0-beta.0 as Talos
// 1.14.
func core(v cluster.Version) cluster.Version {
	v.Pre = nil
	return v
}

// CompareVersions orders two semantic versions, with or without "v". It returns false when one of them
// is not a version.
func CompareVersions(a, b string) (int, bool) {
	x, okX := cluster.ParseVersion(a)
	y, okY := cluster.ParseVersion(b)
	if !okX || !okY {
		return 0, false
	}
	return x.Compare(y), true
}

// Older reports whether version is below want. It is true for a version that cannot be read, so that
// an unknown version never counts as upgraded.
func Older(version, want string) bool {
	c, ok := CompareVersions(version, want)
	return !ok || c < 0
}

// Newer reports whether version is above want. It is false for a version that cannot be read.
func Newer(version, want string) bool {
	c, ok := CompareVersions(version, want)
	return ok && c > 0
}

// Latest returns the highest patch of a minor among releases, without pre-releases; empty when there is
// none.
func Latest(releases []string, line MinorLine) string {
	best, found := "", cluster.Version{}
	for _, s := range releases {
		v, ok := cluster.ParseVersion(s)
		if ok && LineOf(v) == line && len(v.Pre) == 0 && (best == "" || v.GT(found)) {
			best, found = "v"+v.String(), v
		}
	}
	return best
}

// Rule returns the rule for the minor of a Talos version.
func (v VersionRules) Rule(talos string) (TalosRule, bool) {
	own, ok := cluster.ParseVersion(talos)
	if !ok {
		return TalosRule{}, false
	}
	for _, known := range v.Talos {
		if m, ok := cluster.ParseVersion(known.Minor); ok && LineOf(m) == LineOf(own) {
			return known, true
		}
	}
	return TalosRule{}, false
}

// within reports whether from <= version < below, without pre-release parts. An empty bound is no
// bound.
func within(version, from, below string) bool {
	v, ok := cluster.ParseVersion(version)
	if !ok {
		return false
	}
	if b, ok := cluster.ParseVersion(from); ok && core(v).LT(core(b)) {
		return false
	}
	b, ok := cluster.ParseVersion(below)
	return !ok || core(v).LT(core(b))
}

// SupportsKubernetes reports whether a version of Talos supports one of Kubernetes; known is false when
// the rules do not have the minor of this Talos.
func (v VersionRules) SupportsKubernetes(talos, kubernetes string) (supported, known bool) {
	rule, known := v.Rule(talos)
	return known && within(kubernetes, rule.KubernetesFrom, rule.KubernetesBelow), known
}

// UpgradeableFrom reports whether a node that runs the version host can be upgraded to a version of
// Talos; known is false when the rules do not have the minor of this Talos.
func (v VersionRules) UpgradeableFrom(talos, host string) (allowed, known bool) {
	rule, known := v.Rule(talos)
	return known && within(host, rule.HostFrom, rule.HostBelow), known
}

// TalosStays is why an older Talos than a cluster has is refused, and what to do instead. Most often the spec is only out of date.
func TalosStays(has, older string) string {
	return fmt.Sprintf("never downgraded automatically; set spec.talos.version to %s. To go back instead, %s boots the other slot "+
		"of a node, and once no node runs the newer version, %s records the older one",
		has, remedy.RollBack("NAME", remedy.Node), remedy.RecordVersion("NAME", "talos", older))
}

// KubernetesStays is why an older Kubernetes than a cluster has is refused, and what to do instead.
func KubernetesStays(has string) string {
	return "Kubernetes is never downgraded, since an older one may not read the objects that a newer one stored; write " + has +
		" into spec.kubernetes.version again, or a newer version; " + string(CorrectTheSpec())
}

// CorrectTheSpec is the way out of every upgrade whose new version does not work.
func CorrectTheSpec() remedy.Remedy {
	return "if the new version does not work, correct the spec's config patches or write a newer patch release, and commit it or run: " +
		remedy.ApplyEdited(remedy.File)
}
