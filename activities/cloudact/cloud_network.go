package cloudact

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// PlanNetworkChangeInput is a cluster and its next spec.
type PlanNetworkChangeInput struct {
	Ref  cluster.Ref  `json:"ref"`
	Spec cluster.Spec `json:"spec"`
	// Close removes the access of earlier administrators. They keep it while nodes change.
	Close bool `json:"close,omitempty"`
}

// PlanNetworkChangeResult lists the steps to ensure, in their order.
type PlanNetworkChangeResult struct {
	Record cluster.Record `json:"record"`
	Steps  []cloud.Step   `json:"steps,omitempty"`
}

// PlanNetworkChange returns the steps by which a cluster's network changes for a spec:
// resources that the recorded spec lacks, such as the subnet of another zone, rules that
// admit administrators, and existing networks, which no listing shows. Address ranges are
// recorded before they are opened, so that a later run can close them if the spec never
// becomes the cluster's. Safe to repeat. A cloud without infrastructure has no steps.
func (c *Cloud) PlanNetworkChange(ctx context.Context, in PlanNetworkChangeInput) (PlanNetworkChangeResult, error) {
	defer attempt.Heartbeat(ctx, "planning the network")()
	var out PlanNetworkChangeResult
	p, _, err := c.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return out, err
	}
	out.Record, err = activities.SwapRecord(ctx, c.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if in.Close {
			return false, nil
		}
		open := plan.Except(in.Spec.Network.AdminCIDRs, rec.Spec.Network.AdminCIDRs)
		all := plan.SortedSet(slices.Concat(rec.Former.Admins, open))
		changed := !slices.Equal(all, rec.Former.Admins)
		rec.Former.Admins = all
		return changed, nil
	})
	if err != nil {
		return out, err
	}
	infra, ok := p.(cloud.Infrastructure)
	if !ok {
		return out, nil
	}
	rec := out.Record
	want := InfrastructureSpec(in.Ref, in.Spec)
	want.Ports = rec.Spec.AllPorts() // they follow the record, so that a change that is never recorded leaves none open
	if in.Close {
		// No sweep looks for one once the record has no former ranges.
		if err := reach.RemoveTalosListener(ctx, p, rec, c.Timing.Poll); err != nil {
			return out, err
		}
		want.FormerCIDRs = plan.Except(rec.Former.Admins, in.Spec.Network.AdminCIDRs)
	} else {
		want.AllowedCIDRs = plan.SortedSet(slices.Concat(want.AllowedCIDRs, rec.Spec.Network.AdminCIDRs, rec.Former.Admins))
	}
	// Without allowed ranges here, every rule that admits administrators differs.
	had := InfrastructureSpec(in.Ref, rec.Spec)
	had.AllowedCIDRs = nil
	there, err := infra.PlanInfrastructure(had)
	if err != nil {
		return out, err
	}
	steps, err := infra.PlanInfrastructure(want)
	if err != nil {
		return out, err
	}
	for _, s := range steps {
		if in.Spec.Network.Existing.Has(s.Name) || !slices.ContainsFunc(there, func(o cloud.Step) bool { return reflect.DeepEqual(o, s) }) {
			out.Steps = append(out.Steps, s)
		}
	}
	return out, nil
}
