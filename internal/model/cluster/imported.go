package cluster

import (
	"net"
	"time"
)

// BasePlain is the Talos.Base of an imported cluster.
const BasePlain = "plain"

// IsPlain reports whether machine configs begin with Talos' plain ones, to which Ichor adds no settings of its own.
func (t Talos) IsPlain() bool { return t.Base == BasePlain }

// Imported says that a cluster ran before Ichor managed it.
type Imported struct {
	At time.Time `json:"at"`
	// Withheld are the stored patches that the file of its pool names by reference.
	Withheld []Source `json:"withheld,omitempty"`
}

// IsImported reports whether the cluster was imported, or is being imported.
func (r Record) IsImported() bool { return !r.Imported.At.IsZero() }

// Importing reports whether an import has begun and not finished. Until it has, nothing may change the cluster's machines.
func (r Record) Importing() bool {
	return r.IsImported() && r.Phase == PhaseCreating && r.Recovery == nil
}

// ImportedNode has the facts about a node that Ichor has not installed. They end when its machine is given back.
type ImportedNode struct {
	// Platform is Talos' name for the image that it runs. Every imported node has one.
	Platform string `json:"platform"`
	// Hostname is the one that its config had; empty if Talos or DHCP chose it.
	Hostname string `json:"hostname,omitempty"`
	// CountsAs is the schematic of its group at the import, if it ran a system without one.
	CountsAs string `json:"countsAs,omitempty"`
}

// IsImported reports whether the node ran before Ichor managed it.
func (n NodeRecord) IsImported() bool { return n.Imported.Platform != "" }

// Import is what the command ichor has found of a running cluster. It goes to a worker through the store.
type Import struct {
	// Bundle is the store key of the PKI bundle.
	Bundle   string         `json:"bundle"`
	Nodes    []NodeToImport `json:"nodes"`
	Withheld []Source       `json:"withheld,omitempty"`
	// Earlier are the uids under which other imports of the name have stored keys. One that was killed before its run has no record.
	Earlier []string `json:"earlier,omitempty"`
}

// NodeToImport is a node with its machine.
type NodeToImport struct {
	Identity
	MACs []string `json:"macs"`
	Name string   `json:"name"`
	Role Role     `json:"role"`
	// Address is that of its machine API, and Private that of its Node object.
	Address string `json:"address"`
	Private string `json:"private"`
	// ProviderID and Schematic are empty if it has none.
	ProviderID string     `json:"providerID,omitempty"`
	Schematic  string     `json:"schematic,omitempty"`
	Record     NodeRecord `json:"record"`
}

// AddressIn returns the node's names and addresses in a cluster. Its machine id follows from both names.
func (n NodeToImport) AddressIn(ref Ref) NodeAddress {
	return NodeAddress{MachineID: UIDOf(n.Name, ref.UID), Name: n.Name, Address: n.Address, Private: n.Private}
}

// DiscoveredNode is a member of a cluster as Talos' discovery shows it.
type DiscoveredNode struct {
	Hostname  string
	Addresses []string
}

// URL returns that of the Kubernetes API at the address of a normalised spec.
func (e Endpoint) URL() string { return "https://" + net.JoinHostPort(e.Address, "6443") }
