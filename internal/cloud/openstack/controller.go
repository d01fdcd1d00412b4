package openstack

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

var _ cloud.ControllerConfigurer = (*Provider)(nil)

// ControllerFile implements cloud.ControllerConfigurer, for the cloud controller manager and Cinder's driver of
// kubernetes/cloud-provider-openstack. The keys of cloud.conf are those of its packages client and openstack.
func (p *Provider) ControllerFile(ctx context.Context, name string, spec cloud.ControllerSpec) (secrets.Value, error) {
	found, err := p.login.find()
	switch {
	case err != nil:
		return secrets.Value{}, err
	case name == catalog.OpenStackClusterName:
		return secrets.NewValue([]byte(spec.Cluster.UID)), nil
	case name == catalog.OpenStackCA:
		return secrets.NewValue(append([]byte("# The cacert of the credentials, if they have one.\n"), found.CA...)), nil
	case name != catalog.OpenStackConfig:
		return secrets.Value{}, fault.New(fault.Invalid, "configure the controllers", "they read no file %q", name)
	}
	s, err := p.login.session(ctx)
	if err == nil {
		err = s.inRegion()
	}
	if err != nil {
		return secrets.Value{}, err
	}
	public, err := p.controllerNetwork(ctx, spec)
	if err != nil {
		return secrets.Value{}, err
	}
	if c := spec.Credential; c.ID != "" {
		found.Auth = loginOf(found.Auth.IdentityEndpoint, c)
	}
	var f configFile
	f.global(found, s.where.Region)
	if spec.Network.PublicAddresses == cluster.PublicAddressesDirect {
		f.section("Networking") // otherwise the public address is a node's InternalIP, too
		f.set("public-network-name", public.Name)
	}
	f.section("LoadBalancer")
	if s.clientOf(octavia) == nil {
		f.set("enabled", "false") // otherwise the controller exits
		return secrets.NewValue(f.Bytes()), nil
	}
	if err := p.configureBalancers(ctx, &f, spec, public); err != nil {
		return secrets.Value{}, err
	}
	return secrets.NewValue(f.Bytes()), nil
}

// controllerNetwork returns the network with the public addresses of Services. If the spec names none and the project has not exactly one,
// it is the one of the cluster's machines. Private nodes need none; it is zero then.
func (p *Provider) controllerNetwork(ctx context.Context, spec cloud.ControllerSpec) (network, error) {
	addresses := cmp.Or(spec.Network.PublicAddresses, cluster.PublicAddressesFloating)
	found, err := p.networkFor(ctx, addresses, spec.Network.PublicNetwork)
	if spec.Network.PublicNetwork != "" || !fault.Is(err, fault.Invalid) {
		return found, err
	}
	groups, err := securityGroups.own(ctx, p.client)
	for _, g := range groups {
		if tags := g.tags(); controlled(spec).Has(tags) && tags[tagFloating]+tags[tagPublic] != "" {
			return p.networkFor(ctx, addresses, tags[tagFloating]+tags[tagPublic])
		}
	}
	return network{}, err
}

func controlled(spec cloud.ControllerSpec) cloud.Owner { return cloud.Owner{Cluster: spec.Cluster} }

// configureBalancers makes the load balancers of Services like that of the endpoint.
func (p *Provider) configureBalancers(ctx context.Context, f *configFile, spec cloud.ControllerSpec, public network) error {
	// The controller's own default is amphora, which not every cloud has under that name. An empty value selects the cloud's.
	fmt.Fprintf(f, "lb-provider=\"%s\"\n", escapes.Replace(spec.LoadBalancerProvider))
	f.set("create-monitor", "true") // for externalTrafficPolicy Local, and for nodes that fail
	if spec.LoadBalancerProvider == catalog.OpenStackOVN {
		f.set("lb-method", "SOURCE_IP_PORT")
		f.set("manage-security-groups", "true") // the nodes' own group admits only the subnet to node ports
	}
	if spec.Network.PublicAddresses != cluster.PublicAddressesDirect {
		f.set("floating-network-id", public.ID)
		return nil
	}
	// The address of a load balancer is in the shared network. For the controller, one without a floating IP is internal.
	f.set("internal-lb", "true")
	f.set("network-id", public.ID)
	if e := spec.Network.Existing; e != nil {
		f.set("member-subnet-id", e.Subnet)
		return nil
	}
	all, err := subnets.own(ctx, p.client)
	if own := where(all, func(s subnet) bool { return controlled(spec).Has(s.tags()) }); len(own) > 0 {
		f.set("member-subnet-id", own[0].ID)
	}
	return err
}

// configFile is in the syntax of gcfg, which the controllers read.
type configFile struct{ bytes.Buffer }

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`)

func (f *configFile) section(name string) { fmt.Fprintf(f, "[%s]\n", name) }

// set leaves out an empty value.
func (f *configFile) set(key, value string) {
	if value != "" {
		fmt.Fprintf(f, "%s=\"%s\"\n", key, escapes.Replace(value))
	}
}

func (f *configFile) global(c credentials.Credentials, region string) {
	f.section("Global")
	f.set("auth-url", c.Auth.IdentityEndpoint)
	f.set("region", region)
	f.set("os-endpoint-type", string(c.Endpoint.Availability))
	f.set("application-credential-id", c.Auth.ApplicationCredentialID)
	f.set("application-credential-name", c.Auth.ApplicationCredentialName)
	f.set("application-credential-secret", c.Auth.ApplicationCredentialSecret)
	f.set("user-id", c.Auth.UserID)
	f.set("username", c.Auth.Username)
	f.set("password", c.Auth.Password)
	f.set("user-domain-id", c.Auth.DomainID)
	f.set("user-domain-name", c.Auth.DomainName)
	if s := c.Auth.Scope; s != nil {
		f.set("tenant-id", s.ProjectID)
		f.set("tenant-name", s.ProjectName)
		f.set("tenant-domain-id", s.DomainID)
		f.set("tenant-domain-name", s.DomainName)
	}
	if len(c.CA) > 0 {
		f.set("ca-file", catalog.OpenStackConfigFolder+catalog.OpenStackCA)
	}
	if c.TLS != nil && c.TLS.InsecureSkipVerify {
		f.set("tls-insecure", "true")
	}
}
