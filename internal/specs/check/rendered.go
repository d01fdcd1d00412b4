package check

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// reviewRendered tries the patches, also if the rest of the spec has problems, so that one answer has them all.
func reviewRendered(c cluster.Cluster, opt Options, known input.Problems) validate.Review {
	bodies := map[string][]byte{}
	for field, docs := range patchesOf(opt.sources(c), opt.Bodies) {
		if len(docs) > 0 {
			bodies[field] = opt.Bodies[field]
		}
	}
	// The addresses of machines cannot be judged without their network.
	isStatic := func(m cluster.PoolMachine) bool { return m.StaticAddress != "" }
	if all := opt.pool.Spec.Machines; len(all) > 0 && !known.Has("spec.network.cidr") && (len(bodies) > 0 || slices.ContainsFunc(all, isStatic)) {
		bodies[cluster.PoolField] = opt.Bodies[cluster.PoolField]
	}
	if opt.Patches == nil || len(bodies) == 0 || slices.ContainsFunc([]string{"spec.talos.version", "spec.talos.contract", "spec.kubernetes"}, known.Has) {
		return validate.Review{}
	}
	c = renderable(c, known)
	out, err := opt.Patches(c, bodies)
	if advice := adviseForms(minorNumber(c.Spec.Talos.Contract), bodies, out.Problems); len(advice) > 0 && err == nil {
		out, err = opt.Patches(c, bodies)
		out.Problems = append(advice, out.Problems...)
	}
	if err != nil {
		out.Problems.Add("spec", "the config patches cannot be checked: %v", err)
	}
	return out
}

// patchesOf returns the documents of each patch; none for one that is not at hand, or that checkBodies refuses for its form.
func patchesOf(all []cluster.NamedSource, bodies map[string][]byte) map[string][]*yaml.Node {
	out := map[string][]*yaml.Node{}
	for _, s := range all {
		if !s.IsPatch() {
			continue
		}
		out[s.Field] = nil
		if body := bodies[s.Field]; len(body) <= MaxBody && !isCloudInit(body) {
			docs, err := documents(body)
			if err == nil && !slices.ContainsFunc(docs, func(d *yaml.Node) bool { return d.Kind != yaml.MappingNode }) {
				out[s.Field] = docs
			}
		}
	}
	return out
}

// renderable returns a normalised spec without the mistakes that would keep its configs from being rendered.
func renderable(c cluster.Cluster, known input.Problems) cluster.Cluster {
	n := &c.Spec.Network
	if known.Has("metadata") {
		c.Metadata.Name = "check"
	}
	// The range for benchmarks (RFC 2544) overlaps with nothing that a patch names.
	if known.Has("spec.network.cidr") || known.Has("spec.network.existing") {
		n.CIDR, n.Existing = "198.18.0.0/16", nil
	}
	if known.Has("spec.endpoint.loadBalancer") {
		c.Spec.Endpoint.LoadBalancer = &cluster.LoadBalancer{}
	}
	if known.Has("spec.endpoint.vip") {
		c.Spec.Endpoint.VIP = ""
	}
	if known.Has("spec.network.adminCIDRs") {
		n.AdminCIDRs = nil
	}
	if known.Has("spec.network.podCIDR") || known.Has("spec.network.serviceCIDR") {
		n.PodCIDR, n.ServiceCIDR = "", ""
	}
	if known.Has("spec.network.ports") {
		n.Ports = nil
	}
	if known.Has("spec.endpoint.dnsName") {
		c.Spec.Endpoint.DNSName = ""
	}
	if known.Has("spec.controlPlane.labels") {
		c.Spec.ControlPlane.Labels = nil
	}
	c.Spec.NodeGroups = slices.Clone(c.Spec.NodeGroups)
	for i := range c.Spec.NodeGroups {
		g, field := &c.Spec.NodeGroups[i], at("spec.nodeGroups", i)
		if known.Has(field+".labels") || known.Has(field+".taints") {
			g.Labels, g.Taints = nil, nil
		}
		if known.Has(field + ".dataDisks") {
			g.DataDisks = nil
		}
		if known.Has(field + ".ports") {
			g.Ports = nil
		}
		if known.Has(field + ".name") {
			g.Name = field
		}
	}
	return c.Normalise()
}
