package cluster

import (
	"slices"
	"time"
)

// MaxReplicaLag is the age of its last write from which a replica counts as behind. A control plane writes at least every few seconds.
const MaxReplicaLag = time.Minute

// Replica is what a record has of the generations of a replica. Each control plane gets a new one, which the worker fills first.
type Replica struct {
	// Generation is the current one, and Reserved the highest number that an upload may have used.
	Generation int `json:"generation,omitempty"`
	Reserved   int `json:"reserved,omitempty"`
	// FilledBy identifies the creation, restore or recovery that has made the current one, so that all its runs together make one.
	FilledBy string `json:"filledBy,omitempty"`
	// LastWrite is that of the generation from which it was filled; zero for none. Complete says that there was no later one.
	LastWrite time.Time `json:"lastWrite,omitzero"`
	Complete  bool      `json:"complete,omitempty"`
	// PendingLoss says that no restore or recovery has finished since writes were lost, so that they count for the next one.
	PendingLoss bool `json:"pendingLoss,omitempty"`
}

// RestoresReplica reports whether a restore has closed a generation, and is not finished. Nothing else may change the config of a control plane
// then: the old one would get the generation of the new one.
func (r Record) RestoresReplica() bool { return r.Spec.HasReplica() && !r.Restoring.Since.IsZero() }

// BootstrapsSuccessor reports whether an unfinished restore may have started a control plane that ControlPlanes lacks.
func (r Record) BootstrapsSuccessor() bool {
	return r.BootstrapMachine != "" && !slices.ContainsFunc(r.ControlPlanes, func(n NodeAddress) bool { return n.MachineID == r.BootstrapMachine })
}

// ReplicaState is what a bucket has of a generation.
type ReplicaState struct {
	// Address is s3://BUCKET/PREFIX/UID/GENERATION.
	Address    string `json:"address"`
	Generation int    `json:"generation"`
	// Position is its last transaction: 0 for none, and 1 until a control plane uses it. Written is the time of that.
	Position uint64    `json:"position,omitempty"`
	Written  time.Time `json:"written,omitzero"`
	// Closed says that its control plane is told to stop, and Final that it has, and has uploaded all.
	Closed bool `json:"closed,omitempty"`
	Final  bool `json:"final,omitempty"`
	// Restored is when its control plane last had to replace its file by the replica; zero for never.
	Restored time.Time `json:"restored,omitzero"`
}

// IsBehind reports whether the control plane may have had writes for more than MaxReplicaLag that the replica lacks.
func (s ReplicaState) IsBehind(now time.Time) bool {
	return !s.Final && now.Sub(s.Written) > MaxReplicaLag
}

// ReplicaFault says why a replica does not protect its cluster.
type ReplicaFault string

// Faults of a replica. The Kubernetes API stops only for the last.
const (
	ReplicaUnreadable ReplicaFault = "unreadable"
	ReplicaBehind     ReplicaFault = "behind"
	ReplicaClosed     ReplicaFault = "closed"
)

// ReplicaHealth is what a worker has found at the current generation.
type ReplicaHealth struct {
	Generation int `json:"generation"`
	// Fault is empty if the replica is less than MaxReplicaLag behind. Error has the cause.
	Fault ReplicaFault `json:"fault,omitempty"`
	Error string       `json:"error,omitempty"`
	// Since is the time of the last write of one that is behind, or when it was first found to be unreadable or empty.
	Since time.Time `json:"since,omitzero"`
}
