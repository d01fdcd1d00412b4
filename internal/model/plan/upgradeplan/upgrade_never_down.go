package upgradeplan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Recorded returns the versions that the record has after a stage.
func (s Stage) Recorded() plan.Versions { return cmp.Or(s.Record, s.To) }

// withRecord sets what the stages record. Their versions begin at those of the oldest node, so the record keeps
// its own where they are newer, and follows the API servers when all of those are ahead. Its Talos goes back only
// to a wanted one, which the refusals of nodes allow when none runs a newer.
func withRecord(stages []Stage, record, to plan.Versions, nodes []UpgradeNode, rules plan.VersionRules) []Stage {
	if plan.Newer(record.Talos, to.Talos) {
		record.Talos, record.Schematic = to.Talos, to.Schematic
	}
	served := lowestAPIServer(nodes)
	for i, s := range stages {
		next := s.To
		switch {
		case plan.Newer(record.Talos, next.Talos):
			next.Talos, next.Schematic = record.Talos, record.Schematic
		case next.Schematic != to.Schematic:
			next.Schematic = record.Schematic
		}
		if plan.Newer(record.Kubernetes, next.Kubernetes) {
			next.Kubernetes = record.Kubernetes
		}
		if plan.Newer(served, next.Kubernetes) && !plan.Newer(served, to.Kubernetes) {
			if supported, _ := rules.SupportsKubernetes(next.Talos, served); supported {
				next.Kubernetes = served
			}
		}
		if next != s.To {
			stages[i].Record = next
		}
	}
	return stages
}

// lowestAPIServer returns the version of the oldest API server; empty unless all are known.
func lowestAPIServer(nodes []UpgradeNode) string {
	lowest := ""
	for _, n := range nodes {
		if n.Role != cluster.RoleControlPlane {
			continue
		}
		v, ok := cluster.ParseVersion(n.APIServer)
		if !ok || n.Problem != "" {
			return ""
		}
		if lowest == "" || plan.Newer(lowest, n.APIServer) {
			lowest = "v" + v.String()
		}
	}
	return lowest
}

// recordRefusals refuses an older Kubernetes than the record has, whatever nodes run now. at has the lowest running
// versions: if those are newer than wanted, too, PlanStages has said it.
func recordRefusals(record, at, to plan.Versions) []plan.Refusal {
	if !plan.Newer(record.Kubernetes, to.Kubernetes) || plan.Newer(at.Kubernetes, to.Kubernetes) {
		return nil
	}
	return []plan.Refusal{{
		Field: "kubernetes", Kind: plan.RefusedDowngrade,
		Reason: fmt.Sprintf("Kubernetes %s is recorded and %s is older: %s", record.Kubernetes, to.Kubernetes, plan.KubernetesStays(record.Kubernetes)),
	}}
}

// NoneRunsNewer reports whether all nodes were seen to run a version of Talos or an older one. It is false without nodes.
func NoneRunsNewer(nodes []UpgradeNode, talos string) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n UpgradeNode) bool {
		c, ok := plan.CompareVersions(n.Talos, talos)
		return n.Problem != "" || !ok || c > 0
	})
}

// Components returns the versions in the machine config of a node. That of kube-proxy, which control planes have,
// changes with their kubelet.
func (n UpgradeNode) Components() cluster.Components {
	if n.Role != cluster.RoleControlPlane {
		return cluster.Components{Kubelet: n.Kubelet}
	}
	return cluster.Components{APIServer: n.APIServer, ControllerManager: n.ControllerManager, Scheduler: n.Scheduler, Proxy: n.Kubelet, Kubelet: n.Kubelet}
}

// KeepNewer returns want with those versions of has that are newer. Empty fields of want stand for version.
func KeepNewer(want cluster.Components, version string, has cluster.Components) cluster.Components {
	keep := func(want *string, has string) {
		if plan.Newer(has, cmp.Or(*want, version)) {
			*want = has
		}
	}
	keep(&want.APIServer, has.APIServer)
	keep(&want.ControllerManager, has.ControllerManager)
	keep(&want.Scheduler, has.Scheduler)
	keep(&want.Proxy, has.Proxy)
	keep(&want.Kubelet, has.Kubelet)
	return want
}

// ComponentVersions returns the versions that a node keeps while one of its components is upgraded to a version: those
// of the components that follow, and those that are newer. The others are empty.
func ComponentVersions(n UpgradeNode, component, version string) cluster.Components {
	has := n.Components()
	var keeps cluster.Components
	switch component {
	case ComponentAPIServer:
		keeps = cluster.Components{ControllerManager: has.ControllerManager, Scheduler: has.Scheduler, Proxy: has.Proxy, Kubelet: has.Kubelet}
	case ComponentControllerManager:
		keeps = cluster.Components{Scheduler: has.Scheduler, Proxy: has.Proxy, Kubelet: has.Kubelet}
	case ComponentScheduler:
		keeps = cluster.Components{Proxy: has.Proxy, Kubelet: has.Kubelet}
	}
	return KeepNewer(keeps, version, has)
}

// VersionsAhead returns the VersionsAhead of a record after a control plane has got some versions. Kubelets and kube-proxy are not part
// of it, since they wait for the last API server.
func VersionsAhead(rec cluster.Record, got cluster.Components) cluster.Components {
	got.Kubelet, got.Proxy = "", ""
	return KeepNewer(cluster.Components{}, rec.Pinned.KubernetesVersion, KeepNewer(rec.VersionsAhead, rec.Pinned.KubernetesVersion, got))
}

// NewMachineVersions returns the versions of a new machine that differ from the pinned one.
func NewMachineVersions(rec cluster.Record, role cluster.Role) cluster.Components {
	if role != cluster.RoleControlPlane {
		return cluster.Components{}
	}
	return VersionsAhead(rec, cluster.Components{})
}
