package cluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Normalise returns a copy of c with all defaults filled in and with sorted sets, so that specs with the
// same meaning become equal. It is idempotent, and also works on a spec that is not valid.
func (c Cluster) Normalise() Cluster {
	c.Metadata.Labels, c.Spec = copyMap(c.Metadata.Labels), c.Spec.normalise()
	return c
}

func (s Spec) normalise() Spec {
	s.Datastore = cmp.Or(s.Datastore, DefaultDatastore)
	s.OnFailure = cmp.Or(s.OnFailure, OnFailureRollback)
	if s.Cloud.HasPool() {
		s.Cloud.Zone = cmp.Or(s.Cloud.Zone, DefaultPoolZone)
	}
	s.Talos = s.Talos.normalise()
	s.Kubernetes.OIDC = s.Kubernetes.OIDC.WithDefaults()
	s.Network = s.Network.normalise()
	s.Endpoint = s.Endpoint.normalise()
	s.IAM = s.IAM.normalise()

	s.ControlPlane.DiskGiB = cmp.Or(s.ControlPlane.DiskGiB, DefaultDiskGiB)
	s.ControlPlane.Zones = copyList(s.ControlPlane.Zones)
	s.ControlPlane.Zone = zoneOf(s.ControlPlane.Zone, s.ControlPlane.Zones, s.Cloud.Zone)
	s.ControlPlane.AntiAffinity = orTrue(s.ControlPlane.AntiAffinity)
	s.ControlPlane.Labels = copyMap(s.ControlPlane.Labels)
	s.ControlPlane.Tags = copyMap(s.ControlPlane.Tags)
	s.ControlPlane.Patches = copyList(s.ControlPlane.Patches)

	s.NodeGroups = copyList(s.NodeGroups)
	for i := range s.NodeGroups {
		s.NodeGroups[i] = s.NodeGroups[i].normalise(s.Cloud.Zone)
	}
	s.Manifests = copyList(s.Manifests)
	s.Secrets = copyList(s.Secrets)
	s.Addons = s.normaliseAddons()
	s.Updates = s.Updates.normalise()
	s.Notify = copyList(s.Notify)
	s.Backup = s.Backup.normalise()
	return s
}

func (t Talos) normalise() Talos {
	if t.Contract == "" {
		t.Contract = MinorOf(t.Version)
	}
	t.Extensions = copyList(t.Extensions)
	slices.Sort(t.Extensions)
	t.KernelArgs, t.Patches, t.References = copyList(t.KernelArgs), copyList(t.Patches), copyList(t.References) // the order of arguments counts
	slices.Sort(t.References)
	return t
}

func (n Network) normalise() Network {
	n.CIDR = canonicalCIDR(n.CIDR)
	if n.Existing != nil {
		e := *n.Existing
		e.CIDR = canonicalCIDR(e.CIDR)
		e.Subnets = copyList(e.Subnets)
		slices.SortStableFunc(e.Subnets, func(a, b ZoneSubnet) int { return cmp.Compare(a.Zone, b.Zone) })
		n.Existing = &e
	}
	if n.PublicAddresses == PublicAddressesFloating { // the default, which other clouds do not have
		n.PublicAddresses = ""
	}
	n.NameServers = copyList(n.NameServers) // their order counts
	n.AdminCIDRs = copyList(n.AdminCIDRs)
	for i := range n.AdminCIDRs {
		n.AdminCIDRs[i] = canonicalCIDR(n.AdminCIDRs[i])
	}
	slices.Sort(n.AdminCIDRs)
	n.Ports = normalisePorts(n.Ports)
	n.PodCIDR = canonicalCIDR(cmp.Or(n.PodCIDR, DefaultPodCIDR))
	n.ServiceCIDR = canonicalCIDR(cmp.Or(n.ServiceCIDR, DefaultServiceCIDR))
	return n
}

func (e Endpoint) normalise() Endpoint {
	e.DNSName = strings.TrimSuffix(strings.ToLower(e.DNSName), ".")
	switch {
	case e.LoadBalancer != nil:
		lb := *e.LoadBalancer
		lb.Subnets = copyList(lb.Subnets)
		slices.SortStableFunc(lb.Subnets, func(a, b PublicSubnet) int { return cmp.Compare(a.Zone, b.Zone) })
		e.LoadBalancer = &lb
	case e.VIP != "":
		e.Address = cmp.Or(e.Address, e.VIP)
	case e.Address == "":
		e.LoadBalancer = &LoadBalancer{}
	}
	return e
}

// zoneOf returns the zone of a group: its own, the first of several, or the cluster's.
func zoneOf(own string, several []string, cluster string) string {
	if own == "" && len(several) > 0 {
		own = several[0]
	}
	return cmp.Or(own, cluster)
}

func (g NodeGroup) normalise(zone string) NodeGroup {
	count := g.InitialCount()
	g.Count = &count
	g.Zones = copyList(g.Zones)
	g.Zone = zoneOf(g.Zone, g.Zones, zone)
	g.Extensions = copyList(g.Extensions)
	slices.Sort(g.Extensions)
	g.KernelArgs, g.Ports, g.DataDisks = copyList(g.KernelArgs), normalisePorts(g.Ports), copyList(g.DataDisks)
	slices.SortStableFunc(g.DataDisks, func(a, b DataDisk) int { return strings.Compare(a.Name, b.Name) })
	g.DiskGiB = cmp.Or(g.DiskGiB, DefaultDiskGiB)
	g.AntiAffinity = orTrue(g.AntiAffinity)
	g.Networks = copyList(g.Networks)
	g.Labels = copyMap(g.Labels)
	g.Resources = copyMap(g.Resources)
	g.Tags = copyMap(g.Tags)
	g.Taints = copyList(g.Taints)
	slices.SortFunc(g.Taints, func(a, b Taint) int {
		return strings.Compare(a.Key+"\x00"+a.Effect+"\x00"+a.Value, b.Key+"\x00"+b.Effect+"\x00"+b.Value)
	})
	g.Patches = copyList(g.Patches)
	g.Alternatives = copyList(g.Alternatives)
	if g.Autoscaling != nil {
		a := *g.Autoscaling
		g.Autoscaling = &a
	}
	return g
}

// Digest is the SHA-256, in hex, of the normalised spec as JSON: equal for specs
// that mean the same. A document counts by its content where that is known, so
// moving the store changes no digest. A rendered addon counts by what it was made of.
// The labels of the cluster do not count.
func (c Cluster) Digest() string {
	c = c.Normalise()
	c.Metadata.Labels = nil
	for i := range c.Spec.Addons {
		if r := &c.Spec.Addons[i].Rendered; r.From != "" {
			r.Manifest, r.Archive = Source{}, Source{}
		}
	}
	for _, s := range c.Spec.sources() {
		if s.Source.SHA256 != "" {
			*s.Source = Source{SHA256: s.Source.SHA256}
		}
	}
	if len(c.Spec.Network.AdminCIDRs) == 0 { // so that the field is written
		c.Spec.Network.AdminCIDRs = []string{"\x00"}
	}
	b, err := json.Marshal(c)
	if err != nil {
		// The type has strings, numbers, lists and maps of strings only.
		panic("cluster: a spec cannot be written as JSON: " + err.Error())
	}
	// Digests in records were made while these fields were always written.
	b = bytes.Replace(b, []byte(`"adminCIDRs":["\u0000"]`), []byte(`"adminCIDRs":null`), 1)
	return Digest(bytes.ReplaceAll(b, []byte(`"rendered":{"from":`), []byte(`"rendered":{"manifest":{},"from":`)))
}

// NamedSource is a document of a spec with its field path.
type NamedSource struct {
	Field string
	// Group is the node group a patch belongs to, or empty; Role is the role it
	// is limited to, or empty for all nodes.
	Group string
	Role  Role
	// Manifest says that this is a Kubernetes manifest, and Chart that it has values for the chart of an addon or, with
	// Archive, that chart, which is no text. Pool says that it lists machines. Others are config patches.
	Manifest, Chart, Archive, Pool bool
	Source                         *Source
}

// IsPatch reports whether the document is a config patch.
func (s NamedSource) IsPatch() bool { return !s.Manifest && !s.Chart && !s.Pool }

// Sources returns every document of the spec in the order in which they apply: the pool, patches for all nodes,
// for the control plane and for each group, then the manifests, and those of addons. The pointers refer to c, so that a
// caller can replace files by references; call it on a copy, such as Normalise makes.
func (c *Cluster) Sources() []NamedSource { return c.Spec.sources() }

func (s *Spec) sources() []NamedSource {
	var out []NamedSource
	add := func(field string, list []Source, group string, role Role) {
		for i := range list {
			out = append(out, NamedSource{Field: input.Indexed(field, i), Group: group, Role: role, Source: &list[i]})
		}
	}
	if s.Cloud.HasPool() {
		out = append(out, NamedSource{Field: PoolField, Pool: true, Source: &s.Cloud.Pool})
	}
	add("spec.talos.patches", s.Talos.Patches, "", "")
	add("spec.controlPlane.patches", s.ControlPlane.Patches, ControlPlaneGroup, RoleControlPlane)
	for i := range s.NodeGroups {
		add(input.Indexed("spec.nodeGroups", i)+".patches", s.NodeGroups[i].Patches, s.NodeGroups[i].Name, RoleWorker)
	}
	for i := range s.Manifests {
		out = append(out, NamedSource{Field: input.Indexed("spec.manifests", i), Manifest: true, Source: &s.Manifests[i].Source})
	}
	return append(out, s.addonSources()...)
}

// PatchesOf returns the config patches of a machine in the order in which they apply: those for all
// nodes, then those of the control plane or of its group. The pointers refer to s.
func (s *Spec) PatchesOf(role Role, group string) []NamedSource {
	return slices.DeleteFunc(s.sources(), func(n NamedSource) bool {
		return !n.IsPatch() || n.Role != "" && (n.Role != role || role == RoleWorker && n.Group != group)
	})
}

// Machines returns how many machines the cluster is created with.
func (s Spec) Machines() int {
	n := s.ControlPlane.Replicas
	for _, g := range s.NodeGroups {
		n += g.InitialCount()
	}
	return n
}

// MaxMachines returns how many machines the cluster may have.
func (s Spec) MaxMachines() int {
	n := s.ControlPlane.Replicas
	for _, g := range s.NodeGroups {
		n += max(g.Max, 0)
	}
	return n
}

// InitialCount returns how many machines the group is created with.
func (g NodeGroup) InitialCount() int {
	if g.Count != nil {
		return *g.Count
	}
	return g.Min
}

// PrivateCIDR returns the range of the cluster's subnet, whether Ichor creates it or it exists.
func (n Network) PrivateCIDR() string {
	if n.Existing != nil {
		return n.Existing.CIDR
	}
	return n.CIDR
}

// canonicalCIDR writes a range in its usual form. A text that is not a range stays as it is; validation
// reports it.
func canonicalCIDR(s string) string {
	p, err := netip.ParsePrefix(strings.TrimSpace(s))
	if err != nil {
		return s
	}
	return p.String()
}

func orTrue(b *bool) *bool {
	v := b == nil || *b
	return &v
}

// copyList copies, and makes empty lists nil so that absent and empty are equal.
func copyList[T any](in []T) []T {
	if len(in) == 0 {
		return nil
	}
	return slices.Clone(in)
}

func copyMap(in map[string]string) map[string]string {
	if len(in) == 0 {
		return nil
	}
	return maps.Clone(in)
}

// WithDefaults returns the spec with credentials and with a range for the network that Ichor creates, where it has none. Unlike
// the defaults of Normalise, these depend on the cloud, and an existing cluster keeps its own.
func (s Spec) WithDefaults(credentials, cidr string) Spec {
	s.Cloud.Credentials = cmp.Or(s.Cloud.Credentials, credentials)
	if s.Network.Existing == nil {
		s.Network.CIDR = cmp.Or(s.Network.CIDR, cidr)
	}
	return s
}
