package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// OwnRoles is implemented by clouds on which each cluster gets roles of its own, and an OIDC issuer by which its service accounts
// assume them. All names follow from the cluster's uid, so each method can be repeated and can run twice at once. What a person
// can do about a refusal is in the message of the error.
type OwnRoles interface {
	Roles
	// CheckRoles only reads. Errors: Unauthorized or Invalid if the worker cannot create roles.
	CheckRoles(ctx context.Context) error
	// EnsureRoles creates or corrects roles. With prune it also deletes all other roles and policies of the cluster, and returns
	// when they are gone. Errors: NotYet until then, and while a new role is not visible.
	EnsureRoles(ctx context.Context, owner cluster.Ref, roles []Role, prune bool) (RolesResult, error)
	// EnsureIssuer publishes a JSON Web Key Set, and makes the account trust it. Errors: Unauthorized, Invalid or Quota if that is not possible.
	EnsureIssuer(ctx context.Context, owner cluster.Ref, keys []byte) error
	// DeleteIssuer ends that trust, and then deletes the keys.
	DeleteIssuer(ctx context.Context, owner cluster.Ref) error
	// AssignRoles gives existing machines the roles that new ones get with a value of cluster.Roles.Machines. Errors: NotYet until they have them.
	AssignRoles(ctx context.Context, owner cluster.Ref, machines string) error
	// ControlPlaneRole returns the one of MachineRoles that control planes get.
	ControlPlaneRole(ctx context.Context) (string, error)
	// ClaimVolumes lets the cluster's own roles reach volumes and their snapshots, except those of other clusters.
	ClaimVolumes(ctx context.Context, owner cluster.Ref, volumes []string) error
}

// Role is that of the cluster's control planes or worker nodes, or else that of a service account.
type Role struct {
	Machines cluster.Role
	cluster.ServiceAccount
	// Presets are those whose controllers use the role.
	Presets []string
}

// RolesResult describes roles that exist.
type RolesResult struct {
	// IDs are the cloud's, in the order of the request.
	IDs []string
	// Web is how pods assume them, if the account trusts the issuer.
	Web cluster.WebIdentity
	// Limited says which of their permissions have no effect, and what to do.
	Limited []string
}
