package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// UpgradeNode is a node as it was last observed.
type UpgradeNode struct {
	Machine string       `json:"machine"` // machine id
	Name    string       `json:"name"`
	Group   string       `json:"group"`
	Role    cluster.Role `json:"role"`
	// Problem says why the fields below are not known; empty when the node answered.
	Problem string `json:"problem,omitempty"`
	// Silent says that the machine API gave no answer at all.
	Silent bool `json:"silent,omitempty"`
	// Leader is true for the leader of etcd.
	Leader bool `json:"leader,omitempty"`
	// HoldsLease is true for the leader of the controller manager or the scheduler.
	HoldsLease bool `json:"holdsLease,omitempty"`
	// LeftEtcd is true for a control plane that says it is no member of etcd.
	LeftEtcd bool `json:"leftEtcd,omitempty"`
	// Ready, Stage, Unmet and BootID are what the machine API reports.
	Ready  bool     `json:"ready,omitempty"`
	Stage  string   `json:"stage,omitempty"`
	Unmet  []string `json:"unmet,omitempty"`
	BootID string   `json:"bootID,omitempty"`
	// Talos and Schematic are those of the running system. For a node whose group has a schematic of its
	// own and runs it, Schematic is that of the cluster, so that all nodes compare alike, and Variant is
	// the one that runs.
	Talos     string `json:"talos,omitempty"`
	Schematic string `json:"schematic,omitempty"`
	Variant   string `json:"variant,omitempty"`
	// Build is that of live.NodeFacts. It stays out of histories.
	Build string `json:"-"`
	// LacksVariant says that it runs the schematic of the cluster although its group has one of its own. A machine
	// with an image of its own always has a Variant, which is the wrong one then.
	LacksVariant bool `json:"lacksVariant,omitempty"`
	// Kubelet, APIServer, ControllerManager and Scheduler are versions, by the images of the running
	// machine config.
	Kubelet           string `json:"kubelet,omitempty"`
	APIServer         string `json:"apiServer,omitempty"`
	ControllerManager string `json:"controllerManager,omitempty"`
	Scheduler         string `json:"scheduler,omitempty"`
	// ConfigSHA256 is the digest of the running machine config, or of a staged one if the running one is
	// right. WantSHA256 is that of the config which the record gives for this node, without Lacks.
	ConfigSHA256 string `json:"configSHA256,omitempty"`
	WantSHA256   string `json:"wantSHA256,omitempty"`
	// Lacks are the paths of that config which only a new machine would get.
	Lacks []string `json:"lacks,omitempty"`
	// NeedsReboot says that it was seen to run a config from which it gets to the wanted one only with a reboot.
	NeedsReboot bool `json:"needsReboot,omitempty"`
	// KeepsAPI says that a control plane was seen to get from its config to the wanted one without a restart of the API server or etcd.
	KeepsAPI bool `json:"keepsAPI,omitempty"`
	// ExtensionSettings says that its config differs from the wanted one in settings that have to match its image.
	ExtensionSettings bool `json:"extensionSettings,omitempty"`
	// Cordoned and NodeReady are read from the Node object.
	Cordoned  bool `json:"cordoned,omitempty"`
	NodeReady bool `json:"nodeReady,omitempty"`
	// Removal says that it was cordoned because a spec lacked it.
	Removal bool `json:"removal,omitempty"`
	// Working are the DaemonSets of the system that were seen to work on it, if they were asked for.
	Working []string `json:"working,omitempty"`
	// EvictFor are taints that the node will get and that end pods which do not tolerate them (NoExecute).
	EvictFor []cluster.Taint `json:"evictFor,omitempty"`
	// Former says that the machine was made of other settings than its group has, or will have.
	Former bool `json:"former,omitempty"`
	// Room is how many machines its zone of a pool has for its group, if some zone lacks a spare. Nodes with most are replaced last.
	Room int `json:"room,omitempty"`
}

// Components of Kubernetes that an upgrade changes on nodes, in this order.
const (
	ComponentAPIServer         = "kube-apiserver"
	ComponentControllerManager = "kube-controller-manager"
	ComponentScheduler         = "kube-scheduler"
	ComponentKubelet           = "kubelet"
)

// Components returns the components that run on nodes of a role.
func Components(role cluster.Role) []string {
	if role == cluster.RoleControlPlane {
		return []string{ComponentAPIServer, ComponentControllerManager, ComponentScheduler, ComponentKubelet}
	}
	return []string{ComponentKubelet}
}

// Component returns the version of a component of Kubernetes on the node.
func (n UpgradeNode) Component(name string) string {
	switch name {
	case ComponentAPIServer:
		return n.APIServer
	case ComponentControllerManager:
		return n.ControllerManager
	case ComponentScheduler:
		return n.Scheduler
	case ComponentKubelet:
		return n.Kubelet
	}
	return ""
}

// NeedsStage reports whether a node still needs a stage. A node whose state is not known does; one with
// newer versions does not, since nothing is ever downgraded.
func NeedsStage(n UpgradeNode, stage Stage) bool {
	if stage.Kind == StageMachines {
		return n.Former
	}
	if n.Problem != "" {
		return true
	}
	switch stage.Kind {
	case StageTalos:
		c, ok := plan.CompareVersions(n.Talos, stage.To.Talos)
		return !ok || c < 0 || c == 0 && (n.LacksVariant || stage.To.Schematic != "" && n.Schematic != stage.To.Schematic)
	case StageKubernetes:
		return slices.ContainsFunc(Components(n.Role), func(name string) bool { return ComponentOutdated(n, name, stage.To.Kubernetes) })
	case StageConfig:
		return n.ConfigSHA256 != n.WantSHA256
	}
	return false
}

// ComponentOutdated reports whether a component of a node is older than version, or its version is not
// known. It is false for components that nodes of this role do not have.
func ComponentOutdated(n UpgradeNode, component, version string) bool {
	return slices.Contains(Components(n.Role), component) && (n.Problem != "" || plan.Older(n.Component(component), version))
}

// LowestVersions returns the lowest Talos and the lowest Kubernetes component of the nodes that
// answered, and a schematic other than want if a node has one. Fields that no node reports are empty.
func LowestVersions(nodes []UpgradeNode, want string) plan.Versions {
	var v plan.Versions
	schematics := []string{}
	lower := func(have *string, version string) {
		if r, ok := cluster.ParseVersion(version); ok && (*have == "" || plan.Newer(*have, version)) {
			*have = "v" + r.String()
		}
	}
	for _, n := range nodes {
		if n.Problem != "" {
			continue
		}
		lower(&v.Talos, n.Talos)
		for _, name := range Components(n.Role) {
			lower(&v.Kubernetes, n.Component(name))
		}
		schematics = append(schematics, n.Schematic)
	}
	slices.Sort(schematics)
	for _, s := range schematics {
		if v.Schematic = s; s != want {
			break
		}
	}
	return v
}
