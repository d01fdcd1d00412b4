package live

import (
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// DatabaseFault says why a cluster's database cannot be used.
type DatabaseFault string

// Faults of a database.
const (
	DatabaseUnreachable DatabaseFault = "unreachable"
	// DatabaseRefuses is for a password, a certificate, a right or a name of a database.
	DatabaseRefuses DatabaseFault = "refused"
	// DatabaseUnusable is for one that lacks the cluster's row or objects.
	DatabaseUnusable DatabaseFault = "unusable"
	// DatabaseUnwritable is for one that answers, but confirms no write.
	DatabaseUnwritable DatabaseFault = "unwritable"
	// DatabaseBlocked is for one with a write that stays open, for which all watches wait.
	DatabaseBlocked DatabaseFault = "blocked"
)

// Stalls reports whether Kubernetes stands still for a fault even while its API answers.
func (f DatabaseFault) Stalls() bool { return f == DatabaseUnwritable || f == DatabaseBlocked }

// WentBackShown is for how long people are told that a database has gone back.
const WentBackShown = 24 * time.Hour

// DatabaseHealth is what a worker has found at the recorded database of a cluster with kine. It is zero with etcd.
type DatabaseHealth struct {
	// Address is HOST:PORT/DATABASE, or that of the replica.
	Address string `json:"address"`
	// Replica takes the place of Fault for a database that is on the control plane.
	Replica cluster.ReplicaHealth `json:"replica,omitzero"`
	// Fault is empty if the worker can use the database. Error has the cause.
	Fault DatabaseFault `json:"fault,omitempty"`
	Error string        `json:"error,omitempty"`
	// WentBack is that of DatabaseState, until WentBackShown has passed.
	WentBack time.Time `json:"wentBack,omitzero"`
	// NotServing are the names of the control planes that run, and whose API server does not work; sorted.
	NotServing []string `json:"notServing,omitempty"`
	// Behind are those of them that commit a write which their watches do not see.
	Behind []string `json:"behind,omitempty"`
	// CAExpires is when the control planes' copy of spec.kine.ca expires, if that is soon or past.
	CAExpires time.Time `json:"caExpires,omitzero"`
	// Risks are those that the spec does not accept.
	Risks []DatabaseRisk `json:"risks,omitempty"`
}

// DatabaseRisk is a setting by which a database or bucket that works today can lose data or run full.
type DatabaseRisk string

// Risks of PostgreSQL, and of the bucket of a replica.
const (
	RiskAsyncCommit  DatabaseRisk = "asyncCommit"
	RiskAsyncStandby DatabaseRisk = "asyncStandby"
	RiskNoFsync      DatabaseRisk = "noFsync"
	RiskExpiry       DatabaseRisk = "expiry"
	RiskNoDeletions  DatabaseRisk = "noDeletions"
)

// Outage reports whether API servers fail for another reason than their machines, so that nodes may be not ready without a fault of their own.
// silent says that the Kubernetes API does not answer.
func (h DatabaseHealth) Outage(silent bool) bool {
	return h.StopsAPI(silent) || len(h.NotServing) > 0
}

// StopsAPI reports whether the fault of the database keeps the Kubernetes API from working.
func (h DatabaseHealth) StopsAPI(silent bool) bool {
	return silent && h.Fault != "" || h.Fault.Stalls()
}

// DatabaseState is what a PostgreSQL database has of a cluster.
type DatabaseState struct {
	// Address is HOST:PORT/DATABASE.
	Address string `json:"address"`
	// Owner is the cluster that the table ichor_cluster names; zero if there is none.
	Owner cluster.Ref `json:"owner,omitzero"`
	// Objects says that the table kine exists.
	Objects bool `json:"objects,omitempty"`
	// Emptied says that it exists and has no namespace: it was just created, or its rows were deleted.
	Emptied bool `json:"emptied,omitempty"`
	// MayCreate says that the user may create tables, and MayUse that it owns those that exist, as kine needs for its indexes.
	MayCreate bool `json:"mayCreate,omitempty"`
	MayUse    bool `json:"mayUse,omitempty"`
	// Connections is how many the user may open, by the lowest limit of the role, the database and the server.
	Connections int `json:"connections,omitempty"`
	// Risks are the settings of the server by which it can lose confirmed writes.
	Risks []DatabaseRisk `json:"risks,omitempty"`
	// WentBack is when a control plane last found the database in an earlier state than it had seen; zero for never.
	WentBack time.Time `json:"wentBack,omitzero"`
}
