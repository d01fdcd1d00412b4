package cluster

import (
	"maps"
	"slices"
	"strings"
)

// NodeRecord has the facts about a node whose machine has a name of its own. They are stored before its first config is rendered.
type NodeRecord struct {
	Group string `json:"group"`
	// MachineID is that of the last use of its machine, unless that began with an import. Reused says that the cluster has had the
	// machine before, so that a request with its name may mean an earlier node.
	MachineID string `json:"machineID,omitempty"`
	Reused    bool   `json:"reused,omitempty"`
	// Disk is the identifier of its system disk.
	Disk string `json:"disk,omitempty"`
	// Link is the name of its interface in the cluster's network when it last got a config, and LinkMAC the permanent address of that.
	Link    string `json:"link,omitempty"`
	LinkMAC string `json:"linkMAC,omitempty"`
	// SAN is the address at which it is dialled, if no interface has that, as behind NAT.
	SAN string `json:"san,omitempty"`
	// Flavor and Zone are the values of its labels: those for which it was taken, or a later zone of its entry. They default to those of its group.
	Flavor string `json:"flavor,omitempty"`
	Zone   string `json:"zone,omitempty"`
	// Installer is the image with which it was to be installed. Its config keeps naming that, so that an upgrade of Talos changes no config.
	Installer string `json:"installer,omitempty"`
	// Platform is Talos' name for the image with which its machine was taken; empty for metal.
	Platform string `json:"platform,omitempty"`
	// Slots is set once it has been upgraded from or to a custom installer.
	Slots Slots `json:"slots,omitzero"`
	// WasControlPlane says that a snapshot of etcd may have it as a member.
	WasControlPlane bool `json:"wasControlPlane,omitempty"`
	// Imported is set for a node that Ichor has not installed.
	Imported ImportedNode `json:"imported,omitzero"`
}

// GroupOfNode returns the group for which a node was last made, also if the node or the group is gone. It is empty for a node of other origin.
// Names that the record lacks are those of MachineName, whose machine ids have no dash.
func (r Record) GroupOfNode(node string) string {
	if n, ok := r.Nodes[node]; ok {
		return n.Group
	}
	rest, ok := strings.CutPrefix(node, r.Ref.Name+"-")
	if end := strings.LastIndexByte(rest, '-'); ok && end > 0 {
		return rest[:end]
	}
	return ""
}

// NoteNode stores the facts of a node whose machine has just been taken. Older snapshots may still have the name as a member of etcd.
// The disk of a node that has survived a restore is gone with its machine, so the name is not protected any more. Safe to repeat.
func (r *Record) NoteNode(name string, n NodeRecord) {
	n.WasControlPlane = n.Group == ControlPlaneGroup || r.HadControlPlane([]string{name})
	was, known := r.Nodes[name]
	n.Reused = was.Reused || known && was.MachineID != n.MachineID
	nodes := map[string]NodeRecord{}
	maps.Copy(nodes, r.Nodes)
	nodes[name] = n
	r.Nodes = nodes
	r.Survivors.Nodes = slices.DeleteFunc(slices.Clone(r.Survivors.Nodes), func(s string) bool { return s == name })
}

// ChangeNode changes the facts of a node that has some, and reports whether they differ.
func (r *Record) ChangeNode(name string, change func(NodeRecord) NodeRecord) bool {
	was, known := r.Nodes[name]
	if !known || change(was) == was {
		return false
	}
	r.Nodes = maps.Clone(r.Nodes)
	r.Nodes[name] = change(was)
	return true
}

// UniqueName returns a name that means one node for ever. The name of a pool's machine returns with it, so there it is that of MachineName.
func (r Record) UniqueName(group string, n NodeAddress) string {
	if !r.Spec.Cloud.HasPool() || n.MachineID == "" {
		return n.Name
	}
	return MachineName(r.Ref.Name, group, n.MachineID)
}

// MachineIDIn returns the machine id in the UniqueName of a pool's node. It is empty for other names.
func (r Record) MachineIDIn(name string) string {
	if _, own := r.Nodes[name]; own || !r.Spec.Cloud.HasPool() || r.GroupOfNode(name) == "" {
		return ""
	}
	return name[strings.LastIndexByte(name, '-')+1:]
}

// HadControlPlane reports whether any of some nodes is or was a control plane of a cluster with this name.
func (r Record) HadControlPlane(nodes []string) bool {
	return slices.ContainsFunc(nodes, func(n string) bool { return r.Nodes[n].WasControlPlane || r.GroupOfNode(n) == ControlPlaneGroup })
}

// GeneratedFor reports whether a name is the one that MachineName gives a machine of a cluster, in any group.
func GeneratedFor(name, cluster, machineID string) bool {
	return name == MachineName(cluster, Record{Ref: Ref{Name: cluster}}.GroupOfNode(name), machineID)
}
