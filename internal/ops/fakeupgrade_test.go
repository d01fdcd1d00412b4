package ops

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

var (
	oldVersions = plan.Versions{Talos: "v1.13.5", Schematic: "aaaaaaaaaaaaaaaaaaaa", Kubernetes: "v1.36.3"}
	newVersions = plan.Versions{Talos: "v1.14.1", Schematic: "bbbbbbbbbbbbbbbbbbbb", Kubernetes: "v1.37.0"}
)

func fakeNodes(clusterName string) []plan.UpgradeNode {
	var out []plan.UpgradeNode
	for i, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker, cluster.RoleWorker} {
		group, id := "a", fmt.Sprintf("aaaa%d", i)
		n := plan.UpgradeNode{
			Machine: id, Role: role, Talos: oldVersions.Talos, Schematic: oldVersions.Schematic, Kubelet: oldVersions.Kubernetes,
			ConfigSHA256: "1234567890abcdef", WantSHA256: "1234567890abcdef",
		}
		if role == cluster.RoleControlPlane {
			group = cluster.ControlPlaneGroup
			n.APIServer, n.ControllerManager, n.Scheduler = n.Kubelet, n.Kubelet, n.Kubelet
		}
		n.Group, n.Name = group, cluster.MachineName(clusterName, group, id)
		out = append(out, n)
	}
	return out
}

func fakePlan(clusterName string) plan.UpgradePlan {
	items := func() []plan.RolloutNode {
		var out []plan.RolloutNode
		for _, n := range fakeNodes(clusterName) {
			out = append(out, plan.RolloutNode{Machine: n.Machine, Name: n.Name, Group: n.Group, Role: n.Role, State: plan.RolloutPending})
		}
		return out
	}
	between := oldVersions
	between.Talos, between.Schematic = newVersions.Talos, newVersions.Schematic
	return plan.UpgradePlan{Stages: []plan.StagePlan{
		{Stage: plan.Stage{Kind: plan.StageTalos, From: oldVersions, To: between, Reason: "Talos first"}, Nodes: items(), Batches: 3},
		{Stage: plan.Stage{Kind: plan.StageKubernetes, From: between, To: newVersions}, Nodes: items(), Batches: 3},
	}}
}

// rolling returns a status in the first stage with these states of nodes.
func rolling(clusterName string, states ...plan.RolloutState) api.UpgradeStatus {
	s := api.UpgradeStatus{Stage: 1}
	for i, n := range fakePlan(clusterName).Stages[0].Nodes {
		n.State = states[i]
		s.Nodes = append(s.Nodes, api.NodeRoll{RolloutNode: n, Began: time.Now()})
	}
	return s
}
