package check

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// withPoolRules corrects the problems of a spec by whether its provider takes machines from a pool. What does not apply to that
// provider has no other problems.
func withPoolRules(s cluster.Spec, opt Options, known input.Problems) input.Problems {
	k, ok := catalog.In(opt.clouds(), s.Cloud.Provider)
	var own input.Problems
	switch {
	case !ok:
	case k.Pool:
		own = append(needsOfPool(s), notOnPool(s)...)
		known = slices.DeleteFunc(known, func(p input.Problem) bool {
			return p.Field == "spec.cloud.credentials" || p.Field == "spec.cloud.zone" && s.Cloud.Zone == ""
		})
	default:
		if s.Cloud.HasPool() {
			own.Add(cluster.PoolField, "is not for %s, which creates its machines; remove it, or set provider: %s", k.Name, catalog.Machines().Name)
		}
		if s.Endpoint.VIP != "" {
			own.Add("spec.endpoint.vip", "is not for %s, whose networks do not move addresses between machines; use loadBalancer or address", k.Name)
		}
	}
	return own.With(known)
}

func needsOfPool(s cluster.Spec) (p input.Problems) {
	if !s.Cloud.HasPool() {
		p.Add(cluster.PoolField, "is required: the file that lists the machines, for example {file: pool.yaml}")
	}
	if s.Network.CIDR == "" {
		p.Add("spec.network.cidr", "is required: the network in which the machines have their addresses, for example 192.168.1.0/24")
	}
	if e := s.Endpoint; e.VIP == "" && e.Address == "" && e.LoadBalancer == nil {
		p.Add("spec.endpoint", "needs vip, an unused address in spec.network.cidr that the control planes share, or address, that of your own load balancer")
	}
	return p
}

// notOnPool refuses the settings of clouds. A normalised spec has the default of diskGiB.
func notOnPool(s cluster.Spec) (p input.Problems) {
	refuse := func(given bool, field, why string) {
		if given {
			p.Add(field, "does not apply to a pool, %s", why)
		}
	}
	const builtin = "which has no cloud controller manager; remove it"
	refuse(s.Cloud.Credentials != "", "spec.cloud.credentials", "whose machines need none in maintenance mode; remove it")
	refuse(s.Network.Existing != nil, "spec.network.existing", "whose network Ichor never creates; write its range into spec.network.cidr")
	refuse(s.Network.PrivateNodes, "spec.network.privateNodes", "whose machines have the addresses that you give them; remove it")
	refuse(s.Endpoint.LoadBalancer != nil, "spec.endpoint.loadBalancer", "which has none; use vip, or address for a load balancer of your own")
	refuse(s.CloudControllerManager == cluster.ControllerBuiltin, "spec.cloudControllerManager", builtin)
	for i, m := range s.Manifests {
		refuse(m.IsBuiltin(), at("spec.manifests", i)+".builtinFor", builtin)
	}
	group := func(field string, g cluster.NodeGroup) {
		refuse(g.DiskGiB != 0 && g.DiskGiB != cluster.DefaultDiskGiB, field+".diskGiB", "where Talos takes the whole disk of a machine; remove it")
		refuse(len(g.Tags) > 0, field+".tags", "whose machines have no tags; use labels")
		refuse(g.Spot, field+".spot", "which has no spot instances; remove it")
		refuse(g.Image != "", field+".image", "whose machines install Talos from the Image Factory; use extensions or schematic")
		refuse(len(g.Networks) > 0, field+".networks", "whose machines get further networks by config patches; remove it")
	}
	group("spec.controlPlane", cluster.NodeGroup{DiskGiB: s.ControlPlane.DiskGiB, Tags: s.ControlPlane.Tags})
	for i, g := range s.NodeGroups {
		group(at("spec.nodeGroups", i), g)
	}
	return p
}

// PoolProblems returns the problems of the file of a pool as those of the spec that names it.
func PoolProblems(file string, err error) (out input.Problems) {
	inner, _ := errors.AsType[input.Problems](err)
	for _, p := range inner {
		out.Add(cluster.PoolField, "in %s, %s", cmp.Or(file, "the pool"), p)
	}
	return out
}

// reviewPool holds the pool against the spec, if the caller has it. The result has the patches of its machines among the bodies.
func reviewPool(c cluster.Cluster, opt Options, known input.Problems) (validate.Review, Options) {
	var out validate.Review
	body, ok := opt.Bodies[cluster.PoolField]
	if !ok || known.Has(cluster.PoolField) {
		return out, opt
	}
	pool, err := decode.StoredPool(body)
	if err != nil {
		return validate.Review{Problems: PoolProblems(c.Spec.Cloud.Pool.File, err)}, opt
	}
	for _, m := range pool.Spec.Machines {
		if vip := c.Spec.Endpoint.VIP; vip != "" && (vip == m.Address || vip == m.StaticAddress) {
			out.ProblemsIfNew.Add("spec.endpoint.vip", "is the address of %s in the pool; choose one that no machine has, outside the range of DHCP", m.Name)
		}
	}
	out.Problems = known.With(enoughMachines(c.Spec, pool))[len(known):]
	opt.Bodies, opt.machines, opt.pool = maps.Clone(opt.Bodies), machinePatches(c.Spec, pool), pool
	for _, s := range opt.machines {
		if s.Source.Inline != "" {
			opt.Bodies[s.Field] = []byte(s.Source.Inline)
		}
	}
	return out, opt
}

// machinePatches returns the patches of the machines that the groups of a spec may take. Others may be for other clusters.
func machinePatches(s cluster.Spec, pool cluster.Pool) (out []cluster.NamedSource) {
	first := map[string]int{}
	for _, k := range s.NodeKinds(pool) {
		for i := range k.Machine.Patches {
			field := k.Machine.PatchField(i)
			if j, twice := first[field]; twice {
				out[j].Role = k.Role // the rules for worker nodes, which come last, include the others
				continue
			}
			first[field] = len(out)
			out = append(out, cluster.NamedSource{Field: field, Role: k.Role, Source: &k.Machine.Patches[i]})
		}
	}
	return out
}

// stock counts the machines of a pool by flavor and zone.
type stock map[[2]string]int

// take removes up to n machines that serve one of some zones, first those that serve no other, and returns their number.
func (s stock) take(flavor string, zones []string, n int) (taken int) {
	for _, zone := range append(slices.Clone(zones), "") {
		some := min(n-taken, s[[2]string{flavor, zone}])
		s[[2]string{flavor, zone}] -= some
		taken += some
	}
	return taken
}

// enoughMachines finds flavors that the pool lacks, and groups for whose initial sizes it is too small even if no other cluster uses it.
func enoughMachines(s cluster.Spec, pool cluster.Pool) (p input.Problems) {
	left, flavors := stock{}, map[string]bool{}
	for _, m := range pool.Spec.Machines {
		left[[2]string{m.Flavor, m.Zone}]++
		flavors[m.Flavor] = true
	}
	type demand struct {
		field, size  string
		places       []cluster.Placement
		wants, taken int
	}
	all := []*demand{{field: "spec.controlPlane", size: "replicas", places: s.Placements(cluster.ControlPlaneGroup), wants: s.ControlPlane.Replicas}}
	for i, g := range s.NodeGroups {
		d := &demand{field: at("spec.nodeGroups", i), size: "count", places: s.Placements(g.Name), wants: max(g.InitialCount(), 0)}
		if g.Count == nil {
			d.size = "min"
		}
		all = append(all, d)
	}
	// What a group needs in each of its zones comes before what it may take in any.
	for _, d := range all {
		if own := d.places[0]; len(d.places) == 1 {
			for _, zone := range own.Zones {
				d.taken += left.take(own.Flavor, []string{zone}, max(d.wants, 0)/len(own.Zones))
			}
		}
	}
	for _, d := range all {
		own, had := d.places[0], len(p)
		for j, place := range d.places {
			field := d.field
			if j > 0 {
				field = at(field+".alternatives", j-1)
			}
			if !flavors[place.Flavor] && (j == 0 || place.Flavor != own.Flavor) {
				p.Add(field+".flavor", "is not in the pool, which has %s", strings.Join(slices.Sorted(maps.Keys(flavors)), ", "))
			}
			d.taken += left.take(place.Flavor, place.Zones, max(d.wants-d.taken, 0))
		}
		if len(p) == had && d.taken < d.wants {
			p.Add(d.field+"."+d.size, "is %d, but the pool has only %d of the flavor %s left for the zone %s; add machines to the pool, or lower it",
				d.wants, d.taken, own.Flavor, strings.Join(own.Zones, " or "))
		}
	}
	return p
}
