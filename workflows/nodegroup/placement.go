package nodegroup

import (
	"cmp"
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func (g *group) flavorAndZone(m *api.Member) (flavor, zone string) {
	flavor, zone = g.in.Flavor, g.in.Zone
	turns := len(g.in.Zones)
	if turns > 0 {
		// Members of neighbouring slots start in different zones, and each tries all zones in turn.
		zone = g.in.Zones[(m.Slot+min(m.Alternative, turns-1))%turns]
	}
	if alt := m.Alternative - max(turns, 1); alt >= 0 && alt < len(g.in.Alternatives) {
		alt := g.in.Alternatives[alt]
		if turns > 0 {
			zone = g.in.Zones[m.Slot%turns]
		}
		return cmp.Or(alt.Flavor, flavor), cmp.Or(alt.Zone, zone)
	}
	return flavor, zone
}

// countPlacementOptions is the number of combinations of flavor and zone that createMember
// may try.
func (g *group) countPlacementOptions() int { return max(len(g.in.Zones), 1) + len(g.in.Alternatives) }

func (g *group) subnetsOf(zone string) []string {
	out := slices.Clone(g.in.Subnets)
	for _, s := range g.in.ZoneSubnets {
		if s.Zone == zone {
			out = append(out, s.ID)
		}
	}
	return out
}

// ensurePlacementGroup returns the cloud's id of a placement group and creates it if
// needed.
func (c *creator) ensurePlacementGroup(ctx workflow.Context, d *runbook.Caller, index int) (string, error) {
	i := slices.IndexFunc(c.state.Shards, func(s *api.Shard) bool { return s.Index == index })
	if i < 0 {
		c.state.Shards = append(c.state.Shards, &api.Shard{Index: index})
		i = len(c.state.Shards) - 1
	}
	shard := c.state.Shards[i]
	if shard.ID != "" {
		return shard.ID, nil
	}
	step, err := c.placementStep(ctx, d, index)
	if err != nil {
		return "", err
	}
	r, err := runbook.Ensure(ctx, d, &shard.Evidence, runbook.ResourceTry(d, c.in.Cloud, cloud.EnsureResourceRequest{Owner: c.owner(), Step: step}))
	if err != nil {
		return "", err
	}
	shard.ID = r.ID
	return r.ID, nil
}

// placementStep asks the cloud provider how a placement group is created.
func (c *creator) placementStep(ctx workflow.Context, d *runbook.Caller, shard int) (cloud.Step, error) {
	return runbook.Call(ctx, d, c.Short(fmt.Sprintf("plan placement group %d", shard)), runbook.A.Cloud.GetPlacementStep,
		cloudact.PlacementStepInput{Cloud: c.in.Cloud, Owner: c.owner(), Zone: c.in.Zone, Shard: shard})
}

// deletePlacementGroups deletes the placement groups. If the whole cluster is deleted, its workflow
// deletes those that are known, and here only creates without an answer are resolved.
func (c *creator) deletePlacementGroups(ctx workflow.Context, whole bool) error {
	shards := slices.DeleteFunc(slices.Clone(c.state.Shards), func(s *api.Shard) bool { return (s.ID == "" || whole) && !s.Evidence.Unanswered })
	// At the same time, so that they share their lists.
	return runbook.ForEach(ctx, "delete placement groups", maxParallelDeletes, shards, c.deletePlacementGroup)
}

func (c *creator) deletePlacementGroup(ctx workflow.Context, shard *api.Shard) error {
	step, err := c.placementStep(ctx, &c.Caller, shard.Index)
	if err != nil {
		return err
	}
	return runbook.RemoveResource(ctx, &c.Caller, c.in.Cloud, cloud.EnsureResourceRequest{Owner: c.owner(), Step: step}, &shard.Evidence)
}
