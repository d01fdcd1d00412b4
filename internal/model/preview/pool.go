package preview

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// poolChange says which entries of a pool differ, and which nodes get another image by that.
type poolChange struct {
	entries  string
	reimaged []string
	// unsure says that some of them are known only from the record, which also has former nodes.
	unsure bool
}

func (p poolChange) describe(c *plan.FieldChange) {
	c.Effect, c.Machines, c.Note = plan.EffectNow, nil, p.entries
	if len(p.reimaged) == 0 {
		return
	}
	c.Effect, c.Note = plan.EffectReboot, p.entries+"; another image for "+phrase.SomeNames(p.reimaged)
	if p.unsure {
		c.Note += ", if still in the cluster"
	} else {
		c.Machines = new(len(p.reimaged))
	}
}

// unseenNodes returns by group the nodes of the record whose groups have named no machine, and are not known to be empty.
func unseenNodes(rec cluster.Record, seen Observed) map[string]map[string]string {
	out := map[string]map[string]string{}
	for name, n := range rec.Nodes {
		_, exists := plan.GroupNamed(rec.Spec, n.Group)
		size, known := seen.Sizes[n.Group]
		if !exists && n.Group != cluster.ControlPlaneGroup || known && size == 0 || len(seen.Addresses[n.Group]) > 0 {
			continue
		}
		if out[n.Group] == nil {
			out[n.Group] = map[string]string{}
		}
		out[n.Group][name] = ""
	}
	return out
}

// explainPool completes the changes whose effect depends on the entries of a pool.
func (p *Preview) explainPool(rec cluster.Record, seen Observed) {
	if seen.Gets == nil {
		return
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Field == cluster.PoolField {
			sure, unsure := poolplan.OtherImages(rec, *seen.Gets, seen.Addresses), poolplan.OtherImages(rec, *seen.Gets, unseenNodes(rec, seen))
			p.pool = poolChange{poolplan.PoolChanges(*seen.Had, *seen.Gets), append(sure, unsure...), len(unsure) > 0}
			p.pool.describe(c)
		} else if kept := poolplan.KeptImages(c.Field, rec.Spec, *seen.Gets, seen.Addresses); len(kept) > 0 && c.Machines != nil {
			c.Machines, c.Note = new(max(*c.Machines-len(kept), 0)), "the pool has the image of "+phrase.SomeNames(kept)
		}
	}
}

// OmitUpToDate takes the nodes out of the change of a pool that a worker has seen with their new image, as after a rollback.
func (p *Preview) OmitUpToDate(stages []upgradeplan.StagePlan) {
	p.pool.reimaged = slices.DeleteFunc(p.pool.reimaged, func(name string) bool {
		for _, s := range stages {
			for _, n := range s.Nodes {
				if n.Name == name && (s.Kind == upgradeplan.StageTalos || s.Kind == upgradeplan.StageMachines) {
					return false
				}
			}
		}
		return true
	})
	p.pool.unsure = false
	if c := p.change(cluster.PoolField); c != nil {
		p.pool.describe(c)
	}
}
