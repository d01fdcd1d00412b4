package importer

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/derive"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/compare"
)

// Names of the files of a Description.
const (
	SpecFile = "cluster.yaml"
	PoolFile = "pool.yaml"
)

// Description is a cluster as files that have no secrets.
type Description struct {
	// Files has the spec, the pool and the patches, by their paths with slashes.
	Files map[string][]byte
	// Withheld are the patches that the files name by reference.
	Withheld []Withheld
	// Warnings prevent nothing.
	Warnings []plan.Refusal
}

// Withheld is a patch that may contain secrets.
type Withheld struct {
	// For names its nodes, and Settings its paths.
	For      string   `json:"for"`
	Settings []string `json:"settings"`
	SHA256   string   `json:"sha256"`
	body     secrets.Value
}

// Describe writes the files of a cluster. The same cluster gives the same ones. Errors, without content: Invalid when no patches reproduce
// its configs; Internal.
func Describe(name string, c Cluster) (Description, error) {
	groups := groupsOf(c)
	spec := specOf(name, c, groups)
	pool := cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind}
	var nodes []derive.ConfiguredNode
	for _, g := range groups {
		for _, n := range g.nodes {
			nodes = append(nodes, derive.ConfiguredNode{Name: n.Name, Group: g.name, Role: n.Role, Config: n.Config})
			pool.Spec.Machines = append(pool.Spec.Machines, entryOf(n, g))
		}
	}
	req, err := requestOf(spec, c, nil)
	if err != nil {
		return Description{}, err
	}
	derived, err := derive.DeriveForSpec(req, nodes, compare.MayBeSecret)
	if err != nil {
		return Description{}, err
	}
	d := Description{Files: map[string][]byte{}, Warnings: warningsOf(c, derived.Unshared)}
	if err := d.addPatches(&spec, pool, derived.Patches, c.Bundle); err != nil {
		return Description{}, err
	}
	if d.Files[SpecFile], err = yamlOf(spec); err == nil {
		d.Files[PoolFile], err = yamlOf(pool)
	}
	return d, err
}

// group is the control planes, or workers with the same architecture, system and taints.
type group struct {
	name  string
	nodes []Node
}

func (g group) flavor() string {
	if g.name == cluster.ControlPlaneGroup {
		return "control-plane"
	}
	return g.name
}

// groupsOf returns the control planes first.
func groupsOf(c Cluster) []group {
	out := []group{{name: cluster.ControlPlaneGroup, nodes: c.controlPlanes()}}
	index := map[string]int{}
	for _, n := range c.Nodes[len(out[0].nodes):] {
		kind := fmt.Sprint(n.Hardware.Arch, n.schematic(), n.Facts.Extensions, n.Taints)
		if index[kind] == 0 {
			index[kind], out = len(out), append(out, group{name: fmt.Sprint("workers-", len(out))})
		}
		out[index[kind]].nodes = append(out[index[kind]].nodes, n)
	}
	if len(out) == 2 {
		out[1].name = "workers"
	}
	return out
}

// specOf returns the spec without patches. A schematic is never made anew from extensions, since it may have kernel arguments and an overlay.
func specOf(name string, c Cluster, groups []group) cluster.Cluster {
	first := c.Nodes[0]
	s := cluster.Spec{
		Cloud:        cluster.Cloud{Provider: catalog.Machines().Name, Pool: cluster.Source{File: PoolFile}},
		Talos:        cluster.Talos{Version: first.Facts.Version, Contract: c.Contract, Base: cluster.BasePlain},
		Kubernetes:   cluster.Kubernetes{Version: first.Object.Version},
		Network:      cluster.Network{CIDR: networkOf(c).String()},
		Endpoint:     cluster.Endpoint{Address: c.Endpoint},
		ControlPlane: cluster.ControlPlane{Replicas: len(groups[0].nodes), Flavor: groups[0].flavor(), Repair: cluster.RepairNever},
	}
	if first.schematic() != cluster.PlainSchematic {
		s.Talos.Schematic = first.schematic()
	}
	for _, g := range groups[1:] {
		own := cluster.NodeGroup{Name: g.name, Flavor: g.flavor(), Min: len(g.nodes), Max: len(g.nodes), Repair: cluster.RepairNever}
		if schematic := g.nodes[0].schematic(); schematic != first.schematic() {
			own.Schematic = schematic
		}
		s.NodeGroups = append(s.NodeGroups, own)
	}
	out := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: name}, Spec: s}
	// What a spec cannot hold is left to the patches.
	try := func(field string, into *string, value string) {
		if *into = value; validate.Cluster(out).Has(field) {
			*into = ""
		}
	}
	out.Spec.Network.PodCIDR, out.Spec.Network.ServiceCIDR = first.Pods.String(), first.Services.String()
	try("spec.network.podCIDR", &out.Spec.Network.PodCIDR, first.Pods.String())
	try("spec.network.serviceCIDR", &out.Spec.Network.ServiceCIDR, first.Services.String())
	if first.SharesEndpoint && c.endpointURL() == strings.TrimSuffix(c.Generation.Endpoint, "/") {
		try("spec.endpoint.vip", &out.Spec.Endpoint.VIP, c.Endpoint)
	}
	if out.Spec.Endpoint.VIP != "" {
		out.Spec.Endpoint.Address = ""
	}
	return out
}

// Limits of the network that is chosen for a spec, as lengths of prefixes. Hosters give a machine an address without any network.
const (
	smallestNetwork = 24
	largestNetwork  = 16
)

// networkOf returns the network of the first control plane, widened so that it has room for all nodes, and contains those that are near.
func networkOf(c Cluster) netip.Prefix {
	first, _ := netip.ParseAddr(c.Nodes[0].private()) // Read has dialled it, or Kubernetes has checked it
	bits := smallestNetwork
	for _, l := range c.Nodes[0].Hardware.Links {
		for _, p := range l.Addresses {
			if p.Addr() == first {
				bits = min(bits, p.Bits())
			}
		}
	}
	const spare = 8 // the network, its gateway, and machines that replace others
	for bits > largestNetwork && 1<<(32-bits) < len(c.Nodes)+spare {
		bits--
	}
	for _, n := range c.Nodes {
		own, _ := netip.ParseAddr(n.private()) // as above
		for netip.PrefixFrom(first, largestNetwork).Contains(own) && !netip.PrefixFrom(first, bits).Contains(own) {
			bits--
		}
	}
	return netip.PrefixFrom(first, bits).Masked()
}

// private is the node's address in the cluster's network.
func (n Node) private() string { return cmp.Or(n.Object.Address, n.Address) }

// entryOf needs no disk, since an installed machine keeps the one that has Talos.
func entryOf(n Node, g group) cluster.PoolMachine {
	h, first := n.Hardware, g.nodes[0]
	out := cluster.PoolMachine{Name: n.Name, Address: n.Address, MAC: n.identity().MAC, Flavor: g.flavor(), CPUs: h.CPUs, MemoryMiB: h.MemoryMiB}
	if h.Arch != cluster.DefaultArch {
		out.Arch = h.Arch
	}
	if n.hasStaticAddress() {
		out.StaticAddress = n.Address
	}
	if out.Installer = n.ownInstaller(n.Facts.Version); out.Installer == "" && (n.schematic() != first.schematic() || h.Arch != first.Hardware.Arch) {
		out.Schematic = n.schematic()
	}
	return out
}

// requestOf returns what the configs of a cluster are rendered from, as a worker will from its record.
func requestOf(spec cluster.Cluster, c Cluster, nodes map[string]cluster.NodeRecord) (machineconfig.RenderRequest, error) {
	s := spec.Normalise().Spec
	pinned, err := imagefactory.Factory{}.PinOffline(s.Talos, s.Kubernetes.Version, imagefactory.Target{Platform: poolplan.MetalPlatform})
	if err != nil {
		return machineconfig.RenderRequest{}, err
	}
	rec := cluster.Record{Ref: cluster.Ref{Name: spec.Metadata.Name}, Spec: s, Pinned: pinned, Endpoint: s.Endpoint.URL(), Nodes: nodes}
	return machineconfig.RequestOf(rec, c.Bundle, cluster.RoleControlPlane)
}

// addPatches gives each patch to the lists of its scope. A spec has none for all workers, so each group names theirs.
func (d *Description) addPatches(spec *cluster.Cluster, pool cluster.Pool, patches []derive.DerivedPatch, bundle secrets.Value) error {
	salt, err := talos.Salt(bundle)
	if err != nil {
		return err
	}
	s := &spec.Spec
	lists := map[[2]string][]*[]cluster.Source{
		{string(derive.ScopeAll), ""}:                                {&s.Talos.Patches},
		{string(derive.ScopeRole), string(cluster.RoleControlPlane)}: {&s.ControlPlane.Patches},
		{string(derive.ScopeGroup), cluster.ControlPlaneGroup}:       {&s.ControlPlane.Patches},
	}
	for i, g := range s.NodeGroups {
		for _, key := range [][2]string{{string(derive.ScopeRole), string(cluster.RoleWorker)}, {string(derive.ScopeGroup), g.Name}} {
			lists[key] = append(lists[key], &s.NodeGroups[i].Patches)
		}
	}
	for i, m := range pool.Spec.Machines {
		lists[[2]string{string(derive.ScopeNode), m.Name}] = []*[]cluster.Source{&pool.Spec.Machines[i].Patches}
	}
	for _, p := range patches {
		src := cluster.Source{File: p.File()}
		if p.Withheld == nil {
			d.Files[p.File()] = p.Body.Reveal()
		} else {
			// The digest goes into Git, where a weak password could be guessed from it.
			body := append([]byte("# "+salt+"\n"), p.Body.Reveal()...)
			w := Withheld{For: nodesOf(p), Settings: p.Withheld, SHA256: cluster.Digest(body), body: secrets.NewValue(body)}
			src, d.Withheld = cluster.Source{Ref: cluster.BodyPrefix(spec.Metadata.Name) + w.SHA256, SHA256: w.SHA256}, append(d.Withheld, w)
		}
		for _, list := range lists[[2]string{string(p.Scope), p.Of}] {
			*list = append(*list, src)
		}
	}
	return nil
}

func nodesOf(p derive.DerivedPatch) string {
	if p.Scope == derive.ScopeAll {
		return "all nodes"
	}
	return string(p.Scope) + " " + p.Of
}

func warningsOf(c Cluster, unshared bool) (out []plan.Refusal) {
	warn := func(has func(Node) bool, text string) {
		var names []string
		for _, n := range c.Nodes {
			if has(n) {
				names = append(names, n.Name)
			}
		}
		if len(names) > 0 {
			out = append(out, plan.Refusal{Field: listed(names), Reason: text})
		}
	}
	warn(func(n Node) bool { return n.Facts.Schematic == "" && len(n.Facts.Extensions) > 0 && !n.hasOwnBuild() },
		"has extensions but no schematic; an upgrade of Talos is refused until the spec names them, after the import")
	var builds []string
	for _, n := range c.Nodes {
		if n.hasOwnBuild() && !slices.Contains(builds, n.Installer) {
			builds = append(builds, n.Installer)
			does := "its entry in " + PoolFile + " has the installer " + n.ownInstaller(n.Facts.Version) + ", which upgrades use"
			if n.ownInstaller(n.Facts.Version) == "" {
				does = "an upgrade of Talos is refused until its entry in " + PoolFile + " has an installer or a schematic"
			}
			warn(func(o Node) bool { return o.hasOwnBuild() && o.Installer == n.Installer }, "runs its own build of Talos, from "+n.Installer+"; "+does)
		}
	}
	warn(Node.hasStaticAddress, "has a static address, which a reset wipes; "+PoolFile+" has it as both address and staticAddress. "+
		"Before you replace or restore the node, change address to the one that the machine has in maintenance mode, as from a DHCP reservation")
	warn(func(n Node) bool { return n.Facts.SecureBoot }, "has Secure Boot, so you have to upgrade its Talos yourself")
	warn(func(n Node) bool { return !poolplan.IsPoolPlatform(n.Hardware.Platform) },
		"does not run on the platform metal or nocloud, so no group can take its machine again once it was given back")
	if unshared {
		out = append(out, plan.Refusal{
			Field:  "patches",
			Reason: "each machine has all its own, since the shared ones alone would give no valid config; copy them for machines that you add",
		})
	}
	return out
}

// listed joins the first of some words.
func listed(words []string) string {
	const most = 8
	if more := len(words) - most; more > 0 {
		words = append(slices.Clone(words[:most]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(words, ", ")
}
