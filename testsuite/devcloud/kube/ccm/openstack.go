package ccm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-git/gcfg"
	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// This file follows instances.go and instances_addresses.go in pkg/openstack of kubernetes/cloud-provider-openstack. It does not read
// ports, so a node's internal addresses are in the order of their networks' names.

// openStackMonitor is the default of --node-monitor-period. A real OpenStack does not follow the speed of devcloud.
const openStackMonitor = 5 * time.Second

// cloudConfig has the settings of cloud.conf that matter here.
type cloudConfig struct {
	Global struct {
		AuthURL          string `gcfg:"auth-url"`
		Region           string
		Interface        string `gcfg:"os-endpoint-type"`
		CredentialID     string `gcfg:"application-credential-id"`
		CredentialName   string `gcfg:"application-credential-name"`
		CredentialSecret string `gcfg:"application-credential-secret"`
		UserID           string `gcfg:"user-id"`
		Username         string
		Password         string
		TenantID         string `gcfg:"tenant-id"`
		TenantName       string `gcfg:"tenant-name"`
		DomainID         string `gcfg:"domain-id"`
		DomainName       string `gcfg:"domain-name"`
		UserDomainID     string `gcfg:"user-domain-id"`
		UserDomainName   string `gcfg:"user-domain-name"`
		TenantDomainID   string `gcfg:"tenant-domain-id"`
		TenantDomainName string `gcfg:"tenant-domain-name"`
	}
	Networking struct {
		Public   []string `gcfg:"public-network-name"`
		Internal []string `gcfg:"internal-network-name"`
	}
}

func (c cloudConfig) auth() gophercloud.AuthOptions {
	g := c.Global
	o := gophercloud.AuthOptions{
		IdentityEndpoint: g.AuthURL, AllowReauth: true, UserID: g.UserID, Username: g.Username, Password: g.Password,
		ApplicationCredentialID: g.CredentialID, ApplicationCredentialName: g.CredentialName, ApplicationCredentialSecret: g.CredentialSecret,
		DomainID: cmp.Or(g.UserDomainID, g.DomainID), DomainName: cmp.Or(g.UserDomainName, g.DomainName),
	}
	switch {
	case g.CredentialSecret != "":
	case g.TenantID != "":
		o.Scope = &gophercloud.AuthScope{ProjectID: g.TenantID}
	default:
		o.Scope = &gophercloud.AuthScope{
			ProjectName: g.TenantName, DomainID: cmp.Or(g.TenantDomainID, g.DomainID), DomainName: cmp.Or(g.TenantDomainName, g.DomainName),
		}
	}
	return o
}

// openStack reads servers from Nova, without a microversion.
type openStack struct {
	// text is the file that config was read from.
	text   string
	config cloudConfig
	nova   *gophercloud.ServiceClient
}

func (c *controller) openStack(ctx context.Context, pod *corev1.PodSpec) (cloud, error) {
	text, err := c.configFile(ctx, pod)
	if err != nil {
		return nil, err
	}
	if c.login == nil || c.login.text != text {
		c.login, err = logIn(ctx, text)
	}
	return c.login, err
}

// configFile returns the file that --cloud-config names, from the Secret that is mounted there.
func (c *controller) configFile(ctx context.Context, pod *corev1.PodSpec) (string, error) {
	container, file := pod.Containers[0], ""
	for _, arg := range slices.Concat(container.Command, container.Args) {
		if value, ok := strings.CutPrefix(arg, "--cloud-config="); ok {
			file = value
		}
	}
	for _, variable := range container.Env {
		file = strings.ReplaceAll(file, "$("+variable.Name+")", variable.Value)
	}
	for _, mount := range container.VolumeMounts {
		for _, volume := range pod.Volumes {
			if volume.Name == mount.Name && volume.Secret != nil && path.Clean(mount.MountPath) == path.Dir(file) {
				return c.secret(ctx, volume.Secret.SecretName, path.Base(file))
			}
		}
	}
	return "", fmt.Errorf("no Secret is mounted for --cloud-config=%s", file)
}

func logIn(ctx context.Context, text string) (*openStack, error) {
	o := &openStack{text: text}
	if gcfg.FatalOnly(gcfg.ReadStringInto(&o.config, text)) != nil {
		return nil, errors.New("its cloud.conf is not valid") // the error might quote a secret
	}
	client, err := openstack.NewClient(o.config.Global.AuthURL)
	if err != nil {
		return nil, err
	}
	client.HTTPClient = http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dialLoopback, DisableKeepAlives: true}}
	client.UserAgent.Prepend(OpenStackName)
	if err := openstack.Authenticate(ctx, client, o.config.auth()); err != nil {
		return nil, err
	}
	o.nova, err = openstack.NewComputeV2(client, gophercloud.EndpointOpts{
		Region: o.config.Global.Region, Availability: gophercloud.Availability(o.config.Global.Interface),
	})
	if err != nil {
		return nil, err
	}
	return o, nil
}

// dialLoopback keeps devcloud from reaching a real cloud, whatever a Secret says.
func dialLoopback(ctx context.Context, network, address string) (net.Conn, error) {
	if to, err := netip.ParseAddrPort(address); err != nil || !to.Addr().IsLoopback() {
		return nil, fmt.Errorf("%s is no loopback address", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (*openStack) close() {}

// novaServer is what the controller reads of a server.
type novaServer struct {
	ID, Status string
	Zone       string `json:"OS-EXT-AZ:availability_zone"`
	Flavor     struct{ ID string }
	Addresses  map[string][]struct {
		Addr string
		Type string `json:"OS-EXT-IPS:type"`
	}
}

var openStackID = regexp.MustCompile(`^openstack://([^/]*)/([^/]+)$`)

// server finds that of a node: by its provider ID, else by its name.
func (o *openStack) server(ctx context.Context, node *corev1.Node) (novaServer, error) {
	var answer struct {
		Server  novaServer
		Servers []novaServer
	}
	if id := node.Spec.ProviderID; id != "" {
		parts := openStackID.FindStringSubmatch(id)
		if parts == nil || parts[1] != "" && parts[1] != o.config.Global.Region {
			return novaServer{}, fmt.Errorf("%q is no provider ID of this cloud", id)
		}
		err := o.get(ctx, "servers/"+parts[2], &answer)
		if gophercloud.ResponseCodeIs(err, http.StatusNotFound) {
			err = errNoServer
		}
		return answer.Server, err
	}
	switch err := o.get(ctx, "servers/detail?name=%5E"+node.Name+"%24", &answer); {
	case err != nil:
		return novaServer{}, err
	case len(answer.Servers) == 0:
		return novaServer{}, fmt.Errorf("name %q: %w", node.Name, errNoServer)
	case len(answer.Servers) > 1:
		return novaServer{}, fmt.Errorf("found more than one server named %q", node.Name)
	}
	return answer.Servers[0], nil
}

func (o *openStack) get(ctx context.Context, path string, into any) error {
	_, err := o.nova.Get(ctx, o.nova.ServiceURL(path), into, nil) //nolint:bodyclose // gophercloud closes it.
	return err
}

func (o *openStack) stopped(ctx context.Context, node *corev1.Node) (bool, error) {
	s, err := o.server(ctx, node)
	return s.Status == "SHUTOFF", err
}

func (o *openStack) describe(ctx context.Context, node *corev1.Node) (instance, error) {
	s, err := o.server(ctx, node)
	if err != nil {
		return instance{}, err
	}
	var answer struct{ Flavor struct{ Name string } }
	if err := o.get(ctx, "flavors/"+s.Flavor.ID, &answer); err != nil {
		return instance{}, err
	}
	i := instance{providerID: "openstack:///" + s.ID, flavor: answer.Flavor.Name, zone: s.Zone, region: o.config.Global.Region}
	if len(validation.IsValidLabelValue(i.flavor)) > 0 {
		i.flavor = s.Flavor.ID
	}
	networks := o.config.Networking
	for _, network := range slices.Sorted(maps.Keys(s.Addresses)) {
		for _, a := range s.Addresses[network] {
			switch {
			case a.Type == "floating" || slices.Contains(networks.Public, network):
				i.addresses = append(i.addresses, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: a.Addr})
			case len(networks.Internal) == 0 || slices.Contains(networks.Internal, network):
				i.addresses = append(i.addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a.Addr})
			}
		}
	}
	return i, nil
}
