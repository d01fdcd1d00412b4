package derive

import (
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SpecPatches are the patches with which a spec of the plain base describes some nodes.
type SpecPatches struct {
	// Patches are in the order of application.
	Patches []DerivedPatch
	// Unshared says that each node has all its patches, since the shared ones alone would give no valid config.
	Unshared bool
}

// DeriveForSpec is Derive for the plain base of a request, which has everything but a role, a node and patches. The patches lack the
// installer image, which the record keeps. Secrets are in patches of their own, which name what they have in Withheld. Those are what Talos
// redacts, and what suspect reports for a path and its value. Errors, without content: Invalid when no patches are found; Internal when a
// config cannot be read.
func DeriveForSpec(req machineconfig.RenderRequest, nodes []ConfiguredNode, suspect func(path, value string) bool) (SpecPatches, error) {
	d := specDerivation{req: req, suspect: suspect, bases: map[cluster.Role]secrets.Value{}, plain: map[cluster.Role]config.Provider{}}
	from := map[cluster.Role]*editor{}
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		var err error
		if from[role], err = d.generate(role); err != nil {
			return SpecPatches{}, err
		}
	}
	nodes, edits := slices.Clone(nodes), make([][]configEdit, len(nodes))
	for i, n := range nodes {
		var err error
		if nodes[i].Config, edits[i], err = d.editsOf(from[n.Role], n.Config); err != nil {
			return SpecPatches{}, fault.Wrap(fault.KindOf(err), "node "+n.Name, err)
		}
	}
	var unproven string
	for _, unshared := range []bool{false, true} {
		patches, err := inSpecScopes(nodes, edits, unshared)
		if err != nil {
			return SpecPatches{}, err
		}
		found := Derivation{Nodes: nodes, Patches: patches}
		if unproven = found.firstUnproven(d.plain); unproven == "" && (unshared || d.servesNewNodes(found)) {
			return SpecPatches{Patches: patches, Unshared: unshared}, nil
		}
	}
	return SpecPatches{}, fault.New(fault.Invalid, "derive config patches", "no patches were found that reproduce the config of node %s", unproven)
}

// specDerivation is a running DeriveForSpec.
type specDerivation struct {
	req     machineconfig.RenderRequest
	suspect func(path, value string) bool
	// bases has the base config of each role as it is stored, and plain as it is read.
	bases map[cluster.Role]secrets.Value
	plain map[cluster.Role]config.Provider
}

func (d specDerivation) generate(role cluster.Role) (_ *editor, err error) {
	d.req.Role = role
	if d.bases[role], err = machineconfig.RenderBase(d.req); err != nil {
		return nil, err
	}
	if d.plain[role], err = machineconfig.ReadConfig(d.bases[role].Reveal()); err != nil {
		return nil, err
	}
	e, err := newEditor(d.plain[role])
	e.wholeDocuments = true
	return e, err
}

// editsOf returns a node's config without its installer image, and the edits that lead there.
func (d specDerivation) editsOf(from *editor, running secrets.Value) (wanted secrets.Value, _ []configEdit, err error) {
	cfg, err := machineconfig.ReadConfig(running.Reveal())
	if err != nil {
		return wanted, nil, err
	}
	if cfg, err = machineconfig.SetInstaller(cfg, ""); err != nil {
		return wanted, nil, fault.New(fault.Internal, "read machine config", "%s", machineconfig.Explain(err))
	}
	raw, err := machineconfig.Encode(cfg)
	if err != nil {
		return wanted, nil, err
	}
	wanted = secrets.NewValue(raw)
	edits, err := from.editsFor(wanted)
	if err != nil {
		return wanted, nil, err
	}
	_, shown, err := documentTrees(cfg.RedactSecrets("-"))
	withheld := map[string]bool{}
	for _, e := range edits {
		if e.value != nil && (yamlID(yamlAt(shown[e.document], e.path)) != yamlID(e.value) || d.mayBeSecret(e.pathText(len(e.path)), e.value)) {
			withheld[e.unit()] = true
		}
	}
	for i, e := range edits {
		if withheld[e.unit()] {
			edits[i].withheld, edits[i].id = true, "withheld "+e.id
		}
	}
	return wanted, edits, err
}

// opaque begin the paths of settings with text for other programs, whatever their fields are called.
var opaque = []string{
	"machine.pods", "ContainerConfig", "CRICustomizationConfig", "EtcFileConfig", "ExtensionServiceConfig", "KubeStaticPodConfig",
}

func (d specDerivation) mayBeSecret(path string, n *yaml.Node) bool {
	if slices.ContainsFunc(opaque, func(p string) bool { return strings.HasPrefix(path, p) }) {
		return true
	}
	if n.Kind != yaml.MappingNode {
		return n.Kind == yaml.ScalarNode && d.suspect(path, n.Value) ||
			slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return d.mayBeSecret(path, item) })
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if d.mayBeSecret(path+"."+pair[0].Value, pair[1]) {
			return true
		}
	}
	return false
}

// pathText names the document of an edit and the first fields of its path, as plans do.
func (e configEdit) pathText(fields int) string {
	parts := e.path[:min(fields, len(e.path))]
	if name := e.document.name; name != "" {
		parts = append([]string{e.document.kind + "[" + name + "]"}, parts...)
	} else if e.document.kind != "" {
		parts = append([]string{e.document.kind}, parts...)
	}
	return strings.Join(parts, ".")
}

// unit names the settings that are withheld together, so that the other patches are valid without them.
func (e configEdit) unit() string {
	switch {
	case e.document.kind != "":
		return e.pathText(1)
	case e.pathText(2) == "machine.env":
		return "machine.env"
	}
	return e.pathText(3)
}

// Settings that are the same on all nodes of a role begin with one of general and with none of particular. Others, such as addresses and
// disks, are shared only if several nodes have them alike.
var (
	general = []string{
		"cluster.", "machine.env", "machine.features", "machine.registries", "machine.sysctls", "machine.time", "machine.kubelet.image",
		"Discovery", "EnvironmentConfig", "Kube", "Registry", "SecurityProfileConfig", "SysctlConfig", "TimeSyncConfig", "TrustedRootsConfig",
	}
	particular = []string{
		"cluster.etcd", "cluster.apiServer.extraArgs.advertise-address", "KubeAPIServerConfig.extraArgs.advertise-address", "KubeNodeConfig", "KubeletConfig",
	}
)

func (e configEdit) isGeneral() bool {
	begins := func(p string) bool { return strings.HasPrefix(e.pathText(len(e.path)), p) }
	return slices.ContainsFunc(general, begins) && !slices.ContainsFunc(particular, begins)
}

// inSpecScopes is inScopes for a spec, whose shared patches also go to nodes that join later. So nothing is for all nodes unless both roles
// have it, and the only node of a role or group hands its general settings up.
func inSpecScopes(nodes []ConfiguredNode, of [][]configEdit, unshared bool) ([]DerivedPatch, error) {
	edits := make([][]configEdit, len(of))
	for i := range of {
		edits[i] = slices.Clone(of[i])
	}
	scopes := []PatchScope{ScopeAll, ScopeRole, ScopeGroup, ScopeNode}
	if unshared {
		scopes = scopes[3:]
	} else if !slices.ContainsFunc(nodes, func(n ConfiguredNode) bool { return n.Role == cluster.RoleWorker }) {
		scopes = scopes[1:]
	}
	var out []DerivedPatch
	for _, scope := range scopes {
		members := map[string][]int{}
		for i, n := range nodes {
			members[scope.of(n)] = append(members[scope.of(n)], i)
		}
		for i, n := range nodes {
			all := members[scope.of(n)]
			if all[0] != i {
				continue
			}
			taken := takeCommon(edits, all)
			if len(all) == 1 && scope != ScopeNode {
				edits[i] = slices.DeleteFunc(slices.Clone(taken), configEdit.isGeneral)
				taken = slices.DeleteFunc(taken, func(e configEdit) bool { return !e.isGeneral() })
			}
			patches, err := openAndWithheld(taken, scope, scope.of(n))
			if err != nil {
				return nil, err
			}
			out = append(out, patches...)
		}
	}
	return out, nil
}

// openAndWithheld returns the patches of the edits that may be shown, and then those of the others.
func openAndWithheld(edits []configEdit, scope PatchScope, of string) ([]DerivedPatch, error) {
	var open, withheld []configEdit
	var units []string
	for _, e := range edits {
		if !e.withheld {
			open = append(open, e)
			continue
		}
		if withheld = append(withheld, e); !slices.Contains(units, e.unit()) {
			units = append(units, e.unit())
		}
	}
	out, err := patchesOfEdits(open, scope, of)
	if err != nil {
		return nil, err
	}
	more, err := patchesOfEdits(withheld, scope, of)
	for _, p := range more {
		p.Withheld = units
		out = append(out, p)
	}
	return out, err
}

// servesNewNodes reports whether each group has a valid config without the patches of a machine, with and without the withheld ones.
// Checks render both.
func (d specDerivation) servesNewNodes(found Derivation) bool {
	tried := map[string]bool{}
	for _, n := range found.Nodes {
		if tried[n.Group] {
			continue
		}
		tried[n.Group] = true
		for _, withheld := range []bool{true, false} {
			req := d.req
			req.Role, req.Group, req.NodeName, req.Base = n.Role, n.Group, "check", d.bases[n.Role]
			for i, p := range found.PatchesOf(n) {
				if p.Scope != ScopeNode && (withheld || p.Withheld == nil) {
					req.Patches = append(req.Patches, cluster.Patch{Field: fmt.Sprint("patch ", i), Body: p.Body.Reveal()})
				}
			}
			if _, err := machineconfig.Render(req); err != nil {
				return false
			}
		}
	}
	return true
}
