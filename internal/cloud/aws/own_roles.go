package aws

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var _ cloud.OwnRoles = (*Provider)(nil)

// ownRoles are the roles and instance profiles of clusters. It finds them by lists of the cluster's path: the worker's policy is limited to
// such paths, so IAM refuses a request for a name that does not exist instead of saying so.
type ownRoles struct{ *account }

// iamRole and iamProfile are entries of IAM's lists.
type (
	iamRole struct {
		Name  string `xml:"RoleName"`
		Trust string `xml:"AssumeRolePolicyDocument"`
	}
	iamProfile struct {
		Name  string    `xml:"InstanceProfileName"`
		Roles []iamRole `xml:"Roles>member"`
	}
)

// iamPage is a page of any of IAM's lists.
type iamPage struct {
	Roles    []iamRole    `xml:"Roles>member"`
	Profiles []iamProfile `xml:"InstanceProfiles>member"`
	Inline   []string     `xml:"PolicyNames>member"`
	Attached []string     `xml:"AttachedPolicies>member>PolicyArn"`
	More     bool         `xml:"IsTruncated"`
	Marker   string
}

// list reads all pages of a list.
func (a *account) list(ctx context.Context, op, action string, parameters ...string) (all iamPage, _ error) {
	for next := ""; ; {
		var answer struct {
			Parts []iamPage `xml:",any"` // the result, and metadata
		}
		if err := a.callIAM(ctx, httpcall.Read, op, &answer, action, append(slices.Clip(parameters), "Marker", next)...); err != nil {
			return iamPage{}, err
		}
		next = ""
		for _, p := range answer.Parts {
			all.Roles, all.Profiles = append(all.Roles, p.Roles...), append(all.Profiles, p.Profiles...)
			all.Inline, all.Attached = append(all.Inline, p.Inline...), append(all.Attached, p.Attached...)
			if p.More {
				next = p.Marker
			}
		}
		if next == "" {
			return all, nil
		}
	}
}

// listOwn returns the roles and profiles of a cluster.
func (r *ownRoles) listOwn(ctx context.Context, owner cluster.Ref) (iamPage, error) {
	roles, err := r.list(ctx, "list the cluster's roles", "ListRoles", "PathPrefix", rolePath(owner))
	if err != nil {
		return roles, err
	}
	profiles, err := r.list(ctx, "list the cluster's instance profiles", "ListInstanceProfiles", "PathPrefix", rolePath(owner))
	roles.Profiles = profiles.Profiles
	return roles, err
}

// CheckRoles implements cloud.OwnRoles.
func (r *ownRoles) CheckRoles(ctx context.Context) error {
	in, err := r.caller(ctx)
	if err == nil {
		_, err = r.list(ctx, "list roles", "ListRoles", "PathPrefix", rolePath(cluster.Ref{UID: "check"}))
	}
	if err == nil {
		_, err = r.readPolicy(ctx, in.boundary())
	}
	return withRemedy(err)
}

// withRemedy adds to a refusal how the worker gets the permissions for roles.
func withRemedy(err error) error {
	if f, ok := err.(*fault.Error); ok && f.Remedy == "" && (f.Kind == fault.Unauthorized || f.Code == codeNoneSuch) { //nolint:errorlint // it is copied
		told := *f
		told.Remedy = remedy.AllowOwnRoles()
		if told.Message += "; " + string(told.Remedy); told.Kind == fault.NotFound {
			told.Kind = fault.Invalid
		}
		return &told
	}
	return err
}

// EnsureRoles implements cloud.OwnRoles.
func (r *ownRoles) EnsureRoles(ctx context.Context, owner cluster.Ref, roles []cloud.Role, prune bool) (cloud.RolesResult, error) {
	out := cloud.RolesResult{Web: r.webIdentity(owner)}
	in, err := r.caller(ctx)
	if err != nil {
		return out, err
	}
	have, err := r.listOwn(ctx, owner)
	if err != nil {
		return out, withRemedy(err)
	}
	var wanted []roleSpec
	for _, role := range roles {
		want, err := in.roleSpec(owner, role)
		if err != nil {
			return out, err
		}
		wanted, out.IDs = append(wanted, want), append(out.IDs, in.arn("role"+rolePath(owner)+want.name))
	}
	err = r.ensureAll(ctx, in, owner, have, wanted, prune)
	if fault.Is(err, fault.Unauthorized) {
		// Another attempt may have deleted what this one has named.
		if now, listErr := r.listOwn(ctx, owner); listErr == nil && (len(now.Roles) < len(have.Roles) || len(now.Profiles) < len(have.Profiles)) {
			return out, fault.New(fault.NotYet, "change the cluster's roles", "some were deleted meanwhile")
		}
	}
	if err == nil && !prune {
		out.Limited, err = r.beyondBoundary(ctx, in, wanted)
	}
	return out, withRemedy(err)
}

func (r *ownRoles) ensureAll(ctx context.Context, in partition, owner cluster.Ref, have iamPage, wanted []roleSpec, prune bool) error {
	for _, want := range wanted {
		if err := r.ensureRole(ctx, in, owner, have, want, prune); err != nil {
			return err
		}
		if want.profile {
			if err := r.ensureProfile(ctx, owner, have, want.name); err != nil {
				return err
			}
		}
	}
	if !prune {
		return nil
	}
	stays := func(name string) bool {
		return slices.ContainsFunc(wanted, func(w roleSpec) bool { return w.name == name })
	}
	have.Profiles = slices.DeleteFunc(slices.Clone(have.Profiles), func(p iamProfile) bool { return stays(p.Name) })
	have.Roles = slices.DeleteFunc(slices.Clone(have.Roles), func(role iamRole) bool { return stays(role.Name) })
	return r.deleteAll(ctx, have)
}

// write makes a change in IAM. It succeeds if another attempt has made it.
func (a *account) write(ctx context.Context, op, action string, parameters ...string) error {
	err := a.callIAM(ctx, httpcall.Change, op, nil, action, parameters...)
	switch codeOf(err) {
	case codeExists:
		return nil
	case codeNoneSuch: // it was created a moment ago
		return fault.New(fault.NotYet, op, "%s", fault.MessageOf(err))
	}
	return err
}

// erase deletes something in IAM. It succeeds if that does not exist.
func (a *account) erase(ctx context.Context, op, action string, parameters ...string) error {
	if err := a.callIAM(ctx, httpcall.Remove, op, nil, action, parameters...); !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
}

// iamTags are the parameters with the cluster's tags. The boundary compares them with those of resources.
func iamTags(owner cluster.Ref) (out []string) {
	tags := cloud.Owner{Cluster: owner}.Tags()
	for i, key := range slices.Sorted(maps.Keys(tags)) {
		member := "Tags.member." + strconv.Itoa(i+1)
		out = append(out, member+".Key", key, member+".Value", tags[key])
	}
	return out
}

func (r *ownRoles) ensureRole(ctx context.Context, in partition, owner cluster.Ref, have iamPage, want roleSpec, prune bool) error {
	var err error
	switch i := slices.IndexFunc(have.Roles, func(role iamRole) bool { return role.Name == want.name }); {
	case i < 0:
		err = r.write(ctx, "create role "+want.name, "CreateRole", append(iamTags(owner), "Path", rolePath(owner), "RoleName", want.name,
			"AssumeRolePolicyDocument", want.trust, "PermissionsBoundary", in.boundary(), "Description", want.description)...)
		if err == nil {
			err = r.setPolicies(ctx, want, iamPage{}, false)
		}
		return err
	case !sameDocument(have.Roles[i].Trust, want.trust):
		err = r.write(ctx, "correct the trust policy of role "+want.name, "UpdateAssumeRolePolicy", "RoleName", want.name, "PolicyDocument", want.trust)
	}
	if err != nil {
		return err
	}
	has, err := r.policiesOf(ctx, want.name)
	if err != nil {
		return err
	}
	return r.setPolicies(ctx, want, has, prune)
}

// policiesOf lists the inline and the managed policies of a role.
func (r *ownRoles) policiesOf(ctx context.Context, role string) (iamPage, error) {
	op := "list the policies of role " + role
	out, err := r.list(ctx, op, "ListRolePolicies", "RoleName", role)
	if err != nil {
		return out, err
	}
	attached, err := r.list(ctx, op, "ListAttachedRolePolicies", "RoleName", role)
	out.Attached = attached.Attached
	return out, err
}

// setPolicies gives a role the policies that it lacks or that differ, and with prune takes the others.
func (r *ownRoles) setPolicies(ctx context.Context, want roleSpec, has iamPage, prune bool) error {
	for _, name := range slices.Sorted(maps.Keys(want.inline)) {
		if err := r.putPolicy(ctx, want.name, name, want.inline[name], slices.Contains(has.Inline, name)); err != nil {
			return err
		}
	}
	for _, arn := range want.attached {
		if slices.Contains(has.Attached, arn) {
			continue
		}
		op := "attach the policy " + arn + " to role " + want.name
		err := r.write(ctx, op, "AttachRolePolicy", "RoleName", want.name, "PolicyArn", arn)
		if fault.Is(err, fault.NotYet) {
			if _, err := r.readPolicy(ctx, arn); notReadable(err) {
				return fault.New(fault.Invalid, op, "the account has no such policy; create it, or correct its ARN in spec.iam")
			}
		}
		if err != nil {
			return err
		}
	}
	if !prune {
		return nil
	}
	has.Inline = slices.DeleteFunc(has.Inline, func(name string) bool { return want.inline[name] != "" })
	has.Attached = slices.DeleteFunc(has.Attached, func(arn string) bool { return slices.Contains(want.attached, arn) })
	return r.takePolicies(ctx, want.name, has)
}

func (r *ownRoles) putPolicy(ctx context.Context, role, name, document string, exists bool) error {
	op := "set the policy " + name + " of role " + role
	if exists {
		var got struct {
			Document string `xml:"GetRolePolicyResult>PolicyDocument"`
		}
		err := r.callIAM(ctx, httpcall.Read, op, &got, "GetRolePolicy", "RoleName", role, "PolicyName", name)
		if err != nil && !fault.Is(err, fault.NotFound) || sameDocument(got.Document, document) {
			return err
		}
	}
	return r.write(ctx, op, "PutRolePolicy", "RoleName", role, "PolicyName", name, "PolicyDocument", document)
}

func (r *ownRoles) takePolicies(ctx context.Context, role string, these iamPage) error {
	for _, name := range these.Inline {
		if err := r.erase(ctx, "delete the policy "+name+" of role "+role, "DeleteRolePolicy", "RoleName", role, "PolicyName", name); err != nil {
			return err
		}
	}
	for _, arn := range these.Attached {
		if err := r.erase(ctx, "detach the policy "+arn+" from role "+role, "DetachRolePolicy", "RoleName", role, "PolicyArn", arn); err != nil {
			return err
		}
	}
	return nil
}

// sameDocument compares a policy as IAM returns it, URL-encoded, with one of Ichor's.
func sameDocument(encoded, want string) bool {
	text, _ := url.PathUnescape(encoded) // what cannot be read differs
	var a, b any
	return json.Unmarshal([]byte(text), &a) == nil && json.Unmarshal([]byte(want), &b) == nil && reflect.DeepEqual(a, b)
}

// ensureProfile creates the instance profile of a role, with the same name.
func (r *ownRoles) ensureProfile(ctx context.Context, owner cluster.Ref, have iamPage, name string) error {
	op := "create instance profile " + name
	switch i := slices.IndexFunc(have.Profiles, func(p iamProfile) bool { return p.Name == name }); {
	case i < 0:
		if err := r.write(ctx, op, "CreateInstanceProfile", append(iamTags(owner), "Path", rolePath(owner), "InstanceProfileName", name)...); err != nil {
			return err
		}
	case len(have.Profiles[i].Roles) > 0:
		return nil
	}
	err := r.write(ctx, op, "AddRoleToInstanceProfile", "InstanceProfileName", name, "RoleName", name)
	if fault.Is(err, fault.Quota) { // it has its one role
		return nil
	}
	return err
}

// deleteAll deletes profiles and roles. Errors: NotYet if there were some, so that a further list shows that they are gone.
func (r *ownRoles) deleteAll(ctx context.Context, these iamPage) error {
	for _, p := range these.Profiles {
		op := "delete instance profile " + p.Name
		for _, role := range p.Roles {
			if err := r.erase(ctx, op, "RemoveRoleFromInstanceProfile", "InstanceProfileName", p.Name, "RoleName", role.Name); err != nil {
				return err
			}
		}
		if err := r.erase(ctx, op, "DeleteInstanceProfile", "InstanceProfileName", p.Name); err != nil {
			return err
		}
	}
	for _, role := range these.Roles {
		has, err := r.policiesOf(ctx, role.Name)
		if err == nil {
			err = r.takePolicies(ctx, role.Name, has)
		}
		if err == nil {
			err = r.erase(ctx, "delete role "+role.Name, "DeleteRole", "RoleName", role.Name)
		}
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if n := len(these.Profiles) + len(these.Roles); n > 0 {
		return fault.New(fault.NotYet, "delete the cluster's roles", "%d roles and instance profiles are being deleted", n)
	}
	return nil
}
