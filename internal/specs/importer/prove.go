package importer

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/internal/specs/compare"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// Written is a spec that Describe has written, and that people may have edited since.
type Written struct {
	Spec []byte
	// Files has its documents, by the paths that it gives.
	Files fs.FS
}

// Complete adds to a request where the spec and its pool say that the cluster is. Errors are input.Problems.
func (w Written) Complete(req Request) (Request, error) {
	m, err := specfile.Decode(w.Files, w.Spec)
	if err != nil {
		return req, err
	}
	c := m.Cluster
	s := c.Normalise().Spec
	var problems input.Problems
	if !s.Talos.IsPlain() || s.Cloud.Pool.File == "" && s.Cloud.Pool.Inline == "" {
		problems.Add("spec", "needs spec.talos.base: plain and the file of a pool, as the first step writes them: %s",
			remedy.DescribeAgain(cmp.Or(c.Metadata.Name, "NAME"), remedy.TalosconfigFile))
	}
	if len(s.Manifests)+len(s.Secrets)+len(s.Addons) > 0 {
		problems.Add("spec", "has manifests, secrets or addons, but an import changes nothing in Kubernetes; add them afterwards")
	}
	if problems = problems.With(validate.Cluster(c)); len(problems) > 0 {
		return req, specfile.Locate(w.Files, m, problems)
	}
	body := []byte(s.Cloud.Pool.Inline)
	if file := s.Cloud.Pool.File; file != "" {
		if body, err = fs.ReadFile(w.Files, file); err != nil {
			return req, specfile.Locate(w.Files, m, input.Problems{{Field: cluster.PoolField, Reason: "cannot be read: " + err.Error()}})
		}
	}
	pool, err := decode.Pool(body)
	if err != nil {
		return req, specfile.Locate(w.Files, m, check.PoolProblems(s.Cloud.Pool.File, err))
	}
	req.Endpoint, req.Listed = s.Endpoint.Address, map[string]string{}
	for _, m := range pool.Spec.Machines {
		req.Listed[m.Name] = cmp.Or(m.StaticAddress, m.Address)
	}
	return req, nil
}

// Proven is a spec that gives each node of a cluster the config that it runs.
type Proven struct {
	specfile.Loaded
	Nodes []cluster.NodeToImport
	// Withheld has the patches that the spec and the pool name by reference, by their digests.
	Withheld map[string]secrets.Value
}

// Prove checks a spec, and renders the config of each node from it. There is no way around a difference. Errors: input.Problems;
// Conflict with the nodes that differ and the paths of their fields, never with values; those of Describe.
func (w Written) Prove(ctx context.Context, c Cluster) (Proven, error) {
	m, err := specfile.Decode(w.Files, w.Spec)
	if err != nil {
		return Proven{}, err
	}
	spec := m.Cluster
	p := proof{Proven: Proven{Withheld: map[string]secrets.Value{}}, c: c, named: spec.Sources()}
	p.again = sync.OnceValues(func() (Description, error) { return Describe(spec.Metadata.Name, c) })
	p.Loaded, err = specfile.Reader{Files: w.Files, Stored: p.withheld, Running: true}.Read(ctx, w.Spec)
	if p.stale {
		return Proven{}, p.refuseStale(spec.Metadata.Name)
	}
	if err != nil {
		return Proven{}, err
	}
	if p.pool, err = decode.Pool(p.Documents[cluster.PoolField]); err != nil {
		return Proven{}, err
	}
	if p.place(); len(p.refused) == 0 {
		err = p.render()
	}
	return p.Proven, cmp.Or(err, p.refused.err())
}

// proof is a running Prove.
type proof struct {
	Proven
	c    Cluster
	pool cluster.Pool
	// named are the documents of the spec as it is written.
	named []cluster.NamedSource
	// again describes the cluster as it is now. stale says that this lacks a patch which the spec names by reference.
	again   func() (Description, error)
	stale   bool
	refused refusals
}

// withheld takes the place of the store: the nodes have the secrets that the files lack.
func (p *proof) withheld(_ context.Context, s cluster.Source) ([]byte, error) {
	now, err := p.again()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(now.Withheld, func(w Withheld) bool { return w.SHA256 == s.SHA256 })
	if i < 0 {
		// A document with a URL is looked for in the store, too.
		p.stale = p.stale || !slices.ContainsFunc(p.named, func(o cluster.NamedSource) bool { return o.Source.URL != "" && o.Source.SHA256 == s.SHA256 })
		return nil, fault.New(fault.NotFound, "find a withheld patch", "the nodes do not have it")
	}
	p.Withheld[s.SHA256] = now.Withheld[i].body
	return now.Withheld[i].body.Reveal(), nil
}

func (p *proof) refuseStale(name string) error {
	now, _ := p.again() // it has succeeded
	for _, w := range now.Withheld {
		if p.Withheld[w.SHA256].Empty() {
			p.refused.add(w.For, "the withheld settings %s are not those of the spec", listed(w.Settings))
		}
	}
	p.refused.add("spec", "it names withheld patches that the nodes do not have any more; describe the cluster again: %s",
		remedy.DescribeAgain(name, remedy.TalosconfigFile))
	return p.refused.err()
}

// place finds the group of each node by the flavor and zone of its entry, and holds the sizes and versions of the spec against the nodes.
func (p *proof) place() {
	spec := p.Cluster.Normalise().Spec
	kinds, sizes := spec.NodeKinds(cluster.Pool{}), map[string]int{}
	entries := map[string]cluster.PoolMachine{}
	for _, m := range p.pool.Spec.Machines {
		entries[m.Name] = m
	}
	for _, n := range p.c.Nodes {
		m, subject := entries[n.Name], "node "+n.Name
		groups := slices.DeleteFunc(slices.Clone(kinds), func(k cluster.NodeKind) bool {
			return k.Role != n.Role || !m.Serves(spec.Placements(k.Group)[:1])
		})
		switch {
		case m.Name == "":
			p.refused.add(subject, "the pool has no entry with its name; describe the cluster again: %s",
				remedy.DescribeAgain(p.Cluster.Metadata.Name, remedy.TalosconfigFile))
		case !n.Hardware.Is(m.Identity()):
			p.refused.add(subject, "its entry has %s, but the machine has %s; correct the entry", m.Identity(), n.Hardware.Identity())
		case n.Hardware.Arch != cmp.Or(m.Arch, cluster.DefaultArch):
			p.refused.add(subject, "its entry has another architecture; %s", remedy.SetInPool(n.Name, "arch", n.Hardware.Arch))
		case len(groups) != 1:
			p.refused.add(subject, "%d groups of the role %s have its flavor %q and its zone; give each group a flavor of its own",
				len(groups), n.Role, m.Flavor)
		default:
			sizes[groups[0].Group]++
			p.add(n, m, groups[0].Group, spec)
		}
	}
	if len(p.refused) > 0 {
		return
	}
	if has := sizes[cluster.ControlPlaneGroup]; has != spec.ControlPlane.Replicas {
		p.refused.add("spec.controlPlane.replicas", "the cluster has %d control planes; write that, and change it after the import", has)
	}
	for i, g := range spec.NodeGroups {
		if has := sizes[g.Name]; has < g.Min || has > g.Max {
			p.refused.add(fmt.Sprintf("spec.nodeGroups[%d]", i), "it has %d nodes, which must be between min and max; change its size after the import", has)
		}
	}
	for _, v := range [][3]string{
		{"spec.talos.version", spec.Talos.Version, p.c.Nodes[0].Facts.Version},
		{"spec.kubernetes.version", spec.Kubernetes.Version, p.c.Nodes[0].Object.Version},
	} {
		if v[1] != v[2] {
			p.refused.add(v[0], "the nodes run %s; write that, and upgrade after the import", v[2])
		}
	}
}

// add adds a node of a group.
func (p *proof) add(n Node, m cluster.PoolMachine, group string, spec cluster.Spec) {
	out := cluster.NodeToImport{
		Identity: m.Identity(), Name: n.Name, Role: n.Role, Address: n.Address, Private: n.private(),
		ProviderID: n.Object.ProviderID, Schematic: n.Facts.Schematic,
		Record: cluster.NodeRecord{
			Group: group, Flavor: m.Flavor, Zone: cmp.Or(m.Zone, spec.Placements(group)[0].Zones[0]), Installer: n.Installer,
			Imported: cluster.ImportedNode{Platform: cmp.Or(n.Hardware.Platform, poolplan.MetalPlatform), Hostname: n.Hostname},
		},
	}
	for _, l := range n.Hardware.Links {
		if l.MAC != "" {
			out.MACs = append(out.MACs, l.MAC)
		}
	}
	if i := slices.IndexFunc(n.Hardware.Disks, func(d live.Disk) bool { return d.System }); i >= 0 {
		out.Record.Disk = n.Hardware.DiskID(n.Hardware.Disks[i])
	}
	pinned, _ := imagefactory.Factory{}.PinOffline(spec.TalosOf(group), "", imagefactory.Target{}) // the spec is valid
	if n.Facts.Schematic == "" {
		out.Record.Imported.CountsAs = n.schematic()
	}
	pinned.OwnImages = cluster.Pool{Spec: cluster.PoolSpec{Machines: []cluster.PoolMachine{m}}}.OwnImages()
	rec := cluster.Record{Pinned: pinned, Nodes: map[string]cluster.NodeRecord{n.Name: out.Record}}
	switch {
	case rec.CountedSchematic(n.Name, n.Facts.BootID, n.Facts.System()) == pinned.ForNode(group, n.Name).Schematic:
	case m.HasImage():
		p.refused.add("node "+n.Name, "its entry gives it another system than it runs; undo that, and change it after the import")
	default:
		p.refused.add("node "+n.Name, "the spec gives its group %s another system than it runs; write schematic: %s there, and change it after the import",
			group, n.schematic())
	}
	p.Nodes = append(p.Nodes, out)
}

// render compares the config that the spec gives each node with the one that it runs.
func (p *proof) render() error {
	records := map[string]cluster.NodeRecord{}
	for _, n := range p.Nodes {
		records[n.Name] = n.Record
	}
	req, err := requestOf(p.Cluster, p.c, records)
	if err != nil {
		return err
	}
	bases := map[cluster.Role]secrets.Value{}
	for _, req.Role = range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		if bases[req.Role], err = machineconfig.RenderBase(req); err != nil {
			return err
		}
	}
	for _, refused := range each(len(p.c.Nodes), func(i int) refusals {
		n, req := p.c.Nodes[i], req
		req.Role, req.Group, req.NodeName, req.Base = n.Role, records[n.Name].Group, n.Name, bases[n.Role]
		return p.compare(n, req)
	}) {
		p.refused = append(p.refused, refused...)
	}
	return nil
}

func (p *proof) compare(n Node, req machineconfig.RenderRequest) (refused refusals) {
	for _, s := range p.Cluster.Spec.PatchesOf(req.Role, req.Group) {
		body, read := p.Documents[s.Field]
		if !read {
			body = p.Withheld[s.Source.SHA256].Reveal()
		}
		req.Patches = append(req.Patches, cluster.Patch{Field: s.Field, Body: body})
	}
	m, _ := p.pool.Named(n.Name)
	req.Patches = append(req.Patches, m.OwnPatches()...)
	out, err := machineconfig.Render(req)
	var digest string
	if err == nil {
		digest, err = machineconfig.Digest(out.UserData)
	}
	switch {
	case err != nil:
		refused.add("node "+n.Name, "its config cannot be rendered: %s", fault.MessageOf(err))
	case digest != n.Facts.ConfigSHA256:
		paths, _ := compare.Paths(n.Config, out.UserData) // both have been read
		refused.add("node "+n.Name, "it runs another config than the spec gives it, in %s; undo that change, or describe the cluster again: %s",
			cmp.Or(listed(paths), "an empty field"), remedy.DescribeAgain(p.Cluster.Metadata.Name, remedy.TalosconfigFile))
	}
	return refused
}
