package openstack

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var _ cloud.CredentialIssuer = (*Provider)(nil)

// issuer is what a token says about its user.
type issuer struct {
	User       record   `json:"user"`
	Roles      []record `json:"roles"`
	Credential struct {
		Restricted bool `json:"restricted"`
	} `json:"application_credential"`
}

func (s *session) issuer() (out issuer, _ error) {
	token, ok := s.provider.GetAuthResult().(interface{ ExtractInto(any) error })
	if !ok || token.ExtractInto(&out) != nil || !plausibleID(out.User.ID) {
		return out, fault.New(fault.Unavailable, opLogin, "the token names no user")
	}
	return out, nil
}

// roles returns those for a cluster, or nil for all. Clouds name their roles freely, so those of administrators, which may reach beyond the
// project, are left out only if the two remain that the controllers need by default.
func (i issuer) roles() (out []object) {
	has := func(name string) bool {
		return slices.ContainsFunc(i.Roles, func(r record) bool { return r.Name == name })
	}
	if !has("admin") && !has("manager") || !has("member") || !has("load-balancer_member") {
		return nil
	}
	for _, r := range i.Roles {
		if r.Name != "admin" && r.Name != "manager" {
			out = append(out, object{"id": r.ID})
		}
	}
	return out
}

// applicationCredentials are those of a user. Keystone sends them in one page.
func applicationCredentials(user string) collection[record] {
	return collection[record]{
		of: keystone, what: "application credential", path: "users/" + user + "/application_credentials",
		one: "application_credential", many: "application_credentials",
	}
}

func loginOf(url string, c cloud.Credential) gophercloud.AuthOptions {
	return gophercloud.AuthOptions{IdentityEndpoint: url, ApplicationCredentialID: c.ID, ApplicationCredentialSecret: c.Secret.RevealString()}
}

// Fingerprint implements cloud.CredentialIssuer. It leaves out the project: a password opens all projects of its user.
func (p *Provider) Fingerprint() (string, error) {
	found, err := p.login.find()
	a := found.Auth
	return cluster.Digest([]byte(a.IdentityEndpoint + "\x00" + a.ApplicationCredentialSecret + "\x00" + a.Password)), err
}

// Issuer implements cloud.CredentialIssuer.
func (p *Provider) Issuer(ctx context.Context) (user, refusal string, _ error) {
	s, err := p.login.session(ctx)
	if err != nil {
		return "", "", err
	}
	who, err := s.issuer()
	if who.Credential.Restricted {
		refusal = "a restricted application credential cannot create others"
	}
	return who.User.ID, refusal, err
}

// Credentials implements cloud.CredentialIssuer.
func (p *Provider) Credentials(ctx context.Context, user, prefix string) (out []cloud.Credential, _ error) {
	if !plausibleID(user) {
		return nil, fault.New(fault.Invalid, "list application credentials", "%q is not an id of this cloud", user)
	}
	all, err := applicationCredentials(user).list(ctx, p.client, nil)
	for _, c := range all {
		if strings.HasPrefix(c.Name, prefix) {
			out = append(out, cloud.Credential{ID: c.ID, Name: c.Name})
		}
	}
	return out, notIssued(err)
}

// EnsureCredential implements cloud.CredentialIssuer. Keystone keeps the names of a user's credentials unique, so a create may be repeated.
//
// The credential has no access rules: a service whose middleware lacks service_type refuses all tokens that have some, and rules
// name paths, which are the same for all clusters.
func (p *Provider) EnsureCredential(ctx context.Context, c cloud.Credential) (cloud.Credential, error) {
	s, err := p.login.session(ctx)
	if err != nil {
		return c, err
	}
	who, err := s.issuer()
	if err != nil {
		return c, err
	}
	if c.ID, err = p.credentialID(ctx, who, c.Name); err == nil && c.ID == "" {
		c.ID, err = p.createCredential(ctx, who, c)
	}
	if err != nil {
		return c, err
	}
	// Keystone creates them also where its operator has turned off this way to log in.
	err = p.login.try(ctx, s, loginOf("", c))
	switch status := fault.HTTPStatusOf(err); status {
	case http.StatusUnauthorized:
		return c, &fault.Error{Kind: fault.Unauthorized, Reason: fault.NotIssued, Op: opLogin, Message: "Keystone accepts no login with " + c.Name}
	case http.StatusNotFound:
		return c, fault.New(fault.Unavailable, opLogin, "Keystone does not know %s yet", c.Name)
	}
	return c, err
}

// credentialID is empty if the user has no credential with a name.
func (p *Provider) credentialID(ctx context.Context, who issuer, name string) (string, error) {
	all, err := p.Credentials(ctx, who.User.ID, name)
	if i := slices.IndexFunc(all, func(c cloud.Credential) bool { return c.Name == name }); i >= 0 {
		return all[i].ID, nil
	}
	return "", err
}

func (p *Provider) createCredential(ctx context.Context, who issuer, c cloud.Credential) (string, error) {
	fields := object{"name": c.Name, "secret": c.Secret.RevealString(), "unrestricted": false, "description": "For the controllers of a cluster of Ichor"}
	if roles := who.roles(); roles != nil {
		fields["roles"] = roles
	}
	k := applicationCredentials(who.User.ID)
	made, err := k.unwrap(ctx, p.client, request{
		Request: httpcall.Request{Op: "create " + k.what + " " + c.Name, Verb: httpcall.Change},
		method:  http.MethodPost, path: k.path, in: object{k.one: fields},
	})
	if err == nil {
		return made.ID, nil
	}
	// Another worker may have been first. Keystone checks the user's limit before the name, so it may have answered 403.
	if id, unlisted := p.credentialID(ctx, who, c.Name); id != "" || unlisted != nil {
		return id, unlisted
	}
	return "", fault.Refine(notIssued(err), func(f *fault.Error) { f.Message = strings.ReplaceAll(f.Message, c.Secret.RevealString(), "[withheld]") })
}

// DeleteCredential implements cloud.CredentialIssuer.
func (p *Provider) DeleteCredential(ctx context.Context, user string, c cloud.Credential) error {
	err := applicationCredentials(user).remove(ctx, p.client, c.ID, "")
	if fault.HTTPStatusOf(err) == http.StatusNotFound { // that of a proxy proves nothing
		if left, unlisted := p.Credentials(ctx, user, c.Name); unlisted == nil && len(left) == 0 {
			return nil
		}
	}
	return notIssued(err)
}

// notIssued marks Keystone's refusals: 403 for a restricted or delegated login, a policy and the user's limit, 400 for roles that a federated
// user has only by a mapping. The others are those of a proxy that hides this part of the API.
func notIssued(err error) error {
	refusals := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}
	if !slices.Contains(refusals, fault.HTTPStatusOf(err)) {
		return err
	}
	return fault.Refine(err, func(f *fault.Error) {
		if f.Op != opLogin {
			f.Kind, f.Reason = fault.Unauthorized, fault.NotIssued
		}
	})
}
