package plancmd

import (
	"fmt"
	"math"
	"slices"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
)

// extent lists what a plan does, each with the number of machines that it affects at most.
func (p Plan) extent() map[string]int {
	out := map[string]int{}
	for _, c := range p.Changes {
		n := math.MaxInt
		if c.Machines != nil {
			n = *c.Machines
		}
		if c.Effect != plan.EffectNone {
			out[fmt.Sprintln("field", c.Field, c.To, c.Effect)] = n
		}
	}
	for _, c := range p.Configs {
		if c.Reboots {
			out["reboot "+c.Subject()] = 1
		}
	}
	for _, d := range p.Drift {
		if isCorrected(d) {
			out[fmt.Sprintln("drift", d.Where, d.Manifest, d.Reboots, d.Replaces)] = 1
		}
	}
	for _, c := range p.Create {
		out[fmt.Sprintln("create", c.Kind, c.Name)] = c.Count
	}
	for _, o := range slices.Concat(p.Objects, p.Addons) {
		out[fmt.Sprintln("object", o.Kind, o.Namespace, o.Name, o.Change)] = 1
	}
	for _, o := range p.Removed {
		out["prune "+o] = 1
	}
	return out
}

// Exceeds reports whether a plan does something that a confirmed one does not, or to more machines.
func (p Plan) Exceeds(confirmed Plan) bool {
	limits := confirmed.extent()
	for what, n := range p.extent() {
		if n > limits[what] {
			return true
		}
	}
	return false
}

// Destroys reports whether a plan cancels a run, replaces machines or removes control planes.
func (p Plan) Destroys() bool {
	return p.Supersedes != "" || p.ReplacesMachines() || p.Removals.Has(preview.ControlPlanes)
}

// Question is what people confirm of a plan.
func (p Plan) Question() string {
	if len(p.Create) > 0 {
		return fmt.Sprintf("This creates cluster %q.", p.Cluster)
	}
	text, cloud := fmt.Sprintf("This changes cluster %q.", p.Cluster), p.Wanted.Spec.Cloud
	if p.Supersedes != "" {
		text += " It cancels the running " + p.Running.Type + "."
	}
	if p.Removals.Has(preview.ControlPlanes) {
		text += " It removes control planes."
	}
	if p.ReplacesMachines() {
		text += " It replaces machines: " + driftplan.ReplacementLoss(catalog.Of(cloud).Resets) + "."
	}
	switch {
	case len(p.InPlace) > 0:
		text += " The pool has no free machine, so " + reinstalledText + "."
	case p.ReplacesMachines() && cloud.HasPool() && !p.byWorker:
		text += " If the pool has no free machine, " + reinstalledText + "."
	}
	return text
}
