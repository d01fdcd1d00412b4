package openstack

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
)

// allowance is a quota and its use. A negative limit is none.
type allowance struct {
	Limit    int `json:"limit"`
	Used     int `json:"used"`
	Reserved int `json:"reserved"`
}

// demand is what a cluster needs of a quota at first, and at the max of its groups.
type demand struct {
	// name is that of the command openstack quota show.
	name     string
	now, max int
	// uncertain says that the cluster needs it only with anti-affinity, which Needs does not tell.
	uncertain bool
}

// demands returns what a cluster needs, in the order in which problems are shown.
func demands(n cloud.Needs, flavorOf func(name string) flavor) (out []demand) {
	add := func(name string, now, most int) {
		i := slices.IndexFunc(out, func(d demand) bool { return d.name == name })
		if i < 0 {
			i, out = len(out), append(out, demand{name: name, uncertain: name == "server-groups"})
		}
		out[i].now, out[i].max = out[i].now+now, out[i].max+most
	}
	spec := n.Infrastructure
	for _, m := range n.Machines {
		each, f := func(name string, count int) { add(name, count*m.Now, count*m.Max) }, flavorOf(m.Flavor)
		each("instances", 1)
		each("cores", f.VCPUs)
		each("ram", f.MemoryMiB)
		each("port", 1)
		if f.bootsFromVolume(m.DiskGiB, spec.VolumeType) {
			each("volumes", 1)
			each("gigabytes", m.DiskGiB)
		}
		for _, size := range m.DataGiB {
			each("volumes", 1)
			each("gigabytes", size)
		}
		switch {
		case spec.PrivateNodes:
		case spec.DirectAddresses:
			each("port", 1)
		default:
			each("floatingip", 1)
		}
		add("server-groups", (m.Now+facts.SpreadLimit-1)/facts.SpreadLimit, (m.Max+facts.SpreadLimit-1)/facts.SpreadLimit)
	}
	if n.Exists {
		return out
	}
	steps, _ := planSteps(spec) // validation names what is wrong with the spec
	names := map[string]string{
		kindNetwork: "network", kindSubnet: "subnet", kindRouter: "router", kindSecurityGroup: "security_group", kindFloatingIP: "floatingip",
		kindLoadBalancer: "load_balancer",
	}
	for _, s := range steps {
		if name := names[s.Kind]; name != "" && (s.Kind != kindSubnet || spec.Existing == nil) {
			add(name, 1, 1)
		}
		if s.Kind == kindSecurityGroup { // with those of the subnet, and two that Neutron adds
			rules := len(wantedTraffic(cloud.EnsureResourceRequest{Step: s}, "")) + 6
			add("security_group_rule", rules, rules)
		}
	}
	return out
}

// checkQuotas compares what is left of the project's quotas with what the cluster needs.
func (p *Provider) checkQuotas(ctx context.Context, n cloud.Needs) (out problems, _ error) {
	sizes, err := p.listFlavors(ctx)
	if err != nil {
		return nil, err
	}
	have, err := p.quotas(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range demands(n, func(name string) flavor {
		return append(where(sizes, func(f flavor) bool { return f.Name == name }), flavor{})[0]
	}) {
		q, known := have[d.name]
		used := q.Used + q.Reserved
		if !known || q.Limit < 0 || d.max == 0 || used+d.max <= q.Limit {
			continue
		}
		lack := cloud.AccountProblem{Later: d.now == 0 || used+d.now <= q.Limit, Uncertain: d.uncertain, Remedy: remedy.RaiseProjectQuota(d.name, used+d.max)}
		lack.Problem = fmt.Sprintf("the project's quota %s is %d, of which %d are in use, and the cluster needs %d", d.name, q.Limit, used, d.now)
		if d.max > d.now {
			lack.Problem += fmt.Sprintf(", or %d at the max of its groups", d.max)
		}
		out = append(out, lack)
	}
	return out, nil
}

// quotas returns those that the project may read, by their names.
func (c *client) quotas(ctx context.Context) (map[string]allowance, error) {
	project, err := c.project(ctx)
	if err != nil {
		return nil, err
	}
	var compute, storage struct {
		Limits struct {
			Absolute map[string]int `json:"absolute"`
		} `json:"limits"`
	}
	var network struct {
		Quota map[string]allowance `json:"quota"`
	}
	var balancing struct {
		Quota struct {
			// Balancers is null for the default, which is none unless the operator has set one.
			Balancers *int `json:"load_balancer"`
		} `json:"quota"`
	}
	for _, r := range []request{
		{to: nova, path: "limits", out: &compute},
		{to: cinder, path: "limits", out: &storage},
		{to: neutron, path: "quotas/" + project + "/details", out: &network},
		{to: octavia, path: "lbaas/quotas/" + project, out: &balancing},
	} {
		err := c.read(ctx, "read the quotas of "+r.to.kind, r.to, r.path, r.out)
		if err != nil && !withheld(err) && !fault.Is(err, fault.NotFound) && codeOf(err) != codeNoPath {
			return nil, err
		}
	}
	out := map[string]allowance{}
	for name, q := range network.Quota {
		out[name] = q
	}
	for name, keys := range map[string][2]string{
		"instances": {"maxTotalInstances", "totalInstancesUsed"}, "cores": {"maxTotalCores", "totalCoresUsed"}, "ram": {"maxTotalRAMSize", "totalRAMUsed"},
		"server-groups": {"maxServerGroups", "totalServerGroupsUsed"},
		"volumes":       {"maxTotalVolumes", "totalVolumesUsed"}, "gigabytes": {"maxTotalVolumeGigabytes", "totalGigabytesUsed"},
	} {
		for _, absolute := range []map[string]int{compute.Limits.Absolute, storage.Limits.Absolute} {
			if limit, ok := absolute[keys[0]]; ok {
				out[name] = allowance{Limit: limit, Used: absolute[keys[1]]}
			}
		}
	}
	limit := balancing.Quota.Balancers
	if limit == nil || *limit < 0 {
		return out, nil
	}
	all, err := balancers.own(ctx, c)
	out["load_balancer"] = allowance{Limit: *limit, Used: len(all)}
	return out, err
}
