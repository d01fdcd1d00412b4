package credentials

import (
	"cmp"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const useApplicationCredential = "create an application credential in the cloud's dashboard, and use its file" //nolint:gosec // advice

// login returns exactly the fields that one method needs. Keystone and gophercloud refuse the others, which downloaded files have.
func (s settings) login() (gophercloud.AuthOptions, error) {
	method := s.first("auth_type")
	switch name := strings.ToLower(strings.TrimSpace(method.text)); {
	case method.unknown != "":
		return gophercloud.AuthOptions{}, method.invalid(method.unknown)
	case name == "v3applicationcredential", name == "" && s.first("application_credential_id", "application_credential_name").isSet():
		return s.applicationCredential()
	case name == "" && s.first("token").isSet() && !s.first("password").isSet():
		return gophercloud.AuthOptions{}, s.first("token").invalid("expires within hours; " + useApplicationCredential)
	case name == "", name == "password", name == "v3password":
		return s.password()
	}
	return gophercloud.AuthOptions{}, method.invalid("is neither password nor v3applicationcredential, the methods that Ichor supports; " +
		useApplicationCredential)
}

// applicationCredential has no scope: it belongs to one project.
func (s settings) applicationCredential() (o gophercloud.AuthOptions, err error) {
	if err := s.known("application_credential_id", "application_credential_name"); err != nil {
		return o, err
	}
	switch id, name := s.text("application_credential_id"), s.text("application_credential_name"); {
	case id != "":
		o.ApplicationCredentialID = id
	case name == "":
		return o, s.missing(fault.Unauthorized, "application_credential_id", "add the id that the cloud's dashboard shows")
	default:
		if o, err = s.user(); err != nil {
			return o, err
		}
		o.ApplicationCredentialName = name
	}
	o.ApplicationCredentialSecret, err = s.secret("application_credential_secret", "add it, or "+useApplicationCredential)
	return o, err
}

func (s settings) password() (gophercloud.AuthOptions, error) {
	o, err := s.user()
	if err != nil {
		return o, err
	}
	if o.Password, err = s.secret("password", "downloaded files leave it out, so add it, or "+useApplicationCredential); err != nil {
		return o, err
	}
	o.Scope, err = s.project()
	return o, err
}

// secret keeps the white space of its value, which may be part of a password.
func (s settings) secret(key, advice string) (string, error) {
	v := s.first(key)
	switch {
	case v.unknown != "":
		f := v.invalid(v.unknown)
		f.Kind = fault.Unauthorized
		return "", f
	case v.text == "":
		return "", s.missing(fault.Unauthorized, key, advice)
	}
	return v.text, nil
}

func (s settings) user() (o gophercloud.AuthOptions, err error) {
	if o.UserID = s.text("user_id"); o.UserID != "" {
		return o, nil
	}
	if err := s.known("user_id", "username"); err != nil {
		return o, err
	}
	if o.Username = s.text("username"); o.Username == "" {
		return o, s.missing(fault.Unauthorized, "username", "add the name of the user, or "+useApplicationCredential)
	}
	o.DomainID, o.DomainName, err = s.domain("user_domain", "domain", "project_domain")
	return o, err
}

// project returns the scope. Tenant is the older name of a project.
func (s settings) project() (*gophercloud.AuthScope, error) {
	if id := s.text("project_id", "tenant_id"); id != "" {
		return &gophercloud.AuthScope{ProjectID: id}, nil
	}
	if err := s.known("project_id", "tenant_id", "project_name", "tenant_name"); err != nil {
		return nil, err
	}
	name := s.text("project_name", "tenant_name")
	if name == "" {
		return nil, s.missing(fault.Invalid, "project_id", "add the id of the project in which the cluster is to be")
	}
	id, domain, err := s.domain("project_domain", "domain", "user_domain")
	return &gophercloud.AuthScope{ProjectName: name, DomainID: id, DomainName: domain}, err
}

// domain returns the id or else the name of the first domain that is set. Without any, it is the one that Keystone creates at its installation.
func (s settings) domain(prefixes ...string) (id, name string, err error) {
	for _, p := range prefixes {
		if id := s.text(p + "_id"); id != "" {
			return id, "", nil
		}
		if name, err := s.text(p+"_name"), s.known(p+"_id", p+"_name"); name != "" || err != nil {
			return "", name, err
		}
	}
	return cmp.Or(s.text("default_domain", "default_domain_id"), "default"), "", nil
}
