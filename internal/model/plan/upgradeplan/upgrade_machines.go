package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// maxKubeletLag is how many minors a kubelet may be older than the API server (Kubernetes, version skew
// policy). It holds from 1.25 on, which is older than every version that Talos' rules here know.
const maxKubeletLag = 3

// LeavesOut reports whether a worker keeps its versions and its config until the last stage replaces its
// machine. kubernetes is the version of the cluster after the upgrade: a kubelet that would be too old for it is
// upgraded before.
func LeavesOut(n UpgradeNode, kubernetes string) bool {
	has, ok := cluster.ParseVersion(n.Kubelet)
	gets, known := cluster.ParseVersion(kubernetes)
	return n.Former && n.Role != cluster.RoleControlPlane && n.Problem == "" &&
		ok && known && has.Major == gets.Major && has.Minor <= gets.Minor && gets.Minor-has.Minor <= maxKubeletLag
}

// StageNodes returns the nodes that a stage may change: all but those that a later one replaces.
func StageNodes(stage Stage, nodes []UpgradeNode, kubernetes string) []UpgradeNode {
	if stage.Kind == StageMachines {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n UpgradeNode) bool { return LeavesOut(n, kubernetes) })
}
