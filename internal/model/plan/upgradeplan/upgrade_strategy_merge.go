package upgradeplan

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// StrategyOverride is what flags, a strategy file or the input of a workflow say about the strategy of one operation.
type StrategyOverride struct {
	Strategy UpgradeStrategy
	// Cleared are the paths of the fields that are given as false, 0 or empty, such as "windows" or "groups[0].force".
	Cleared []string
	// Replace ignores the spec's updates.
	Replace bool
	// Lose is the consent to the loss of local volumes, which no spec has.
	Lose []string
}

// Complete is the override for a strategy that was merged already. One that says nothing is the spec's.
func Complete(s UpgradeStrategy) StrategyOverride {
	return StrategyOverride{Strategy: s, Replace: !s.IsZero()}
}

// StrategyOf returns the strategy of a spec.
func StrategyOf(s cluster.Spec) UpgradeStrategy { return StrategyOverride{}.Over(s, cluster.Record{}) }

// ClearedFields returns StrategyOverride.Cleared for a strategy and the fields of the document that it was read from. A null counts as absent.
func ClearedFields(s UpgradeStrategy, written input.Positions) []string {
	text, _ := json.Marshal(s) // it has only texts, numbers and lists
	set, _ := decode.Into(text, &UpgradeStrategy{})
	var out []string
	for path := range written {
		if _, has := set[path]; !has && !written.Empty(path) {
			out = append(out, path)
		}
	}
	slices.Sort(out)
	return out
}

// Over returns the strategy of an operation: the spec's updates, with the fields of the override. Groups and gates are merged by name, and
// those of the override come first, so that their paths stay. The record has the drain options of groups that the spec has lost.
// Complete(result) gives the same result again.
func (o StrategyOverride) Over(spec cluster.Spec, rec cluster.Record) UpgradeStrategy {
	out := o.Strategy
	if !o.Replace {
		out = o.merge(spec, rec)
	}
	if out.IsZero() && spec.Updates != nil && !spec.Updates.IsZero() {
		out.MaxUnavailable = "1" // the default; without any field it would be the spec's again
	}
	AcceptStage(&out)
	return out
}

func (o StrategyOverride) merge(spec cluster.Spec, rec cluster.Record) UpgradeStrategy {
	var out UpgradeStrategy
	if spec.Updates != nil {
		out = *spec.Updates
	}
	given := o.Strategy
	override(&out.MaxUnavailable, given.MaxUnavailable, o.clears("maxUnavailable"))
	override(&out.Canary, given.Canary, o.clears("canary"))
	override(&out.Soak, given.Soak, o.clears("soak") || o.clears("canary"))
	override(&out.FailureBudget, given.FailureBudget, o.clears("failureBudget"))
	override(&out.Approve, given.Approve, o.clears("approve"))
	override(&out.DrainTimeout, given.DrainTimeout, o.clears("drainTimeout"))
	override(&out.Stable, given.Stable, o.clears("stable"))
	override(&out.SingleControlPlane, given.SingleControlPlane, o.clears("singleControlPlane"))
	if len(given.Windows) > 0 || o.clears("windows") {
		out.Windows = append([]Window(nil), given.Windows...)
	}
	var groups []GroupStrategy
	for i, g := range given.Groups {
		groups = append(groups, o.mergeGroup(i, groupStrategy(spec, rec, g.Group)))
	}
	out.Groups = withOthers(groups, out.Groups, o.clears("groups"), func(g GroupStrategy) string { return g.Group })
	out.Gates = withOthers(given.Gates, out.Gates, o.clears("gates"), func(g Gate) string { return g.Name })
	return out
}

// mergeGroup returns the settings of a group with the fields of the override's entry i. Of surge and maxUnavailable, which exclude each
// other, the given one counts.
func (o StrategyOverride) mergeGroup(i int, out GroupStrategy) GroupStrategy {
	given := o.Strategy.Groups[i]
	clears := func(field string) bool { return o.clears(fmt.Sprintf("groups[%d].%s", i, field)) }
	override(&out.MaxUnavailable, given.MaxUnavailable, clears("maxUnavailable") || given.Surge > 0)
	override(&out.Surge, given.Surge, clears("surge") || given.MaxUnavailable != "")
	override(&out.Force, given.Force, clears("force"))
	override(&out.DeleteEmptyDir, given.DeleteEmptyDir, false)
	override(&out.DeleteLocalVolumes, given.DeleteLocalVolumes, clears("deleteLocalVolumes"))
	override(&out.Grace, given.Grace, clears("grace"))
	return out
}

// groupStrategy returns the spec's settings for a group, or the recorded drain options of one that is being removed.
func groupStrategy(spec cluster.Spec, rec cluster.Record, name string) GroupStrategy {
	out, named := spec.Updates.Of(name)
	if !named && name != cluster.ControlPlaneGroup && !slices.ContainsFunc(spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name }) {
		d := rec.DrainOf(name)
		out = GroupStrategy{Force: d.Force, DeleteEmptyDir: d.DeleteEmptyDir, DeleteLocalVolumes: d.DeleteLocalVolumes, Grace: d.Grace}
	}
	out.Group = name
	return out
}

func (o StrategyOverride) clears(path string) bool { return slices.Contains(o.Cleared, path) }

// override sets a field if it is given.
func override[T comparable](field *T, given T, cleared bool) {
	var zero T
	if given != zero || cleared {
		*field = given
	}
}

// withOthers returns the given items, and those of the spec that have other names.
func withOthers[T any](given, ofSpec []T, cleared bool, name func(T) string) []T {
	out := append([]T(nil), given...)
	for _, item := range ofSpec {
		if !cleared && !slices.ContainsFunc(given, func(g T) bool { return name(g) == name(item) }) {
			out = append(out, item)
		}
	}
	return out
}
