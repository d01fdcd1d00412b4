package world

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Machine is the state of a machine that the cloud has.
type Machine struct {
	ID, CloudID, Name, Group, Flavor string
	Cluster                          cluster.Ref
	ControlPlane, EtcdMember         bool
	Zone                             string
	// Public is empty for a private node.
	Public, Private string
	// Alive says that Talos answers, and Ready that its kubelet works and has a Node object.
	Alive, Ready bool
	// Exited are its components that are down since they exit, with spaces between.
	Exited string
	// Cordoned and Holder are those of the Node object.
	Cordoned bool
	Holder   string
	// Talos, Kubelet and APIServer are versions.
	Talos, Kubelet, APIServer string
	// Config is the one that it runs, NextConfig that of its next boot, and BootConfig the one with which it has booted.
	Config, NextConfig, BootConfig string
	Boots                          int
	// MachineToken is that of Config.
	MachineToken string
	// Schematic is that of its system, and Image the one of which it was made.
	Schematic, Image string
	// Installer has written its system; empty for one from an image.
	Installer string
	Built
}

// Built has further settings of a machine in the cloud. Placed says that it is in a placement group.
type Built struct {
	DiskGiB, DataGiB int
	Spot, Placed     bool
	Networks, Tags   string
	// Role is that of a machine on AWS.
	Role string
}

// Machines returns the machines of all clusters, oldest first.
func (w *World) Machines() []Machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []Machine
	for _, m := range slices.DeleteFunc(w.existing(), w.isWrittenOff) {
		seen := Machine{
			ID: m.Ref.ID, CloudID: m.Ref.Cloud, Name: m.Name, Group: m.Ref.Owner.Group, Flavor: m.Flavor, Zone: m.Zone, Cluster: m.cluster(),
			ControlPlane: m.controlPlane(), EtcdMember: m.etcd != nil && m.etcd.has(m), Alive: m.up(), Public: m.Public, Private: m.Private,
			Talos: m.system.version, Kubelet: m.active.versions[upgradeplan.ComponentKubelet], APIServer: m.active.versions[upgradeplan.ComponentAPIServer],
			Config: m.active.text, NextConfig: m.saved.text, BootConfig: m.booted.text, Boots: m.boots, MachineToken: m.active.machineToken,
			Exited: strings.Join(m.exited(), " "), Schematic: m.system.schematic, Image: m.ImageID, Built: m.built, Installer: m.system.installer,
		}
		if n := w.nodeObject(m); n != nil {
			seen.Ready, seen.Cordoned, seen.Holder = m.healthy(), n.Cordoned, n.Holder
		}
		out = append(out, seen)
	}
	return out
}

// Resources returns the kinds and names of all that the cloud has besides machines.
func (w *World) Resources() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for _, r := range w.resources {
		out = append(out, r.Kind+" "+r.Name)
	}
	for _, i := range w.images {
		out = append(out, "image "+i.Name)
	}
	return out
}

// Quorum reports whether the etcd of a cluster has a leader.
func (w *World) Quorum(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.led(name) != nil
}

// Objects returns the applied objects of a cluster by "Kind namespace/name", each with its values by path. It is nil without quorum.
func (w *World) Objects(name string) map[string]map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := w.led(name); e != nil {
		return maps.Clone(e.state.objects)
	}
	return nil
}

// NodeObjects returns those of a cluster by name. It is empty without quorum.
func (w *World) NodeObjects(name string) map[string]live.KubeNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[string]live.KubeNode{}
	if e := w.led(name); e != nil {
		for node, n := range e.state.nodes {
			out[node] = n.KubeNode
		}
	}
	return out
}

func (w *World) led(name string) *etcd {
	for _, m := range w.machines {
		if m.cluster().Name == name && m.etcd != nil && m.etcd.leader() != nil {
			return m.etcd
		}
	}
	return nil
}
