package cluster

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Managed reports whether Ichor may work on a cluster in this phase: it is neither deleted nor released. A released cluster still has its
// name, its keys and its machines.
func (p Phase) Managed() bool { return p != PhaseDeleted && p != PhaseReleased }

// Released is what a cluster had when Ichor stopped managing it.
type Released struct {
	At time.Time `json:"at"`
	// Finished says that its workflows and schedules have ended.
	Finished  bool               `json:"finished,omitempty"`
	Nodes     []ReleasedNode     `json:"nodes,omitempty"`
	Resources []ReleasedResource `json:"resources,omitempty"`
	// Notes say what was interrupted, and what could not be listed.
	Notes []string `json:"notes,omitempty"`
}

// ReleasedNode is a machine of a released cluster.
type ReleasedNode struct {
	Name    string `json:"name"`
	Group   string `json:"group"`
	Role    Role   `json:"role"`
	Address string `json:"address,omitempty"`
	Private string `json:"private,omitempty"`
	CloudID string `json:"cloudID,omitempty"`
}

// ReleasedResource is a cloud resource of a released cluster, other than a machine.
type ReleasedResource struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	ID   string `json:"id"`
}

// ReleasedText is the reason why a request for a released cluster is refused.
func ReleasedText(name string) string {
	return fmt.Sprintf("cluster %q is unmanaged, so Ichor neither changes nor deletes it; to remove its keys from the store and use its name again, run: %s",
		name, remedy.Forget(name))
}

// Unreleasable says why a cluster cannot be released; empty for one that is ready or released. No export could hand over the two versions
// of a secret during a rotation.
func (r Record) Unreleasable() string {
	name := r.Ref.Name
	switch {
	case r.Phase != PhaseReady && r.Phase != PhaseReleased:
		return fmt.Sprintf("cluster %q is in the phase %s, and Ichor hands over only a ready one; see: %s", name, r.Phase, remedy.Status(name))
	case r.Rotation != nil:
		return fmt.Sprintf("the rotation of the %s has not finished; first run: %s",
			r.Rotation.Secret, remedy.ContinueRotation(name, string(r.Rotation.Secret)))
	case r.RestoresReplica():
		return fmt.Sprintf("a restore has closed the replica of the control plane, and is not finished; first run: %s",
			remedy.RestoreFrom(name, r.Restoring.Key))
	}
	return ""
}
