package openstack

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
)

// The public networks, in which clouds differ. Their addresses are on loopback.
const (
	// ExternalNetwork, 127.64.0.0/16, has floating IPs and the gateways of routers, but takes no servers.
	ExternalNetwork = "public"
	// SharedNetwork, 127.65.0.0/16, takes servers, but is not external.
	SharedNetwork = "shared"
	// SharedExternalNetwork, 127.66.0.0/16, does both.
	SharedExternalNetwork = "shared-external"
)

// access are the RBAC policies by which a project gets each network.
var access = map[string][]string{
	ExternalNetwork:       {"access_as_external"},
	SharedNetwork:         {"access_as_shared"},
	SharedExternalNetwork: {"access_as_external", "access_as_shared"},
}

// Quotas are limits by the names of each API, such as "instances", "floatingip", "load_balancer" and "gigabytes". -1 is none.
type Quotas struct{ Compute, Network, LoadBalancer, Volume map[string]int }

// generous leaves a server group its ten members. Octavia has no limits by default.
var generous = Quotas{
	Compute: map[string]int{"instances": 500, "cores": 20000, "ram": 10 << 20, "server_groups": 100},
	Network: map[string]int{"floatingip": 500, "port": 2000, "router": 100, "security_group": 100, "security_group_rule": 1000},
	Volume:  map[string]int{"volumes": 500, "gigabytes": 50000},
}

// ProjectOptions describe a project to create.
type ProjectOptions struct {
	// Networks are the public networks that it sees; ExternalNetwork if nil.
	Networks []string
	// Roles are those of its user; member and load-balancer_member if nil.
	Roles []string
	// DefaultQuotas keeps OpenStack's own limits, which are otherwise raised beyond the needs of any test.
	DefaultQuotas bool
	// Quotas are set last.
	Quotas Quotas
}

// Project is a project with one user, who has its name, and an unrestricted application credential of that user.
type Project struct {
	ID, Name, UserID, Password, CredentialID, CredentialSecret string

	cloud  *Cloud
	member *Client
}

type named struct{ ID, Name string }

// NewProject creates an empty project.
func (c *Cloud) NewProject(ctx context.Context, o ProjectOptions) (*Project, error) {
	if o.Networks == nil {
		o.Networks = []string{ExternalNetwork}
	}
	if o.Roles == nil {
		o.Roles = []string{"member", "load-balancer_member"}
	}
	p := &Project{cloud: c, Name: "test-" + strings.ToLower(rand.Text()[:8]), Password: rand.Text()}
	p.member = &Client{cloud: c, name: p.Name, password: p.Password}
	var made struct{ Project named }
	if err := c.admin.Do(ctx, http.MethodPost, "/identity/v3/projects", object{"project": object{"name": p.Name, "domain_id": "default"}}, &made); err != nil {
		return nil, err
	}
	p.ID = made.Project.ID
	err := errors.Join(p.addUser(ctx, o.Roles), p.grant(ctx, o.Networks))
	if !o.DefaultQuotas {
		err = errors.Join(err, p.SetQuotas(ctx, generous))
	}
	if err = errors.Join(err, p.SetQuotas(ctx, o.Quotas)); err != nil {
		return nil, errors.Join(err, p.Remove(ctx))
	}
	return p, nil
}

// find returns the id of the item of a list that has a name.
func (c *Cloud) find(ctx context.Context, path, key, name string) (string, error) {
	found, err := List[named](ctx, c.admin, path+"name="+url.QueryEscape(name), key)
	if err != nil {
		return "", err
	}
	if len(found) == 0 {
		return "", fmt.Errorf("none of the %s is named %q", key, name)
	}
	return found[0].ID, nil
}

func (p *Project) addUser(ctx context.Context, roles []string) error {
	var made struct {
		User       named
		Credential struct{ ID, Secret string } `json:"application_credential"`
	}
	user := object{"user": object{"name": p.Name, "domain_id": "default", "password": p.Password}}
	if err := p.cloud.admin.Do(ctx, http.MethodPost, "/identity/v3/users", user, &made); err != nil {
		return err
	}
	p.UserID = made.User.ID
	for _, name := range roles {
		role, err := p.cloud.find(ctx, "/identity/v3/roles?", "roles", name)
		if err != nil {
			return err
		}
		if err := p.cloud.admin.Do(ctx, http.MethodPut, "/identity/v3/projects/"+p.ID+"/users/"+p.UserID+"/roles/"+role, nil, nil); err != nil {
			return err
		}
	}
	credential := object{"application_credential": object{"name": "ichor", "unrestricted": true}}
	err := p.member.Do(ctx, http.MethodPost, "/identity/v3/users/"+p.UserID+"/application_credentials", credential, &made)
	p.CredentialID, p.CredentialSecret = made.Credential.ID, made.Credential.Secret
	return err
}

func (p *Project) grant(ctx context.Context, networks []string) error {
	for _, name := range networks {
		// Projects may have networks with the same name.
		network, err := p.cloud.find(ctx, "/network/v2.0/networks?provider:network_type=flat&", "networks", name)
		if err != nil {
			return err
		}
		for _, action := range access[name] {
			policy := object{"rbac_policy": object{"object_type": "network", "object_id": network, "action": action, "target_tenant": p.ID}}
			if err := p.cloud.admin.Do(ctx, http.MethodPost, "/network/v2.0/rbac-policies", policy, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// SetQuotas changes the limits that q names.
func (p *Project) SetQuotas(ctx context.Context, q Quotas) error {
	set := func(path, key string, limits map[string]int) error {
		if len(limits) == 0 {
			return nil
		}
		return p.cloud.admin.Do(ctx, http.MethodPut, path+p.ID, object{key: limits}, nil)
	}
	return errors.Join(
		set("/compute/v2.1/os-quota-sets/", "quota_set", q.Compute), set("/network/v2.0/quotas/", "quota", q.Network),
		set("/load-balancer/v2/lbaas/quotas/", "quota", q.LoadBalancer), set("/volume/v3/os-quota-sets/", "quota_set", q.Volume))
}

// Client is the client of the project's user.
func (p *Project) Client() *Client { return p.member }

// CloudsYAML is the clouds.yaml of the application credential, for a Handler at base.
func (p *Project) CloudsYAML(base string) []byte {
	return cloudsYAML(base, "v3applicationcredential", `application_credential_id: "`+p.CredentialID+`"`, `application_credential_secret: "`+p.CredentialSecret+`"`)
}

// PasswordYAML is the clouds.yaml with the user's password.
func (p *Project) PasswordYAML(base string) []byte {
	return cloudsYAML(base, "password", "username: "+p.Name, `password: "`+p.Password+`"`, `project_id: "`+p.ID+`"`, "project_name: "+p.Name, "user_domain_name: Default")
}

func cloudsYAML(base, kind string, auth ...string) []byte {
	return fmt.Appendf(nil, `clouds:
  %s:
    auth:
      auth_url: %s/identity/v3
      %s
    region_name: %s
    interface: public
    identity_api_version: 3
    auth_type: %s
`, CloudName, strings.TrimSuffix(base, "/"), strings.Join(auth, "\n      "), Region, kind)
}

// Command returns a call of Debian's openstack client with the application credential. It sees the files of the cloud's root only.
func (p *Project) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := p.cloud.command(ctx, append([]string{"--", "openstack"}, args...)...)
	cmd.Env = append(cmd.Env, "OS_AUTH_TYPE=v3applicationcredential", "OS_AUTH_URL=http://"+services["identity"]+"/v3", "OS_REGION_NAME="+Region,
		"OS_APPLICATION_CREDENTIAL_ID="+p.CredentialID, "OS_APPLICATION_CREDENTIAL_SECRET="+p.CredentialSecret)
	return cmd
}
