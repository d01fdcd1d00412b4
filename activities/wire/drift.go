package wire

import (
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// DriftReport says how a cluster differs from its record.
type DriftReport struct {
	Cluster cluster.Ref `json:"cluster"`
	// Want are the recorded versions, and Nodes the versions and machine configs of all nodes that have joined.
	Want  plan.Versions             `json:"want"`
	Nodes []upgradeplan.UpgradeNode `json:"nodes,omitempty"`
	// Differences are all that were found. Unknown says what could not be compared, and why: there may be more.
	Differences []driftplan.Difference `json:"differences,omitempty"`
	Unknown     []string               `json:"unknown,omitempty"`
	Message     string                 `json:"message"`
}
