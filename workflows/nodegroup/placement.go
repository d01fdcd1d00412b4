package nodegroup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// placementOptions are the group's own flavor in its zones, and then its alternatives. An empty flavor is the group's own.
func (l *memberList) placementOptions() []cluster.Placement {
	own := plan.ZonesOf(cluster.NodeGroup{Zone: l.in.Zone, Zones: l.in.Zones})
	out := []cluster.Placement{{Zones: own}}
	for _, a := range l.in.Alternatives {
		o := cluster.Placement{Flavor: a.Flavor, Zones: own}
		if a.Zone != "" {
			o.Zones = []string{a.Zone}
		}
		out = append(out, o)
	}
	return out
}

// place gives a member a place before its machine is created, unless it has one that the group still offers.
func (l *memberList) place(m *api.Member) {
	offers := func(o cluster.Placement) bool { return o.Flavor == m.Flavor && slices.Contains(o.Zones, m.Zone) }
	if !l.placesBySlot && !slices.ContainsFunc(l.placementOptions(), offers) {
		l.choosePlace(m)
	}
}

// placeElsewhere gives a member another place after its own had no capacity, and reports whether one was left.
func (l *memberList) placeElsewhere(m *api.Member) bool {
	if l.placesBySlot {
		left := m.Alternative < l.lastAlternative()
		m.Alternative = min(m.Alternative+1, l.lastAlternative())
		return left
	}
	m.SoldOut = append(slices.Clone(m.SoldOut), plan.Place{Flavor: m.Flavor, Zone: m.Zone})
	return l.choosePlace(m)
}

// choosePlace gives a member the best place beside the other members, and reports whether there is one.
func (l *memberList) choosePlace(m *api.Member) bool {
	replaced := map[string]bool{}
	for _, o := range l.state.Members {
		replaced[o.For] = replaced[o.For] || !o.Leaving()
	}
	var spread plan.Spread
	for _, o := range l.state.Members {
		var c plan.ZoneCount
		if o != m && !o.Leaving() && !o.Kept && !o.HasNoMachine() && !replaced[o.ID] {
			c.Staying = 1
		}
		if o.Ready() && !o.Kept {
			c.Ready = 1
		} else if !o.NotReady.IsZero() && !o.Kept && o.Lease == nil {
			c.Broken = 1
		}
		spread.Add(o.Zone, c)
	}
	for _, f := range l.state.FailedStarts {
		spread.Add(f.Zone, plan.ZoneCount{Broken: 1})
	}
	p, ok := spread.Place(l.placementOptions(), m.SoldOut, m.Near)
	if ok {
		m.Flavor, m.Zone = p.Flavor, p.Zone
	}
	return ok
}

// flavorAndZone returns the place of a member.
func (l *memberList) flavorAndZone(m *api.Member) (flavor, zone string) {
	if l.placesBySlot {
		flavor, zone = l.placeOfSlot(m)
		return cmp.Or(flavor, l.in.Flavor), zone
	}
	return cmp.Or(m.Flavor, l.in.Flavor), cmp.Or(m.Zone, l.placementOptions()[0].Zones[0])
}

const (
	// failedStartsLast is how long a machine that did not become ready counts against its zone. It outlasts the pauses between attempts.
	failedStartsLast = 3 * time.Hour
	maxFailedStarts  = 32
)

// noteFailedStart records that the group gives up on the new machine of a member, if there is one.
func (l *memberList) noteFailedStart(now time.Time, m *api.Member) {
	if all := l.state.FailedStarts; m.CloudID != "" && !m.Lost {
		l.state.FailedStarts = append(slices.Clone(all[max(0, len(all)+1-maxFailedStarts):]), api.FailedStart{Zone: m.Zone, At: now})
	}
}

// forgetFailedStarts forgets those that are old, or whose zone has a ready node.
func (l *memberList) forgetFailedStarts(now time.Time) {
	l.state.FailedStarts = slices.DeleteFunc(l.state.FailedStarts, func(f api.FailedStart) bool {
		return now.Sub(f.At) > failedStartsLast || l.findMember(func(m *api.Member) bool { return m.Zone == f.Zone && m.Ready() && !m.Kept }) != nil
	})
}

// placeOfSlot is the place of a member in runs that began before runbook.Release3. Members of neighbouring slots start in different
// zones, and each tries all zones in turn, then the alternatives.
func (l *memberList) placeOfSlot(m *api.Member) (flavor, zone string) {
	zones := l.placementOptions()[0].Zones
	if i := m.Alternative - len(zones); i >= 0 && i < len(l.in.Alternatives) {
		return l.in.Alternatives[i].Flavor, cmp.Or(l.in.Alternatives[i].Zone, zones[m.Slot%len(zones)])
	}
	return "", zones[(m.Slot+min(m.Alternative, len(zones)-1))%len(zones)]
}

// lastAlternative is the highest Member.Alternative.
func (l *memberList) lastAlternative() int {
	return max(len(l.in.Zones), 1) + len(l.in.Alternatives) - 1
}

// takeOverPlaces gives members the places that a run from before runbook.Release3 has left in their slots. A create that may have been
// sent is so repeated as it was. The zone of a machine is a guess, since the group's zones may have changed since its create.
func (l *memberList) takeOverPlaces() {
	for _, m := range l.state.Members {
		flavor, zone := l.placeOfSlot(m)
		if m.Zone == "" && (m.CloudID != "" || m.Phase == api.MemberCreating || m.Evidence.Unanswered) {
			m.Zone, l.state.ZonesGuessed = zone, l.state.ZonesGuessed || len(l.in.Zones) > 1
		}
		m.Flavor, m.Alternative = cmp.Or(m.Flavor, flavor), 0
	}
}

// confirmZones asks the cloud for the zones that takeOverPlaces has guessed. After an error the next comparison does.
func (c *comparison) confirmZones(ctx workflow.Context) {
	if !c.state.ZonesGuessed {
		return
	}
	machines, err := runbook.Call(ctx, &c.Caller, c.Short("find the zones of machines"), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: c.in.Cloud, Owner: c.owner()})
	for _, machine := range machines {
		if m := c.member(machine.Ref.ID); m != nil && m.CloudID == machine.Ref.Cloud {
			m.Zone = cmp.Or(machine.Zone, m.Zone)
		}
	}
	c.state.ZonesGuessed = err != nil
}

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
