package activities

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
)

// GroupStates reads the state of node groups.
type GroupStates interface {
	// GroupState asks the workflow of a group. Errors: NotFound when it does not run, NotYet while it does
	// not know its machines, Unavailable.
	GroupState(ctx context.Context, ref cluster.Ref, group string) (GroupState, error)
}

// GroupState is the state of a node group, as far as a plan depends on it.
type GroupState struct {
	// Failure, Blocked and Paused say why the group creates or deletes no machines; empty while it does.
	Failure string     `json:"failure,omitempty"`
	Kind    fault.Kind `json:"kind,omitempty"`    // of the failure
	Machine string     `json:"machine,omitempty"` // that has failed, if one has
	Blocked string     `json:"blocked,omitempty"`
	Paused  string     `json:"paused,omitempty"`
	// Removal says that the pause is only for the removal of the group, and Ending that it deletes all its machines.
	Removal bool `json:"removal,omitempty"`
	Ending  bool `json:"ending,omitempty"`
	// Members are sorted by name.
	Members []GroupMember `json:"members,omitempty"`
	// Leaving are the machines that are being drained or deleted.
	Leaving []GroupMember `json:"leaving,omitempty"`
	// Database is known to the control planes' group of a cluster with kine. APISilent says of such a cluster that its API does not answer.
	Database  live.DatabaseHealth `json:"database,omitzero"`
	APISilent bool                `json:"apiSilent,omitempty"`
	// Observed is only read by activities.
	Observed health.Observations `json:"-"`
}

// GroupMember is a machine of a node group. Its fields are those of api.MemberStatus.
type GroupMember struct {
	ID      string       `json:"id"`
	Name    string       `json:"name"`
	Role    cluster.Role `json:"role"`
	Phase   string       `json:"phase"`
	Address string       `json:"address,omitempty"`
	Private string       `json:"private,omitempty"`
	Surge   bool         `json:"surge,omitempty"`
	Kept    bool         `json:"kept,omitempty"`
	// Adopted says that the group did not create the machine, and has not seen its node ready.
	Adopted bool `json:"adopted,omitempty"`
	// Survivor says that its node has not been ready since a recovery. It counts only while the record has no cluster.Survivors.
	Survivor    bool   `json:"survivor,omitempty"`
	CreatedWith string `json:"madeOf,omitempty"`
	Note        string `json:"note,omitempty"`
	Overdue     string `json:"overdue,omitempty"`
	// Stopped says that the cloud has stopped the machine, and Leased which workflow works on it.
	Stopped bool   `json:"stopped,omitempty"`
	Leased  string `json:"leased,omitempty"`
	// Lost says that the cloud does not have the machine of a control plane any more.
	Lost bool `json:"lost,omitempty"`
	// CloudID and Accepted are only read by activities.
	CloudID  string    `json:"-"`
	Accepted time.Time `json:"-"`
}
