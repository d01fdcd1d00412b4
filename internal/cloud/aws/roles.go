package aws

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

var _ cloud.Roles = (*Provider)(nil)

// machineRoles are the roles in the instance profiles of machines, by their ARNs.
type machineRoles struct{ *account }

// callIAM makes one call to IAM, as query.Client.Do does.
func (a *account) callIAM(ctx context.Context, verb httpcall.Verb, op string, out any, action string, parameters ...string) error {
	return a.iamCalls.Call(ctx, httpcall.Request{Op: op, Action: action, Verb: verb}, func(ctx context.Context) error {
		return a.iam.Do(ctx, out, action, parameters...)
	})
}

// MachineRoles implements cloud.Roles.
func (r *machineRoles) MachineRoles(ctx context.Context) ([]string, error) {
	return r.rolesOf(ctx, r.profiles[paramProfile], r.profiles[paramControlPlaneProfile])
}

// ControlPlaneRole implements cloud.OwnRoles.
func (r *machineRoles) ControlPlaneRole(ctx context.Context) (string, error) {
	roles, err := r.rolesOf(ctx, cmp.Or(r.profiles[paramControlPlaneProfile], r.profiles[paramProfile]))
	if err != nil {
		return "", err
	}
	return roles[0], nil
}

// rolesOf returns the roles of some profiles, at least one.
func (r *machineRoles) rolesOf(ctx context.Context, profiles ...string) (out []string, _ error) {
	for _, profile := range profiles {
		name := lastPart(profile)
		if name == "" {
			continue
		}
		op := "read the instance profile " + name
		var got struct {
			Roles []string `xml:"GetInstanceProfileResult>InstanceProfile>Roles>member>Arn"`
		}
		err := r.callIAM(ctx, httpcall.Read, op, &got, "GetInstanceProfile", "InstanceProfileName", name)
		switch {
		case fault.Is(err, fault.Unauthorized):
			return nil, refused(op, "GetInstanceProfile", remedy.AttachWorkerPolicy(), err)
		case fault.Is(err, fault.NotFound):
			return nil, fault.New(fault.Invalid, op, "it does not exist; the worker's setting for it is ICHOR_AWS_INSTANCE_PROFILE or "+
				"ICHOR_AWS_CONTROL_PLANE_PROFILE")
		case err != nil:
			return nil, err
		case len(got.Roles) == 0: // EC2 launches no machine with it
			return nil, fault.New(fault.Invalid, op, "it has no role; run: %s", remedy.AddRole(name))
		}
		out = append(out, got.Roles...)
	}
	if len(out) == 0 {
		return nil, fault.New(fault.Invalid, "read the role of machines",
			"machines have no role, since the worker's settings name no instance profile; %s", cloud.MissingRole().Remedy)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// HasPolicy implements cloud.Roles.
func (r *machineRoles) HasPolicy(ctx context.Context, role, policy string) (bool, error) {
	op := "list the policies of role " + lastPart(role)
	has, err := r.list(ctx, op, "ListAttachedRolePolicies", "RoleName", lastPart(role))
	if fault.Is(err, fault.Unauthorized) {
		return false, refused(op, "ListAttachedRolePolicies", permitting(role), err)
	}
	return slices.Contains(has.Attached, policyARN(role, policy)), err
}

// AttachPolicy implements cloud.Roles.
func (r *machineRoles) AttachPolicy(ctx context.Context, role, policy string) error {
	op := "attach the policy " + lastPart(policy) + " to role " + lastPart(role)
	err := r.callIAM(ctx, httpcall.Change, op, nil, "AttachRolePolicy", "RoleName", lastPart(role), "PolicyArn", policyARN(role, policy))
	switch {
	case fault.Is(err, fault.Unauthorized):
		return refused(op, "AttachRolePolicy", permitting(role), err)
	case codeOf(err) == codeNoneSuch && strings.HasPrefix(policy, cloud.OwnPolicy):
		return fault.New(fault.Invalid, op, "the account has no such policy; create it from the document that docs/reference/aws.md names: %s",
			remedy.CreatePolicy(policy))
	}
	return err
}

// DetachPolicy implements cloud.Roles.
func (r *machineRoles) DetachPolicy(ctx context.Context, role, policy string) error {
	op, arn := "detach the policy "+lastPart(policy)+" from role "+lastPart(role), policyARN(role, policy)
	err := r.callIAM(ctx, httpcall.Remove, op, nil, "DetachRolePolicy", "RoleName", lastPart(role), "PolicyArn", arn)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil
	case fault.Is(err, fault.Unauthorized):
		return refused(op, "DetachRolePolicy", "run: "+remedy.DetachPolicy(lastPart(role), arn), err)
	}
	return err
}

// permitting returns how the worker gets permissions on a role. The documented policy covers neither other names nor paths.
func permitting(role string) remedy.Remedy {
	if strings.Contains(role, ":role/ichor-") {
		return remedy.AttachWorkerPolicy()
	}
	return remedy.AllowRole(role)
}

// refused names the right that the worker lacks, and what to do about it.
func refused(op, action string, do remedy.Remedy, err error) error {
	return &fault.Error{
		Kind: fault.Unauthorized, Op: op, Code: codeOf(err), Err: err, Remedy: do,
		Message: "the worker's credentials lack the permission iam:" + action + "; " + string(do),
	}
}

// policyARN returns the ARN of a policy in the partition of a role: that of the role's account, or AWS' own.
func policyARN(role, policy string) string {
	parts := strings.SplitN(role, ":", 6)
	if len(parts) < 6 {
		return policy // IAM refuses it
	}
	owner := "aws"
	if strings.HasPrefix(policy, cloud.OwnPolicy) {
		owner = parts[4]
	}
	return "arn:" + parts[1] + ":iam::" + owner + ":policy/" + policy
}

// lastPart returns the name in an ARN or a path.
func lastPart(s string) string { return s[strings.LastIndexByte(s, '/')+1:] }
