package cloud

import (
	"context"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Roles is implemented by clouds on which the programs on a machine have the rights of the machine's role. A policy is a
// list of rights, by its name: one that begins with OwnPolicy is of the account, others are the cloud's own.
//
// What a person can do about a refusal is in the message of the error.
type Roles interface {
	// MachineRoles returns the cloud's ids of the roles that new machines get. Errors: Invalid when they get none.
	MachineRoles(ctx context.Context) ([]string, error)
	// HasPolicy reports whether a policy is attached to a role.
	HasPolicy(ctx context.Context, role, policy string) (bool, error)
	// AttachPolicy attaches a policy to a role, if it is not. Errors: Invalid when there is no such policy.
	AttachPolicy(ctx context.Context, role, policy string) error
	// DetachPolicy detaches a policy from a role, if it is attached.
	DetachPolicy(ctx context.Context, role, policy string) error
}

// OwnPolicy begins the names of policies that a person creates in the account for Ichor.
const OwnPolicy = "ichor-"

// SameAccount reports whether two names are of one account, in the same region or in others.
func SameAccount(a, b string) bool {
	a, _, _ = strings.Cut(a, ".")
	b, _, _ = strings.Cut(b, ".")
	return a == b
}

// MissingRole is the problem of a new cluster with the built-in cloud controller manager, if MachineRoles finds no role.
func MissingRole() AccountProblem {
	return AccountProblem{
		Field: "spec.cloudControllerManager",
		Problem: "nodes will not become ready: the built-in cloud controller manager needs a role; the worker creates none for this cluster, " +
			"and its settings name no instance profile that has one",
		Remedy: remedy.AllowOwnRoles() + "; or create a shared profile as docs/reference/aws.md describes, then run: " +
			remedy.SetVariable("ICHOR_AWS_INSTANCE_PROFILE", "NAME") + "; or start ichor-worker with --aws-instance-profile=NAME",
	}
}
