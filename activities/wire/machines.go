package wire

import (
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// KubeTarget is a way to a cluster's Kubernetes API: its record or, for a cluster that Ichor did not
// create, a kubeconfig.
type KubeTarget struct {
	Ref cluster.Ref `json:"ref"`
	// Kubeconfig is a reference; empty for clusters that Ichor has a record of.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// None means that there is no access to the Kubernetes API. A machine that runs counts as
	// ready then.
	None bool `json:"none,omitempty"`
}

// MemberFact is the state of one member.
type MemberFact struct {
	ID         string             `json:"id"`
	CloudID    string             `json:"cloudID,omitempty"`
	Name       string             `json:"name"`
	State      cloud.MachineState `json:"state,omitempty"`
	Public     string             `json:"public,omitempty"`
	Private    string             `json:"private,omitempty"`
	ProviderID string             `json:"providerID,omitempty"`
	// Fresh machines are not reported as missing. They were created recently, and reads of the cloud
	// may lag; or their group would not act on the report.
	Fresh bool `json:"fresh,omitempty"`
	// Joined means that the Node object exists.
	Joined bool `json:"joined,omitempty"`
	// NodeReady means that the node is Ready, has the machine's provider ID and is initialised.
	NodeReady bool `json:"nodeReady,omitempty"`
	// Detail describes what is missing. A change of it alone is not reported.
	Detail string `json:"detail,omitempty"`
	// Refusal is set if the cloud has not started the machine.
	Refusal cloud.Refusal `json:"refusal,omitzero"`
}

// Machine returns the state and the addresses of the member's machine.
func (f MemberFact) Machine() cloud.Machine {
	return cloud.Machine{State: f.State, Public: f.Public, Private: f.Private}
}

// Same reports whether two facts show the same state of a machine and its node.
func (f MemberFact) Same(o MemberFact) bool {
	f.Detail, o.Detail = "", ""
	f.Public, o.Public = f.Machine().Address(), o.Machine().Address() // a workflow keeps only the one that it dials
	return f == o
}

// SameMachine is same without the state of the node.
func (f MemberFact) SameMachine(o MemberFact) bool {
	f.Joined, f.NodeReady = o.Joined, o.NodeReady
	return f.Same(o)
}

// UserData names user data in the store, for machines whose config Ichor does not render.
type UserData struct {
	Ref    string `json:"ref"`
	SHA256 string `json:"sha256"`
}

// InCluster is the kubeconfig reference of the cluster in which the worker runs.
const InCluster = "in-cluster"

// UpgradeTarget is a node with its group and role.
type UpgradeTarget struct {
	Node  cluster.NodeAddress `json:"node"`
	Group string              `json:"group"`
	Role  cluster.Role        `json:"role"`
}
