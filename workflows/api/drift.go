package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TypeCheckDrift compares a cluster with its record. It changes nothing and takes no lock, so it runs under any workflow
// id but that of the lock.
const TypeCheckDrift = "CheckDrift"

// CheckDriftInput names a cluster.
type CheckDriftInput struct {
	Cluster string `json:"cluster"`
	// Within is how long a part of the cluster may take to answer; five minutes without it.
	Within cluster.Duration `json:"within,omitzero"`
}

// DriftReport is the result of CheckDrift.
type DriftReport = wire.DriftReport
