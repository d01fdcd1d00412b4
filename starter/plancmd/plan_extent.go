package plancmd

import (
	"fmt"
	"math"
	"slices"

	"github.com/ichor-project/ichor/internal/model/plan"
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
