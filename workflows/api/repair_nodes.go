package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// TypeRepairNodes repairs nodes that stay not ready, one at a time. A node group starts it when a node is not ready any
// more, under the workflow id cluster.RepairID. It ends when all nodes are well.
const TypeRepairNodes = "RepairNodes"

// QueryRepairs answers with RepairStatus.
const QueryRepairs = "repairs"

// RepairNodesInput names a cluster.
type RepairNodesInput struct {
	Cluster cluster.Ref `json:"cluster"`
	// Timing is that of the group that started the workflow.
	Timing wire.Timing `json:"timing,omitzero"`
	// State is carried through continue-as-new only.
	State *repairplan.RepairState `json:"state,omitempty"`
}

// RepairNodesResult says why a workflow has ended.
type RepairNodesResult struct {
	Cluster cluster.Ref `json:"cluster"`
	Message string      `json:"message"`
}

// RepairStatus says what happens to the nodes that are not ready.
type RepairStatus struct {
	Cluster cluster.Ref `json:"cluster"`
	// Unknown says why the state of the nodes cannot be read.
	Unknown string                  `json:"unknown,omitempty"`
	Nodes   []repairplan.RepairNote `json:"nodes,omitempty"`
}
