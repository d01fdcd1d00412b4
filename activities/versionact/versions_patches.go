package versionact

import (
	"context"
	"path"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// patchEffects is what the patches of a spec mean for the machines of a cluster.
type patchEffects struct {
	// renewed are the groups that the spec or an unfinished change renews, and replaced those in which it may replace a machine.
	renewed, replaced []string
	// trials has the live.GroupConfig.Trial of the groups and nodes that have one.
	trials map[string]string
}

// checkPatches returns the effects of the patches of a spec. Errors: Invalid if they change what the cluster has to keep.
func (v *Versions) checkPatches(ctx context.Context, rec cluster.Record, want cluster.Spec, machines []cloud.Machine) (out patchEffects, err error) {
	groups, err := v.Configs.Patches(ctx, rec, want, existing{Versions: v, rec: rec, machines: machines})
	if refused := live.RefusedConfigs(groups); len(refused) > 0 {
		return out, fault.Wrap(fault.Invalid, "check the patches", activities.ProblemList(refused))
	}
	for _, id := range rec.GroupWorkflows {
		if group := path.Base(id); slices.Contains(rec.Pending, cluster.Work{Kind: cluster.WorkPatches, Group: group}) {
			out.renewed = append(out.renewed, group)
		}
	}
	for _, g := range groups {
		if g.Replaces != nil {
			out.renewed = append(out.renewed, g.Group)
		}
		if g.Replaces.Any() {
			out.replaced = append(out.replaced, g.Group)
		}
		if g.Trial != "" {
			if out.trials == nil {
				out.trials = map[string]string{}
			}
			out.trials[g.Subject()] = g.Trial
		}
	}
	out.renewed = plan.SortedSet(out.renewed)
	return out, err
}

// existing implements ExistingCluster.
type existing struct {
	*Versions
	rec      cluster.Record
	machines []cloud.Machine
}

func (e existing) Object(ctx context.Context, key string) (secrets.Value, error) {
	return e.Store.Object(ctx, e.rec.Ref, key)
}

func (e existing) Document(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	return e.Store.Body(ctx, e.rec.Ref, src.Ref, src.SHA256)
}

func (e existing) Running(ctx context.Context, group string) map[string]secrets.Value {
	bundle, err := e.Object(ctx, e.rec.Pinned.Bundle)
	if err != nil {
		return nil // no node can be asked
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	configs := make([]secrets.Value, len(e.machines))
	_ = attempt.Each(e.machines, func(i int, m cloud.Machine) (err error) { // a node that does not answer has none
		if m.Ref.Owner.Group == group && m.Address() != "" {
			configs[i], err = e.Machines.Config(ctx, bundle, m.Address())
		}
		return err
	})
	out := map[string]secrets.Value{}
	for i, m := range e.machines {
		if m.Ref.Owner.Group == group {
			out[m.Name] = configs[i]
		}
	}
	return out
}
