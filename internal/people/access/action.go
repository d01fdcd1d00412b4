package access

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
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
	// Logs reads live.PlainLogs, and AllLogs the other logs of Talos.
	Logs    Action = "logs"
	AllLogs Action = "all-logs"

	ApproveDeletion Action = "approve-deletion"
	Delete          Action = "delete"
	Restore         Action = "restore"
	Recover         Action = "recover"
	Rotate          Action = "rotate"
	Rollback        Action = "rollback"
	Replace         Action = "replace"
	AllowReset      Action = "allow-reset"
	Unprotect       Action = "unprotect"
	// ViewAccess lists who has a role on the cluster.
	ViewAccess Action = "view-access"
	// DeleteNodes is a Scale that may delete local volumes. The trail calls it Scale.
	DeleteNodes Action = "delete-nodes"
)

// Actions that no role on a cluster allows. Rights.CheckSignOut and Rights.CheckTokens decide about them.
const (
	SignIn  Action = "sign-in"
	SignOut Action = "sign-out"
	// Authenticate is in the trail only for a token or an ID token that was refused.
	Authenticate Action = "authenticate"

	CreateToken Action = "create-token"
	RevokeToken Action = "revoke-token"
)

var needs = map[Action]Role{
	View: Viewer, Kubeconfig: Viewer,

	PlanConfigs: Operator, Pause: Operator, Resume: Operator, Cancel: Operator, Approve: Operator, Skip: Operator,
	Scale: Operator, Backup: Operator, Logs: Operator,

	ApproveDeletion: Admin, Delete: Admin, Restore: Admin, Recover: Admin, Rotate: Admin, Rollback: Admin, Replace: Admin, DeleteNodes: Admin,
	AllowReset: Admin, Unprotect: Admin, ViewAccess: Admin, AllLogs: Admin,
	// Even Talos' role os:reader reads the bootstrap token and inline manifests.
	Talosconfig: Admin,
}

// ForLog returns the action that reads the log of one of Talos' services.
func ForLog(service string) Action {
	if slices.Contains(live.PlainLogs, service) {
		return Logs
	}
	return AllLogs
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
