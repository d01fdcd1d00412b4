package world

import (
	"cmp"
	"context"
	"time"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	types "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Foreign is a cluster that people have made with talosctl, on machines that were installed without a schematic.
type Foreign struct {
	// Contract is the version of Talos for which its configs were generated. They still name its installer.
	Contract, Kubernetes, Endpoint string
	// Boxes begin with the control planes.
	Boxes  []Box
	Planes int
	// Patch returns that of a machine.
	Patch func(b Box, controlPlane bool) string
	// ProviderIDs are those of some nodes, by their names.
	ProviderIDs map[string]string
}

// AddForeign starts a cluster, and returns when it runs. The result makes its talosconfig for a role.
func (w *World) AddForeign(f Foreign) (talosconfig func(role string) []byte) {
	contract, err := coreconfig.ParseContractFromVersion(f.Contract)
	w.must(err)
	bundle, err := machinery.NewBundle(machinery.NewFixedClock(time.Now()), coreconfig.TalosVersion1_6) // later ones have a slow RSA key
	w.must(err)
	input := func(as role.Role) *generate.Input {
		in, err := generate.NewInput("home", f.Endpoint, f.Kubernetes, generate.WithVersionContract(contract), generate.WithSecretsBundle(bundle),
			generate.WithInstallDisk("/dev/sda"), generate.WithInstallImage("ghcr.io/siderolabs/installer:"+f.Contract),
			generate.WithEndpointList([]string{f.Boxes[0].Address}), generate.WithRoles(role.MakeSet(as)))
		w.must(err)
		return in
	}
	var first *machine
	for i, b := range f.Boxes {
		first = cmp.Or(first, w.addInstalled(b, w.generate(input(role.Admin), i < f.Planes, f.Patch(b, i < f.Planes))))
	}
	time.Sleep(time.Minute)
	w.change(func() {
		w.startEtcd(first, &kubeState{nodes: map[string]*nodeObject{}, objects: map[string]map[string]string{}})
		_, err = first.etcd.state.apply("of Talos", first.active.bootstrapManifests(), false)
	})
	w.must(err)
	time.Sleep(time.Minute)
	w.change(func() {
		for name, id := range f.ProviderIDs {
			first.etcd.state.nodes[name].ProviderID, w.box(name).node.ProviderID = id, id
		}
	})
	return func(as string) []byte {
		c, err := input(role.Role(as)).Talosconfig()
		w.must(err)
		text, err := c.Bytes()
		w.must(err)
		return text
	}
}

func (w *World) generate(in *generate.Input, controlPlane bool, patch string) *config {
	generated, err := in.Config(map[bool]types.Type{true: types.TypeControlPlane, false: types.TypeWorker}[controlPlane])
	w.must(err)
	loaded, err := configpatcher.LoadPatch([]byte(patch))
	w.must(err)
	patched, err := configpatcher.Apply(configpatcher.WithConfig(generated), []configpatcher.Patch{loaded})
	w.must(err)
	text, err := patched.Bytes()
	w.must(err)
	c, err := w.configs.parse(secrets.NewValue(text))
	w.must(err)
	return c
}

// addInstalled adds a machine that boots with a config.
func (w *World) addInstalled(of Box, c *config) *machine {
	w.AddBox(of)
	m := &machine{
		Machine: cloud.Machine{
			Ref:  cloud.MachineRef{Owner: cloud.Owner{Cluster: cluster.Ref{Name: "home", UID: "foreign"}}, ID: of.Name, Cloud: of.Name},
			Name: of.Name, ProviderID: "ichor://" + of.Name, Role: cluster.RoleWorker, State: cloud.MachineRunning, Public: of.Address, Private: of.Address,
		},
		node: node{system: system{version: of.Talos}, first: c, booted: c, active: c, saved: c, pulled: map[string]bool{}},
	}
	w.change(func() {
		m.box = w.box(of.Name)
		m.box.node, m.box.waits, m.box.Disks[0].Data, w.machines = m, false, talosData, append(w.machines, m)
		if c.provider.Machine().Type().IsControlPlane() {
			m.Role, w.planes = cluster.RoleControlPlane, append(w.planes, m)
		}
		w.restart(m)
	})
	return m
}

// rename gives a cluster the name and uid under which it is imported, and its machines their ids, since the world tells them apart by these.
func (w *World) rename(rec cluster.Record) {
	if !rec.Importing() {
		return
	}
	w.change(func() { // its elections go on under that uid
		for _, m := range w.existing() {
			if n := rec.Nodes[m.Name]; n.IsImported() {
				m.Ref.Owner, m.Ref.ID = cloud.Owner{Cluster: rec.Ref, Group: n.Group}, cluster.UIDOf(m.Name, rec.Ref.UID)
			}
		}
	})
}

// Reader is the client with which the command ichor reads a cluster to import.
type Reader struct{ machineAPI }

// Reader returns it.
func (w *World) Reader() Reader { return Reader{machineAPI{w}} }

// FirstConfig returns the config of a node to a talosconfig of its cluster.
func (r Reader) FirstConfig(ctx context.Context, login talos.Login, address string) (out secrets.Value, err error) {
	err = r.w.toNode(address).read(ctx, func() error {
		m := firstOf(r.w.machines, func(m *machine) bool { return m.certified && r.w.reaches(m, address) })
		if m == nil || !m.active.talosCAs.admit(authoritiesOf(login.CA)) {
			return fault.New(fault.Unavailable, "dial machine API", "%s does not answer", address)
		}
		out = secrets.NewValue([]byte(m.active.text))
		return nil
	})
	return out, err
}

// Discovered returns the nodes of a cluster.
func (r Reader) Discovered(ctx context.Context, bundle secrets.Value, address string) ([]cluster.DiscoveredNode, error) {
	return readNode(ctx, r.machineAPI, bundle, address, func(asked *machine) (out []cluster.DiscoveredNode) {
		for _, m := range r.w.existing() {
			if m.cluster() == asked.cluster() {
				out = append(out, cluster.DiscoveredNode{Hostname: m.Name, Addresses: []string{m.Private}})
			}
		}
		return out
	})
}

// KubeNodes lists the Node objects of the cluster that was added first.
func (r Reader) KubeNodes(ctx context.Context, bundle secrets.Value, _ string) ([]live.KubeNode, error) {
	client, err := r.w.configs.client(bundle)
	if err != nil {
		return nil, err
	}
	return kubeAPI{w: r.w, of: r.w.Machines()[0].Cluster, client: client}.Nodes(ctx)
}
