package plancmd

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// planned is one thing that provisioning would create.
type planned struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Count  int    `json:"count"`
	Zone   string `json:"zone,omitempty"`
	Detail string `json:"detail,omitempty"`
}

// createdBy lists the resources of a new cluster.
func createdBy(c cluster.Cluster) []planned {
	c = c.Normalise()
	if c.Spec.Cloud.HasPool() {
		return append(takenBy(c.Spec), objectsOf(c.Spec)...)
	}
	s, name := c.Spec, c.Metadata.Name
	var out []planned
	image := s.Talos.Version + " with schematic " + s.Talos.Schematic
	if s.Talos.Schematic == "" {
		image = s.Talos.Version + " with " + strings.Join(s.Talos.Contents(), ", ")
		if len(s.Talos.Contents()) == 0 {
			image = s.Talos.Version + " without extensions"
		}
	}
	out = append(out,
		planned{Kind: "image", Name: "Talos " + s.Talos.Version, Count: 1, Zone: s.Cloud.Zone, Detail: image + "; shared by all clusters that use it"})
	if s.Network.Existing == nil {
		out = append(out, planned{Kind: "network", Name: name, Count: 1, Zone: s.Cloud.Zone, Detail: "private subnet " + s.Network.CIDR})
	} else {
		detail := "exists; used and never deleted"
		if s.Network.PrivateNodes {
			detail += "; machines have no public address"
		}
		out = append(out, planned{Kind: "network", Name: s.Network.Existing.Network, Count: 0, Zone: s.Cloud.Zone, Detail: detail})
	}
	limits, _ := catalog.Named(s.Cloud.Provider) // nothing for a cloud that is not known
	if s.Endpoint.LoadBalancer != nil {
		who := strings.Join(s.Network.AdminCIDRs, ", ")
		if lb := s.Endpoint.LoadBalancer; limits.OpensNodes(lb) {
			who = "any address, also on the control planes: adminCIDRs do not restrict the load balancers of the provider " + lb.Provider
		}
		if s.Endpoint.LoadBalancer.Private {
			who += "; it has no public address"
		}
		out = append(out, planned{Kind: "load balancer", Name: name + "-api", Count: 1, Zone: s.Cloud.Zone, Detail: "Kubernetes API, port 6443, for " + who})
	} else {
		moves := ""
		if _, err := netip.ParseAddr(s.Endpoint.Address); err == nil {
			moves = "; it can never change, while a host name could point to another load balancer later"
		}
		out = append(out,
			planned{Kind: "endpoint", Name: s.Endpoint.Address, Count: 0, Detail: "set in the spec; must forward port 6443 to the control planes" + moves})
	}
	limit := limits.SpreadLimit
	machines := func(kind, group, zone, flavor string, disk, count int, spread *bool, extra string) {
		names := name + "-" + group + "-*"
		if shards := (count + max(limit, 1) - 1) / max(limit, 1); limit > 0 && spread != nil && *spread && shards > 0 {
			out = append(out, planned{
				Kind: "placement group", Name: names, Count: shards, Zone: zone,
				Detail: fmt.Sprintf("keeps up to %d machines on different hosts", limit),
			})
		}
		out = append(out, planned{Kind: kind, Name: names, Count: count, Zone: zone, Detail: fmt.Sprintf("%s, %d GiB%s", flavor, disk, extra)})
	}
	machines("control plane", cluster.ControlPlaneGroup, s.ControlPlane.Zone, s.ControlPlane.Flavor, s.ControlPlane.DiskGiB, s.ControlPlane.Replicas,
		s.ControlPlane.AntiAffinity, "")
	for _, g := range s.NodeGroups {
		disks := ""
		for _, d := range g.DataDisks {
			disks += ", data disk " + d.String()
		}
		machines("worker", g.Name, g.Zone, g.Flavor, g.DiskGiB, g.InitialCount(), g.AntiAffinity, disks+scales(g))
	}
	return append(out, objectsOf(s)...)
}

// objectsOf lists what a new cluster gets in Kubernetes.
func objectsOf(s cluster.Spec) (out []planned) {
	for _, k := range s.Secrets {
		out = append(out, planned{Kind: "secret", Name: k.Namespace + "/" + k.Name, Count: 1, Detail: "key " + k.Key + " from " + k.From})
	}
	for _, m := range s.Manifests {
		out = append(out, planned{Kind: "manifest", Name: m.Name, Count: 1, Detail: "applied once the Kubernetes API is available"})
	}
	for _, a := range s.Addons {
		out = append(out, planned{Kind: "addon", Name: a.Name, Count: 1, Detail: "chart " + a.Chart.String() + ", in namespace " + a.Namespace})
	}
	return out
}

func scales(g cluster.NodeGroup) string {
	how := fmt.Sprintf(", scales %d to %d", g.Min, g.Max)
	if g.Spot {
		how += ", spot instances"
	}
	return how
}

// takenBy lists what a new cluster takes from its pool.
func takenBy(s cluster.Spec) []planned {
	endpoint := planned{Kind: "endpoint", Name: s.Endpoint.Address, Detail: "set in the spec; must forward port 6443 to the control planes"}
	if vip := s.Endpoint.VIP; vip != "" {
		endpoint.Detail = "the control planes share the virtual IP address " + vip
	}
	cp := s.ControlPlane
	role := ""
	if len(s.NodeGroups) == 0 {
		role = ", runs pods"
	}
	out := []planned{
		endpoint,
		{Kind: "control plane", Name: cluster.ControlPlaneGroup, Count: cp.Replicas, Zone: cp.Zone, Detail: cp.Flavor + " from the pool" + role},
	}
	for _, g := range s.NodeGroups {
		out = append(out, planned{Kind: "worker", Name: g.Name, Count: g.InitialCount(), Zone: g.Zone, Detail: g.Flavor + " from the pool" + scales(g)})
	}
	return out
}
