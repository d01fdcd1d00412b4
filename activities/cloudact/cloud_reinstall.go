package cloudact

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// PrepareReplacementInput names a node of a cluster on a pool.
type PrepareReplacementInput struct {
	Ref     cluster.Ref `json:"ref"`
	Group   string      `json:"group"`
	Machine string      `json:"machine"` // machine id
}

// ReplacementSource says where the next machine of a node comes from. It is zero if the pool has a free one, or the node has no machine to lose.
type ReplacementSource struct {
	// InPlace says that there is no free one, and that its group can take its own machine again.
	InPlace bool `json:"inPlace,omitempty"`
	// Lacks says why there is neither.
	Lacks string `json:"lacks,omitempty"`
}

// PrepareReplacement finds out where the next machine of a node comes from. If that is its own, it reserves it for its group. It sends nothing
// to a machine. Safe to repeat.
func (c *Cloud) PrepareReplacement(ctx context.Context, in PrepareReplacementInput) (out ReplacementSource, err error) {
	defer attempt.Heartbeat(ctx, "reading the machines of the pool")()
	rec, _, err := activities.ReadRecord(ctx, c.Store, in.Ref)
	if err != nil {
		return out, err
	}
	p, _, err := activities.OpenAs[interface {
		cloud.Provider
		cloud.AccountChecker
		cloud.Retaker
	}](ctx, c.Clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return out, err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: in.Ref, Group: in.Group})
	i := slices.IndexFunc(machines, func(m cloud.Machine) bool { return m.Ref.ID == in.Machine && m.State == cloud.MachineRunning })
	if err != nil || i < 0 {
		return out, err
	}
	out, err = poolCapacity{p, rec.Ref.Name, rec.Spec, rec.Pinned}.source(ctx, in.Group, 0, []string{in.Machine})
	if err != nil || !out.InPlace {
		return out, err
	}
	if err := activities.NewRenderer(c.Store, c.Configs, rec, secrets.Value{}).CheckSecrets(ctx, in.Group, machines[i].Name); fault.Is(err, fault.Invalid) {
		return ReplacementSource{Lacks: "has none that would get a config: " + err.Error()}, nil
	} else if err != nil {
		return out, err
	}
	return out, p.Reserve(ctx, machines[i].Ref)
}

// poolCapacity asks a pool what the groups of a spec can take.
type poolCapacity struct {
	pool    cloud.AccountChecker
	cluster string
	spec    cluster.Spec
	pinned  cluster.Pinned
}

// source returns where the replacements of some machines of a group come from, after the group has taken the missing ones.
func (s poolCapacity) source(ctx context.Context, group string, missing int, machines []string) (ReplacementSource, error) {
	why, err := s.lacks(ctx, group, missing+1, nil)
	if err != nil || why == "" {
		return ReplacementSource{}, err
	}
	why, err = s.lacks(ctx, group, missing+len(machines), machines)
	return ReplacementSource{InPlace: err == nil && why == "", Lacks: why}, err
}

// lacks returns why a group cannot take n machines of any of its flavors after some have been given back; empty if it can.
func (s poolCapacity) lacks(ctx context.Context, group string, n int, retakes []string) (why string, err error) {
	needs := NeedsOf(s.cluster, s.spec)
	needs.Exists, needs.Retakes, needs.Targets = true, retakes, TargetsOf(s.spec, s.pinned)
	i := slices.IndexFunc(needs.Machines, func(m cloud.MachineNeeds) bool { return needs.Targets[m.Field].Group == group })
	if i < 0 { // the group is being removed
		return "", nil
	}
	need := needs.Machines[i]
	for _, place := range s.spec.Placements(group) {
		need.Now, need.Flavor, need.Zones = n, place.Flavor, place.Zones
		needs.Machines = []cloud.MachineNeeds{need}
		problems, err := s.pool.CheckAccount(ctx, needs)
		problems = slices.DeleteFunc(problems, func(p cloud.AccountProblem) bool { return p.Uncertain })
		if err != nil || len(problems) == 0 {
			return "", err
		}
		why = cmp.Or(why, problems[0].Problem)
	}
	return why, nil
}

// leastReinstalled is how many control planes there must be for one to be reinstalled: etcd needs both of two.
const leastReinstalled = 3

// SourcesOf returns where the replacements of some groups come from, by group. It is empty on a cloud.
func SourcesOf(ctx context.Context, p cloud.Provider, rec cluster.Record, want cluster.Spec, groups []string, have []cloud.Machine,
) (map[string]ReplacementSource, error) {
	pool, ok := p.(cloud.AccountChecker)
	if !ok || !p.Capabilities().Pool {
		return nil, nil
	}
	out := map[string]ReplacementSource{}
	for _, group := range plan.SortedSet(groups) {
		var running []string
		size := 0
		for _, m := range have {
			if m.Ref.Owner.Group != group {
				continue
			}
			if size++; m.State == cloud.MachineRunning {
				running = append(running, m.Ref.ID)
			}
		}
		planes := group == cluster.ControlPlaneGroup
		least := want.ControlPlane.Replicas
		if !planes {
			had, _ := plan.GroupNamed(rec.Spec, group)
			gets, _ := plan.GroupNamed(want, group)
			least = min(had.Min, gets.Min)
		}
		if len(running) == 0 || planes && least < leastReinstalled {
			continue
		}
		var err error
		// The stage decides which version they get.
		if out[group], err = (poolCapacity{pool, rec.Ref.Name, want, cluster.Pinned{}}).source(ctx, group, max(least-size, 0), running); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// RoomOf returns for each machine of some groups how many machines its zone has for that group, counting at most one free one. Each replacement
// frees the machine for the next, so the zone of the last ends with the spare: zones stay even if those with most room come last. It leaves out
// groups with a spare in each zone, and is empty on a cloud.
func RoomOf(ctx context.Context, p cloud.Provider, name string, want cluster.Spec, groups []string, have []cloud.Machine) (map[string]int, error) {
	pool, ok := p.(cloud.AccountChecker)
	if !ok || !p.Capabilities().Pool {
		return nil, nil
	}
	out, all, targets := map[string]int{}, NeedsOf(name, want), TargetsOf(want, cluster.Pinned{})
	for _, need := range all.Machines {
		target, zones := targets[need.Field], need.Zones
		if len(zones) < 2 || !slices.Contains(groups, target.Group) {
			continue
		}
		spares, room := cloud.Needs{Infrastructure: all.Infrastructure, Exists: true, Targets: map[string]cloud.Target{}}, map[string]int{}
		for _, zone := range zones {
			need.Field, need.Zones, need.Now = zone, []string{zone}, 1
			spares.Machines, spares.Targets[zone], room[zone] = append(spares.Machines, need), target, 1
		}
		full, err := pool.CheckAccount(ctx, spares)
		if err != nil {
			return nil, err
		}
		if full = slices.DeleteFunc(full, func(p cloud.AccountProblem) bool { return p.Uncertain }); len(full) == 0 {
			continue
		}
		for _, zone := range full {
			room[zone.Field] = 0
		}
		own := slices.DeleteFunc(slices.Clone(have), func(m cloud.Machine) bool {
			return m.Ref.Owner.Group != target.Group || !slices.Contains(zones, m.Zone)
		})
		for _, m := range own {
			room[m.Zone]++
		}
		for _, m := range own {
			out[m.Ref.ID] = room[m.Zone]
		}
	}
	return out, nil
}
