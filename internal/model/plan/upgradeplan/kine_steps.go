package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// KineNode is a control plane of a cluster with kine.
type KineNode struct {
	Node cluster.NodeAddress `json:"node"`
	// Problem says why its config is not known. The other fields are false then.
	Problem string `json:"problem,omitempty"`
	// Differs says that it has another URL, CA or image than is wanted, and Lost that its URL and CA do not lead to the cluster's database.
	Differs bool `json:"differs,omitempty"`
	Lost    bool `json:"lost,omitempty"`
	// Serves says that its API server was seen to be ready.
	Serves bool `json:"serves,omitempty"`
}

// IsDown reports whether a control plane has nothing to lose by the wanted settings.
func (n KineNode) IsDown() bool { return n.Differs && (n.Lost || !n.Serves) }

// KineStep gives a control plane the wanted settings of kine, or only waits until it serves with them.
type KineStep struct {
	Node cluster.NodeAddress
	// Reason is that of the restart of kine. It is empty for a step that only waits.
	Reason plan.DisruptionReason
	// Proves says that no later step begins unless the control plane serves.
	Proves bool
}

// KineSteps returns the order of a change of kine's settings. Control planes that are down come first, and none of them keeps the settings
// from another: a kubelet may report its pods through any API server. One that serves is changed only when all that have the settings
// serve with them, so that a broken image takes down one control plane at most, however often it is applied. Silent ones are left out.
func KineSteps(nodes []KineNode) []KineStep {
	var lost, broken, proofs, serving []KineStep
	risks := slices.ContainsFunc(nodes, func(n KineNode) bool { return n.Differs && !n.IsDown() })
	for _, n := range nodes {
		switch {
		case n.Differs && n.Lost:
			lost = append(lost, KineStep{Node: n.Node, Reason: plan.ForOutage})
		case n.IsDown():
			broken = append(broken, KineStep{Node: n.Node, Reason: plan.ForChange})
		case n.Differs:
			serving = append(serving, KineStep{Node: n.Node, Reason: plan.ForChange, Proves: true})
		}
		if n.IsDown() || risks && !n.Differs && n.Problem == "" {
			proofs = append(proofs, KineStep{Node: n.Node, Proves: true})
		}
	}
	return slices.Concat(lost, broken, proofs, serving)
}
