package live

import (
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Drain is the drain of one node.
type Drain struct {
	Node NodeID
	// ID is the same in all rounds and attempts of a drain, and another in the next drain of the node.
	ID string
	// Final says that the machine is deleted next, which ends whatever still runs on it.
	Final bool
	// OnlyBalancers takes the node out of load balancers, and leaves its pods: the Cluster Autoscaler has drained it.
	OnlyBalancers bool
	// MaxWait limits how long load balancers may hold up the evictions; 0 for no limit.
	MaxWait time.Duration
	Options cluster.DrainOptions
}

// DrainState is what a drain still waits for.
type DrainState struct {
	// Waits says what has to happen before pods are evicted. The other fields are empty then.
	Waits string
	// Pods are sorted by namespace and name.
	Pods []RemainingPod
	// Terminating says that pods are left, and that none can hold up the drain: all are evicted, and their kubelet ends them soon.
	Terminating bool
	// Queued says that budgets refuse evictions, and that each still allowed one less than BudgetTurn ago: the pods wait for their turn.
	Queued bool
	// Volumes are attached to the node although their pods are gone, sorted. They are read only when no pod is left.
	Volumes []string
}

// BudgetTurn is how long the successor of an evicted pod may take to get ready before its budget counts as blocked.
const BudgetTurn = 2 * time.Minute

// RemainingPod is a pod on a node that is being drained.
type RemainingPod struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Why says why the pod is still there: the PodDisruptionBudget that blocks its eviction, its grace
	// period, or the error.
	Why string `json:"why"`
	// Budget is the PodDisruptionBudget in its namespace that has refused the eviction, if one has.
	Budget string `json:"budget,omitempty"`
}
