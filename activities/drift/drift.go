package drift

import (
	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Drift compares clusters with their records, and restores the labels and taints of nodes.
type Drift struct {
	Store   activities.Store
	Clouds  activities.Clouds
	Kube    *activities.KubeClients
	Secrets secrets.Resolver
	// Machines and Configs are for the manifests that control planes render, and for the members of etcd.
	Machines activities.Machines
	Configs  activities.MachineConfigs
}
