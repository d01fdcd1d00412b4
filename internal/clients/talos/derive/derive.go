// Package derive turns the machine configs that nodes run into the secrets and patches from which talosctl generates them.
package derive

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ConfiguredNode is a node with its complete machine config. Group may be empty.
type ConfiguredNode struct {
	Name, Group string
	Role        cluster.Role
	Config      secrets.Value
}

// Generation is what Talos generates plain configs from, beside the PKI bundle. They name no disk and no installer image.
type Generation struct {
	Name, Endpoint, Contract string
	// Kubernetes is a version with its v.
	Kubernetes string
}

// PatchScope says which nodes get a patch.
type PatchScope string

// Scopes, in the order of application.
const (
	ScopeAll   PatchScope = "all"
	ScopeRole  PatchScope = "role"
	ScopeGroup PatchScope = "group"
	ScopeNode  PatchScope = "node"
)

// DerivedPatch is a strategic merge patch. It may contain secrets.
type DerivedPatch struct {
	Scope PatchScope
	// Of is the role, the group or the node; empty for ScopeAll.
	Of string
	// Deletes says that it only removes fields and documents. A patch appends to a list, so one that changes is removed first.
	Deletes bool
	Body    secrets.Value
	// Withheld is set by DeriveForSpec if it may contain secrets, and names its settings.
	Withheld []string
}

// Derivation says how the configs of some nodes are generated.
type Derivation struct {
	Generation
	Nodes []ConfiguredNode
	// Patches are in the order of application.
	Patches []DerivedPatch
}

// PatchesOf returns the patches of a node in the order of application.
func (d Derivation) PatchesOf(n ConfiguredNode) []DerivedPatch {
	return slices.DeleteFunc(slices.Clone(d.Patches), func(p DerivedPatch) bool { return p.Of != p.Scope.of(n) })
}

func (s PatchScope) of(n ConfiguredNode) string {
	switch s {
	case ScopeRole:
		return string(n.Role)
	case ScopeGroup:
		return n.Group
	case ScopeNode:
		return n.Name
	}
	return ""
}

// Derive returns the patches that turn Talos' plain configs into those of some nodes. A field that all nodes of the cluster, of a role or of
// a group have alike is in the patch of that scope, if they are two at least. The result is proven: for each node, the patched config has the
// Digest of its own. Errors, without content: Invalid when there is no control plane, or no such patches are found; Internal when a
// config or the bundle cannot be read.
func Derive(bundle secrets.Value, nodes []ConfiguredNode) (Derivation, error) {
	const op = "derive config patches"
	d := Derivation{Nodes: nodes}
	first := slices.IndexFunc(nodes, func(n ConfiguredNode) bool { return n.Role == cluster.RoleControlPlane })
	if first < 0 {
		return d, fault.New(fault.Invalid, op, "the config of a control plane is needed")
	}
	var err error
	if d.Generation, err = ReadGeneration(nodes[first].Config); err != nil {
		return d, err
	}
	plain, err := d.configs(bundle)
	if err != nil {
		return d, err
	}
	from := map[cluster.Role]*editor{}
	for role, cfg := range plain {
		if from[role], err = newEditor(cfg); err != nil {
			return d, err
		}
	}
	var unproven string
	for _, shared := range []bool{true, false} {
		edits := make([][]configEdit, len(nodes))
		for i, n := range nodes {
			if edits[i], err = from[n.Role].editsFor(n.Config); err != nil {
				return d, err
			}
		}
		if d.Patches, err = inScopes(nodes, edits, shared); err != nil {
			return d, err
		}
		if unproven = d.firstUnproven(plain); unproven == "" {
			return d, nil
		}
	}
	return Derivation{}, fault.New(fault.Invalid, op, "no patches were found that reproduce the config of node %s", unproven)
}

// ReadGeneration reads from the config of a control plane how it may have been generated. The contract is v1.14 if it has the documents
// for Kubernetes of that version, and otherwise v1.13, which also serves for older configs. Errors: Internal; Invalid without an endpoint.
func ReadGeneration(controlPlane secrets.Value) (Generation, error) {
	cfg, err := machineconfig.ReadConfig(controlPlane.Reveal())
	if err != nil {
		return Generation{}, err
	}
	c := cfg.K8sClusterConfig()
	if c == nil || c.ClusterEndpoint() == nil {
		return Generation{}, fault.New(fault.Invalid, "read machine config", "it has no endpoint of the Kubernetes API")
	}
	g := Generation{Name: c.ClusterName(), Endpoint: c.ClusterEndpoint().String(), Contract: "v1.13", Kubernetes: "v" + constants.DefaultKubernetesVersion}
	if cfg.Has(k8s.KubeClusterConfig) {
		g.Contract = "v1.14"
	}
	image, _, _ := strings.Cut(machineconfig.ImagesOf(cfg).APIServer, "@")
	if v, ok := cluster.ParseRelease(image[strings.LastIndexByte(image, ':')+1:]); ok { // for another tag the patches have the images
		g.Kubernetes = "v" + v.String()
	}
	return g, nil
}

// ConfiguredHostname returns the host name that a config sets; empty if it sets none, or cannot be read.
func ConfiguredHostname(config secrets.Value) string {
	if cfg, err := machineconfig.ReadConfig(config.Reveal()); err == nil {
		return machineconfig.HostnameOf(cfg)
	}
	return ""
}

// configs generates the plain config of each role, as the command of Derivation.Commands does.
func (g Generation) configs(bundle secrets.Value) (map[cluster.Role]config.Provider, error) {
	const op = "generate plain configs"
	contract, err := talosversion.ParseContract(g.Contract)
	if err != nil {
		return nil, err
	}
	b, err := pki.LoadBundle(bundle, time.Time{}) // the time does not reach a config
	if err != nil {
		return nil, err
	}
	in, err := generate.NewInput(g.Name, g.Endpoint, strings.TrimPrefix(g.Kubernetes, "v"), generate.WithVersionContract(contract),
		generate.WithSecretsBundle(b), generate.WithInstallDisk(""), generate.WithInstallImage(""), generate.WithDNSDomain(constants.DefaultDNSDomain),
		generate.WithClusterDiscovery(true))
	if err != nil {
		return nil, fault.New(fault.Invalid, op, "%s", machineconfig.Explain(err))
	}
	out := map[cluster.Role]config.Provider{}
	for role, kind := range map[cluster.Role]machine.Type{cluster.RoleControlPlane: machine.TypeControlPlane, cluster.RoleWorker: machine.TypeWorker} {
		cfg, err := in.Config(kind)
		if err != nil {
			return nil, fault.New(fault.Invalid, op, "%s", machineconfig.Explain(err))
		}
		raw, err := machineconfig.Encode(cfg) // patches are applied to a file
		if err != nil {
			return nil, err
		}
		if out[role], err = machineconfig.ReadConfig(raw); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// firstUnproven returns the first node whose patches do not give its config; empty if there is none.
func (d Derivation) firstUnproven(plain map[cluster.Role]config.Provider) string {
	shared := map[[2]string]config.Provider{}
	for _, n := range d.Nodes {
		patches, kind := d.PatchesOf(n), [2]string{string(n.Role), n.Group}
		own := slices.IndexFunc(patches, func(p DerivedPatch) bool { return p.Scope == ScopeNode })
		if own < 0 {
			own = len(patches)
		}
		if shared[kind] == nil {
			shared[kind] = withDerived(plain[n.Role], patches[:own])
		}
		cfg := withDerived(shared[kind], patches[own:])
		if cfg == nil {
			return n.Name
		}
		raw, encodeErr := machineconfig.Encode(cfg)
		got, gotErr := machineconfig.Digest(secrets.NewValue(raw))
		want, wantErr := machineconfig.Digest(n.Config)
		if cmp.Or(encodeErr, gotErr, wantErr) != nil || got != want {
			return n.Name
		}
	}
	return ""
}

// withDerived returns a config with patches; nil if one cannot be applied, or if cfg is nil.
func withDerived(cfg config.Provider, patches []DerivedPatch) config.Provider {
	if cfg == nil || len(patches) == 0 {
		return cfg
	}
	// Machinery's clones share the URL of the endpoint, so a patch of it would also change the config of the caller.
	raw, err := machineconfig.Encode(cfg)
	if err == nil {
		cfg, err = machineconfig.ReadConfig(raw)
	}
	if err != nil {
		return nil
	}
	for _, p := range patches {
		patch, err := configpatcher.LoadPatch(p.Body.Reveal())
		strategic, ok := patch.(configpatcher.StrategicMergePatch)
		if err != nil || !ok {
			return nil
		}
		if cfg, err = configpatcher.StrategicMerge(cfg, strategic); err != nil {
			return nil
		}
	}
	return cfg
}

// inScopes writes the edits of each node as patches. With shared, each edit is in the widest scope whose nodes all have it.
func inScopes(nodes []ConfiguredNode, edits [][]configEdit, shared bool) ([]DerivedPatch, error) {
	scopes := []PatchScope{ScopeNode}
	if shared {
		scopes = []PatchScope{ScopeAll, ScopeRole, ScopeGroup, ScopeNode}
	}
	var out []DerivedPatch
	for _, scope := range scopes {
		members := map[string][]int{}
		for i, n := range nodes {
			members[scope.of(n)] = append(members[scope.of(n)], i)
		}
		for i, n := range nodes {
			of := scope.of(n)
			if members[of][0] != i || scope != ScopeNode && len(members[of]) < 2 || scope == ScopeGroup && of == "" {
				continue
			}
			patches, err := patchesOfEdits(takeCommon(edits, members[of]), scope, of)
			if err != nil {
				return nil, err
			}
			out = append(out, patches...)
		}
	}
	return out, nil
}

// takeCommon removes the edits that all members have from their lists, and returns them.
func takeCommon(edits [][]configEdit, members []int) []configEdit {
	have := map[string]int{}
	for _, i := range members {
		for _, e := range edits[i] {
			have[e.id]++
		}
	}
	isCommon := func(e configEdit) bool { return have[e.id] == len(members) }
	common := slices.DeleteFunc(slices.Clone(edits[members[0]]), func(e configEdit) bool { return !isCommon(e) })
	for _, i := range members {
		edits[i] = slices.DeleteFunc(edits[i], isCommon)
	}
	return common
}
