package talosversion

import (
	"fmt"
	"slices"
	"sync"

	"github.com/siderolabs/go-kubernetes/kubernetes/upgrade"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
)

// The tables are asked version by version, because they are not public as data:
// for each minor of Talos from firstMinor on that machinery knows. Minors and
// patches of all versions stay below these bounds for years.
const (
	firstMinor = 12
	mostMinors = 64
	mostPatch  = 128
)

// etcdUpgrades has the minors of Talos that bring a new minor of etcd, with the first Talos whose etcd can be upgraded to that.
// Talos' own tables leave this out.
//
// Source: etcd's upgrade guide, and DefaultEtcdVersion of each Talos. v1.13.0 has etcd 3.6.9.
var etcdUpgrades = map[string]struct{ from, reason string }{
	"1.14": {"1.13.1", "its etcd 3.7 needs 3.6.11 or later on all members"},
}

// VersionRules makes the rules about versions from machinery's tables and from the
// Kubernetes upgrade paths that Talos' makers publish, for the Talos minors that
// machinery knows, 1.12 at least. talosReleases is what Factory.Releases returned.
// KubernetesReleases are the newest known patches of each minor up to the highest known
// one.
func VersionRules(talosReleases []string) plan.VersionRules {
	rules := plan.VersionRules{TalosReleases: talosReleases, Talos: slices.Clone(talosRules())}
	for minor := range uint64(mostMinors) {
		version := fmt.Sprintf("1.%d.0", minor)
		if path, err := upgrade.NewPath(version, version); err == nil && path.IsSupported() {
			rules.KubernetesReleases = append(rules.KubernetesReleases, outdated.NewestKubernetes(minor))
			rules.KubernetesMax = fmt.Sprintf("1.%d", minor)
		}
	}
	return rules
}

// talosRules asks the tables once, since that takes thousands of calls.
var talosRules = sync.OnceValue(func() (out []plan.TalosRule) {
	for minor := firstMinor; minor < mostMinors; minor++ {
		if rule, ok := ruleOf(minor); ok {
			out = append(out, rule)
		}
	}
	return out
})

// ruleOf asks the tables about one minor.
func ruleOf(minor int) (plan.TalosRule, bool) {
	target, err := Of(minor, 0)
	if err != nil {
		return plan.TalosRule{}, false
	}
	rule := plan.TalosRule{Minor: fmt.Sprintf("1.%d", minor)}
	rule.KubernetesFrom, rule.KubernetesBelow = bounds(func(m, p int) bool {
		v, err := compatibility.ParseKubernetesVersion(fmt.Sprintf("1.%d.%d", m, p))
		return err == nil && v.SupportedWith(target) == nil
	})
	rule.HostFrom, rule.HostBelow = bounds(func(m, p int) bool {
		host, err := Of(m, p)
		return err == nil && target.UpgradeableFrom(host) == nil
	})
	if etcd, ok := etcdUpgrades[rule.Minor]; ok {
		rule.HostFrom, rule.HostReason = etcd.from, etcd.reason
	}
	return rule, rule.KubernetesFrom != "" && rule.HostFrom != ""
}

// bounds returns the first version that holds and the one after the last. A range
// that ends with the patches of a minor ends before the next minor.
func bounds(holds func(minor, patch int) bool) (from, below string) {
	for minor := range mostMinors {
		if !holds(minor, 0) && !holds(minor, mostPatch-1) {
			continue // every range spans several minors
		}
		for patch := range mostPatch {
			if !holds(minor, patch) {
				continue
			}
			if from == "" {
				from = fmt.Sprintf("1.%d.%d", minor, patch)
			}
			below = fmt.Sprintf("1.%d.%d", minor, patch+1)
			if patch == mostPatch-1 {
				below = fmt.Sprintf("1.%d.0", minor+1)
			}
		}
	}
	return from, below
}
