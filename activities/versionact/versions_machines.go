package versionact

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// FormerMachines returns the ids of the machines to replace: those of a flavor or an image, or in a zone, that the
// change takes from their group, or that an earlier one has taken and the record says is due. It takes the word of the
// cloud, which also knows machines that a group has adopted.
func FormerMachines(rec cluster.Record, want cluster.Spec, machines []cloud.Machine) []string {
	withdrawn := append(plan.Withdrawn(rec.Spec, want), rec.Pending...)
	var out []string
	var planes []cloud.Machine
	for _, m := range machines {
		if plan.IsFormer(want, withdrawn, plan.MachineTraits{Group: m.Ref.Owner.Group, Flavor: m.Flavor, Zone: m.Zone, Image: m.ImageID}) {
			out = append(out, m.Ref.ID)
		} else if m.Ref.Owner.Group == cluster.ControlPlaneGroup && m.State != cloud.MachineDeleting {
			planes = append(planes, m)
		}
	}
	if slices.Contains(withdrawn, cluster.Work{Kind: cluster.WorkSpread, Group: cluster.ControlPlaneGroup}) {
		out = append(out, crowded(want.ControlPlane, planes)...)
	}
	return plan.SortedSet(out)
}

// crowded returns the ids of the control planes that have to leave their zones. The newest stay, since they may have other new settings.
func crowded(want cluster.ControlPlane, planes []cloud.Machine) (ids []string) {
	slices.SortStableFunc(planes, func(a, b cloud.Machine) int { return b.CreatedAt.Compare(a.CreatedAt) })
	zones := make([]string, len(planes))
	for i, m := range planes {
		zones[i] = m.Zone
	}
	for _, i := range plan.ExcessInZones(want, zones) {
		ids = append(ids, planes[i].Ref.ID)
	}
	return ids
}

// moreMachines are those that a change needs beside the present ones: new control planes, the first machines of new
// groups, and as many of each group as are replaced at the same time, since the new ones come first.
func moreMachines(was, want cluster.Spec, replaced []string, have []cloud.Machine, s upgradeplan.UpgradeStrategy) []cloud.MachineNeeds {
	needs := cloudact.NeedsOf("", want).Machines
	sizeOf := func(group string) (n int) {
		for _, m := range have {
			if m.Ref.Owner.Group == group {
				n++
			}
		}
		return n
	}
	// An upgrade that was stopped may have added some that the record does not count.
	planes := want.ControlPlane.Replicas - max(was.ControlPlane.Replicas, sizeOf(cluster.ControlPlaneGroup))
	if planes >= 0 && slices.Contains(replaced, cluster.ControlPlaneGroup) {
		planes++ // they are replaced one by one, after the missing ones have joined
	}
	needs[0].Now, needs[0].Max = planes, planes
	for i, g := range want.NodeGroups {
		if _, existed := plan.GroupNamed(was, g.Name); !existed {
			continue
		}
		more := 0
		if slices.Contains(replaced, g.Name) {
			size := sizeOf(g.Name)
			more = min(upgradeplan.MaxUnavailable(s, g.Name, size), max(size, 1))
		}
		needs[i+1].Now, needs[i+1].Max = more, more
	}
	return slices.DeleteFunc(needs, func(m cloud.MachineNeeds) bool { return m.Now <= 0 })
}

// checkCloud returns an error if the cloud, or the account, cannot give a cluster what its wanted spec adds. more are
// the additional machines. hint is added to a lack of them.
func checkCloud(ctx context.Context, p cloud.Provider, rec cluster.Record, want cluster.Spec, more []cloud.MachineNeeds, hint string) error {
	infrastructure := cloudact.InfrastructureSpec(rec.Ref, want)
	if infra, ok := p.(cloud.Infrastructure); ok { // it refuses zones that the cluster cannot have
		if _, err := infra.PlanInfrastructure(infrastructure); err != nil {
			return err
		}
	}
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return err
	}
	if problems := append(cloudact.UnknownFlavors(want, flavors), cloudact.TooSmall(rec.Spec, want, flavors)...); len(problems) > 0 {
		return fault.Wrap(fault.Invalid, "check flavors", problems)
	}
	asker, ok := p.(cloud.AccountChecker)
	if !ok || len(more) == 0 {
		return nil
	}
	infrastructure.LoadBalancer = nil // which the cluster has
	needs := cloud.Needs{Infrastructure: infrastructure, Machines: more, Exists: true}
	if catalog.Of(want.Cloud).Installs {
		needs.Targets = cloudact.TargetsOf(want, cluster.Pinned{}) // the stage decides which version they get
	}
	lacks, err := asker.CheckAccount(ctx, needs)
	if err != nil {
		return err
	}
	var problems activities.ProblemList
	for _, l := range lacks {
		if !l.Later && !l.Uncertain {
			problems.Add(l.Field, "%s", l.Text())
		}
	}
	if len(problems) == 0 {
		return nil
	}
	if hint != "" {
		problems.Add(cluster.PoolField, "%s", hint)
	}
	return fault.Wrap(fault.Invalid, "check the account", problems)
}

// checkMachines returns the groups whose nodes a change reinstalls in place and the Room of those that it replaces, or an error if it cannot get
// the machines that it needs.
func checkMachines(ctx context.Context, p cloud.Provider, rec cluster.Record, want cluster.Spec, patches patchEffects, have []cloud.Machine,
	s upgradeplan.UpgradeStrategy,
) (inPlace []string, room map[string]int, err error) {
	replaced := slices.Concat(patches.replaced, plan.ReplacedGroups(rec.Spec, want))
	groups, former := slices.Concat(replaced, patches.renewed), FormerMachines(rec, want, have) // with those that an earlier change has left
	for _, m := range have {
		if slices.Contains(former, m.Ref.ID) {
			groups = append(groups, m.Ref.Owner.Group)
		}
	}
	sources, err := cloudact.SourcesOf(ctx, p, rec, want, groups, have)
	if err != nil {
		return nil, nil, err
	}
	for _, g := range s.Groups {
		if g.Surge > 0 {
			groups = append(groups, g.Group)
		}
	}
	if room, err = cloudact.RoomOf(ctx, p, rec.Ref.Name, want, groups, have); err != nil {
		return nil, nil, err
	}
	hint := ""
	for _, group := range plan.SortedKeys(sources) {
		if source := sources[group]; source.InPlace {
			inPlace = append(inPlace, group)
		} else if source.Lacks != "" && slices.Contains(replaced, group) {
			hint = cmp.Or(hint, fmt.Sprintf("the nodes of group %s cannot be reinstalled in place: counting their machines, it %s", group, source.Lacks))
		}
	}
	replaced = slices.DeleteFunc(replaced, func(group string) bool {
		byRestore := group == cluster.ControlPlaneGroup && catalog.Of(want.Cloud).Resets && !want.AddsControlPlanes()
		return byRestore || slices.Contains(inPlace, group)
	})
	return inPlace, room, checkCloud(ctx, p, rec, want, moreMachines(rec.Spec, want, replaced, have, s), hint)
}
