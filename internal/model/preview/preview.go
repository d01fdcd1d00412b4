// Package preview computes what another spec does to a cluster, and what of that needs consent. The command line, Git sources, custom
// resources, the worker and the console all use it. It contacts no system: callers pass what they have observed.
package preview

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Observed is what is known of a running cluster. Each part may be missing, and so are the numbers and names that follow from it.
type Observed struct {
	// Sizes are the target sizes of the groups.
	Sizes map[string]int
	// Machines are the names of the machines of each group, and CreatedWith their settings: see plan.RecountReplaced.
	Machines, CreatedWith map[string][]string
	// Addresses are those of the nodes of each group, by their names.
	Addresses map[string]map[string]string
	Documents
}

// Documents is what the patches and the pool of the wanted spec change.
type Documents struct {
	Configs []live.GroupConfig
	// Had and Gets are the pools of both specs; nil if they were not read.
	Had, Gets *cluster.Pool
}

// Contents is what changed manifests and chart values of the wanted spec change, without values that may be secrets.
type Contents struct {
	Objects []live.ObjectChange
	// Values has the changed paths by addon.
	Values map[string][]plan.SettingChange
}

// Preview is what a spec does to a ready cluster.
type Preview struct {
	// Changes are the differences by field, each with its effect.
	Changes []plan.FieldChange `json:"changes,omitempty"`
	// Configs are the paths of machine configs that changed patches change, by group.
	Configs []live.GroupConfig `json:"configs,omitempty"`
	// Removals need consent.
	Removals Removals `json:"removes,omitempty"`
	// Cautions prevent nothing.
	Cautions []plan.Refusal `json:"-"`

	// byPatches is how many of the last Changes are replacements that patches cause.
	byPatches int
	pool      poolChange
}

// Of compares the record of a ready cluster with a wanted spec, whose documents have their digests.
func Of(rec cluster.Record, want cluster.Spec, seen Observed) Preview {
	p := Preview{Configs: slices.Clone(seen.Configs), Removals: RemovalsOf(rec, want, seen.Sizes), Cautions: capacityWarnings(rec.Spec, want, seen.Sizes)}
	p.Changes = upgradeplan.WithWithdrawnTalos(plan.RecountReplaced(plan.ChangedFields(rec.Spec, want, seen.Sizes), rec.Spec, want, seen.CreatedWith), rec)
	p.Changes = slices.DeleteFunc(p.Changes, func(c plan.FieldChange) bool { return c.Field == "spec.onFailure" }) // only for creations
	p.explainGroups(rec.Spec, want, seen.Machines)
	p.explainPool(rec, seen)
	p.warnOfUntried(rec.Ref.Name, seen.Sizes)
	replaced := replacements(p.Configs)
	p.Changes, p.byPatches = poolplan.WithResets(append(p.Changes, replaced...), rec.Spec.Cloud), len(replaced)
	p.MarkWaiting(nil)
	return p
}

// Fields returns the changes without the replacements that patches cause, which depend on the nodes that answer.
func (p Preview) Fields() []plan.FieldChange { return p.Changes[:len(p.Changes)-p.byPatches] }

// Refused returns the changes that the cluster cannot make.
func (p Preview) Refused() []plan.FieldChange {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c plan.FieldChange) bool { return c.Effect != plan.EffectRefused })
}

// HasEffects reports whether a changed field does more than change the record.
func (p Preview) HasEffects() bool {
	return slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool { return c.Effect != plan.EffectNone })
}

// Replaces reports whether a change replaces machines.
func (p Preview) Replaces() bool { return slices.ContainsFunc(p.Changes, replaces) }

// MarkWaiting marks the changes that would apply at once, if the spec also changes nodes: it is not recorded before their turn. stages are
// those of a worker's plan, if there is one.
func (p *Preview) MarkWaiting(stages []upgradeplan.StagePlan) {
	rolls := len(stages) > 0 || slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool {
		grows := c.Effect == plan.EffectCreate && c.Field == "spec.controlPlane.replicas"
		return grows || c.Effect == plan.EffectConfig || c.Effect == plan.EffectReboot || c.Effect == plan.EffectReplace
	})
	for i, c := range p.Changes {
		atOnce := c.Field == "spec.updates" || strings.HasPrefix(c.Field, plan.LabelsField) // the run itself follows the first
		p.Changes[i].WithNodes = rolls && c.Effect == plan.EffectNow && !atOnce
	}
}
