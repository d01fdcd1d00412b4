package access

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
)

// iamForm has the parameters of IAM's requests that name entities.
type iamForm struct {
	Path, RoleName, InstanceProfileName, PolicyName string
	PolicyArn, PermissionsBoundary                  string
	URL                                             string `query:"Url"`
	Provider                                        string `query:"OpenIDConnectProviderArn"`
	Tags                                            []account.Tag
}

// IAM returns the rights that a request to IAM needs. An entity that does not exist has an ARN without a path, and neither tags nor a boundary.
func (r Rights) IAM(action string, form url.Values) []iam.Need {
	var f iamForm
	if query.Pick(form, &f) != nil {
		return nil
	}
	return byReference(r.iam(action, &f))
}

func (r Rights) iam(action string, f *iamForm) []iam.Need {
	name, path := "iam:"+action, cmp.Or(f.Path, "/")
	switch action {
	case "ListRoles", "ListInstanceProfiles":
		return anything(name)
	case "CreateRole":
		return f.creates("Role", "role"+path+f.RoleName)
	case "CreateInstanceProfile":
		return f.creates("InstanceProfile", "instance-profile"+path+f.InstanceProfileName)
	case "CreateOpenIDConnectProvider":
		return f.creates("OpenIDConnectProvider", "oidc-provider/"+strings.TrimPrefix(f.URL, "https://"))
	case "CreatePolicy":
		return f.creates("Policy", "policy"+path+f.PolicyName)
	case "GetPolicy", "GetPolicyVersion":
		return []iam.Need{{Action: name, Resource: f.PolicyArn}}
	case "GetOpenIDConnectProvider", "DeleteOpenIDConnectProvider":
		p, ok := r.Roles.Provider(f.Provider)
		return []iam.Need{f.on(name, p.Entity, ok, f.Provider)}
	}
	role, ok := r.Roles.Role(f.RoleName)
	onRole := f.on(name, role, ok, roleARN+f.RoleName)
	if !strings.HasSuffix(action, "InstanceProfile") {
		return []iam.Need{onRole}
	}
	profile, ok := r.Roles.Profile(f.InstanceProfileName)
	out := []iam.Need{f.on(name, profile, ok, account.IAM+"instance-profile/"+f.InstanceProfileName)}
	if action == "AddRoleToInstanceProfile" {
		out = append(out, passing(onRole.Resource)...)
		out[1].Unknown = onRole.Unknown
	}
	return out
}

// creates returns the rights to create an entity and to tag it.
func (f *iamForm) creates(kind, resource string) []iam.Need {
	keys := requested(account.TagMap(f.Tags))
	if f.PermissionsBoundary != "" {
		keys["iam:PermissionsBoundary"] = []string{f.PermissionsBoundary}
	}
	out := []iam.Need{{Action: "iam:Create" + kind, Resource: account.IAM + resource, Context: keys}}
	if len(f.Tags) > 0 {
		out = append(out, iam.Need{Action: "iam:Tag" + kind, Resource: account.IAM + resource, Context: keys})
	}
	return out
}

// on returns the right to act on an entity, or on the ARN bare if there is none.
func (f *iamForm) on(action string, e roles.Entity, there bool, bare string) iam.Need {
	keys := prefixed("aws:ResourceTag/", account.TagMap(e.Tags))
	if e.Boundary != "" {
		keys["iam:PermissionsBoundary"] = []string{e.Boundary}
	}
	if f.PolicyArn != "" {
		keys["iam:PolicyARN"] = []string{f.PolicyArn}
	}
	return iam.Need{Action: action, Resource: cmp.Or(e.ARN, bare), Context: keys, Unknown: !there}
}
