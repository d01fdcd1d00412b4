package access

import (
	"maps"
	"slices"
)

// Role is a set of actions.
type Role string

// Roles. Each of Viewer, Operator and Admin includes the one before it.
const (
	Viewer   Role = "viewer"
	Operator Role = "operator"
	Admin    Role = "admin"
	// Auditor sees all clusters and the whole trail, and gets no credentials.
	Auditor Role = "auditor"
)

// ranks order the roles by what they may do to a cluster. Without a role the rank is 0.
var ranks = map[Role]int{Auditor: 1, Viewer: 2, Operator: 3, Admin: 4}

// Action is something that a person does. The trail stores its text.
type Action string

// Actions on a cluster.
const (
	View       Action = "view"
	Kubeconfig Action = "kubeconfig"

	// PlanConfigs compares machine configs, which opens the cluster's keys and dials its nodes.
	PlanConfigs Action = "plan-configs"
	Talosconfig Action = "talosconfig"
	Pause       Action = "pause"
	Resume      Action = "resume"
	Cancel      Action = "cancel"
	Approve     Action = "approve"
	Skip        Action = "skip"
	Scale       Action = "scale"
	Backup      Action = "backup"

	ApproveDeletion Action = "approve-deletion"
	Delete          Action = "delete"
	Restore         Action = "restore"
	Recover         Action = "recover"
	Rotate          Action = "rotate"
	Rollback        Action = "rollback"
	Replace         Action = "replace"
	AllowReset      Action = "allow-reset"
	// DeleteNodes is a Scale that may delete local volumes. The trail calls it Scale.
	DeleteNodes Action = "delete-nodes"
)

// Actions that no role on a cluster allows. Rights.CheckSignOut decides about the second.
const (
	SignIn  Action = "sign-in"
	SignOut Action = "sign-out"
)

var needs = map[Action]Role{
	View: Viewer, Kubeconfig: Viewer,

	PlanConfigs: Operator, Pause: Operator, Resume: Operator, Cancel: Operator, Approve: Operator, Skip: Operator,
	Scale: Operator, Backup: Operator,

	ApproveDeletion: Admin, Delete: Admin, Restore: Admin, Recover: Admin, Rotate: Admin, Rollback: Admin, Replace: Admin, DeleteNodes: Admin,
	AllowReset: Admin,
	// Even Talos' role os:reader reads the bootstrap token and inline manifests.
	Talosconfig: Admin,
}

// Actions lists the actions on a cluster, sorted.
func Actions() []Action { return slices.Sorted(maps.Keys(needs)) }

// Needs returns the least role for an action; empty if none allows it.
func (a Action) Needs() Role { return needs[a] }

// Allows reports whether the role includes an action. No role includes an unknown one.
func (r Role) Allows(a Action) bool {
	need, known := needs[a]
	return known && (ranks[r] >= ranks[need] || r == Auditor && a == View)
}
