package talos

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	discovery "github.com/siderolabs/talos/pkg/machinery/resources/cluster"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Login is a context of a talosconfig that may read machine configs.
type Login struct {
	// Endpoints are host names or addresses, which may have a port.
	Endpoints []string
	// CA has the certificates that it trusts, in PEM.
	CA  []byte
	own *tls.Certificate
}

// ReadTalosconfig reads a context of a talosconfig, or its current one if name is empty. Errors, without content: Invalid; Unauthorized
// when its certificate has expired or lacks the role os:admin.
func ReadTalosconfig(file secrets.Value, name string, now time.Time) (Login, error) {
	const op = "read the talosconfig"
	if p := decode.Expansion(file.Reveal()); p != nil {
		return Login{}, fault.New(fault.Invalid, op, "%s", p)
	}
	cfg, err := clientconfig.FromBytes(file.Reveal())
	if err != nil || len(cfg.Contexts) == 0 {
		return Login{}, fault.New(fault.Invalid, op, "the file is not a talosconfig (its content is not repeated here)")
	}
	name = cmp.Or(name, cfg.Context)
	c := cfg.Contexts[name]
	switch {
	case c == nil:
		return Login{}, fault.New(fault.Invalid, op, "it has no context %q, only %s; choose one with --context", name,
			strings.Join(slices.Sorted(maps.Keys(cfg.Contexts)), ", "))
	case c.Auth.SideroV1 != nil:
		return Login{}, fault.New(fault.Invalid, op, "its context %q logs in to Omni, which manages the cluster; %s", name, LeaveOmni)
	}
	var pem [3][]byte
	for i, text := range []string{c.CA, c.Crt, c.Key} {
		pem[i], _ = base64.StdEncoding.DecodeString(text) // what is missing is no certificate
	}
	own, err := tls.X509KeyPair(pem[1], pem[2])
	if err != nil || !x509.NewCertPool().AppendCertsFromPEM(pem[0]) {
		return Login{}, fault.New(fault.Invalid, op, "its context %q has no CA, or no client certificate with its key; %s", name, remedy.UseAdminTalosconfig())
	}
	switch roles := own.Leaf.Subject.Organization; {
	case !slices.Contains(roles, string(role.Admin)):
		return Login{}, fault.New(fault.Unauthorized, op, "its context %q has the role %s, which cannot read machine configs; %s",
			name, cmp.Or(machineText(strings.Join(roles, " and ")), "of nobody"), remedy.UseAdminTalosconfig())
	case now.After(own.Leaf.NotAfter):
		return Login{}, fault.New(fault.Unauthorized, op, "the certificate of its context %q expired on %s; generate a new one from the cluster's secrets",
			name, own.Leaf.NotAfter.UTC().Format(time.DateOnly))
	}
	return Login{Endpoints: c.Endpoints, CA: pem[0], own: &own}, nil
}

// LeaveOmni says why a cluster of Omni is not imported.
const LeaveOmni = "Omni would overwrite what Ichor applies, so first remove the cluster's link to it"

// Config reads the machine config that the node at an address runs. Errors as of Machines.Config.
func (l Login) Config(ctx context.Context, address string) (secrets.Value, error) {
	const op = "read machine config"
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{*l.own}}
	cfg.RootCAs.AppendCertsFromPEM(l.CA)
	address = withPort(address)
	cert, err := handshake(ctx, address, cfg)
	if err != nil {
		return secrets.Value{}, err
	}
	n, err := connect(ctx, address, cfg, cert)
	if err != nil {
		return secrets.Value{}, err
	}
	res, err := call(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (*config.MachineConfig, error) {
		return getResource[*config.MachineConfig](ctx, n.system, config.ActiveID)
	})
	if err = closeAfter(n, err); err != nil {
		return secrets.Value{}, err
	}
	if res == nil {
		return secrets.Value{}, fault.New(fault.NotYet, op, "%s has no config yet", address)
	}
	raw, err := machineconfig.Encode(res.Provider())
	return secrets.NewValue(raw), err
}

// Discovered returns the members that a node knows by Talos' discovery; none if that is off. Errors as of Machines.Probe.
func Discovered(ctx context.Context, bundle secrets.Value, address string) ([]cluster.DiscoveredNode, error) {
	members, err := askNode(ctx, bundle, address, func(n *Node) ([]*discovery.Member, error) {
		return listResources[*discovery.Member](ctx, n.system, "list the discovered members")
	})
	var out []cluster.DiscoveredNode
	for _, m := range members {
		n := cluster.DiscoveredNode{Hostname: machineconfig.ShortName(machineText(m.TypedSpec().Hostname))}
		for _, a := range m.TypedSpec().Addresses {
			n.Addresses = append(n.Addresses, a.String())
		}
		out = append(out, n)
	}
	return out, err
}

// NodeName returns the name that Talos gives the Node object of a host (machined's nodename.FromHostname).
func NodeName(hostname string) string {
	return strings.Trim(notInNodeNames.ReplaceAllString(strings.ReplaceAll(strings.ToLower(hostname), "_", "-"), ""), "-.")
}

var notInNodeNames = regexp.MustCompile(`[^a-z0-9.-]`)

// BundleOf returns the PKI bundle with the secrets of a config. Errors, without content: Invalid unless it is that of a control plane;
// Internal when it cannot be read.
func BundleOf(controlPlane secrets.Value) (secrets.Value, error) {
	cfg, err := machineconfig.ReadConfig(controlPlane.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	incomplete := fault.New(fault.Invalid, "read the cluster's secrets", "it is not the config of a control plane with the keys of Talos, etcd and Kubernetes")
	if m := cfg.Machine(); m == nil || cfg.Cluster() == nil || !m.Type().IsControlPlane() {
		return secrets.Value{}, incomplete
	}
	b, err := machinery.NewBundleFromConfig(machinery.NewClock(), cfg)
	if err != nil || b.Certs.OS == nil || b.Certs.Etcd == nil || b.Certs.K8s == nil || b.Certs.K8sAggregator == nil || b.Certs.K8sServiceAccount == nil {
		return secrets.Value{}, incomplete
	}
	return pki.EncodeBundle(b)
}

// SameAuthority reports whether two PKI bundles have the same CA of Talos or of etcd. No rotation replaces the second. Error: Internal
// when one cannot be read.
func SameAuthority(a, b secrets.Value) (bool, error) {
	x, err := pki.LoadBundle(a, time.Time{})
	if err != nil {
		return false, err
	}
	y, err := pki.LoadBundle(b, time.Time{})
	return err == nil && (bytes.Equal(x.Certs.OS.Crt, y.Certs.OS.Crt) || bytes.Equal(x.Certs.Etcd.Crt, y.Certs.Etcd.Crt)), err
}

// Salt returns a text that only those know who have the bundle of a cluster. Error: Internal when that cannot be read.
func Salt(bundle secrets.Value) (string, error) {
	b, err := pki.LoadBundle(bundle, time.Time{})
	if err != nil {
		return "", err
	}
	return cluster.Digest(append([]byte("salt of withheld patches "), b.Certs.Etcd.Key...)), nil
}

// RunningConfig is what an import reads from the config of a node.
type RunningConfig struct {
	Role cluster.Role
	// Init says that it has the machine type init, and SideroLink that it joins the network of Omni.
	Init, SideroLink bool
	// Hostname and Installer are empty if it has none.
	Hostname, Installer string
	// Taints is the same for nodes with the same taints.
	Taints string
	// Pods and Services are the first ranges of IPv4, or else the first ones.
	Pods, Services netip.Prefix
	// Static are the addresses that it gives its links.
	Static []netip.Addr
	// SharesEndpoint says that the endpoint of the Kubernetes API is one of its virtual IP addresses.
	SharesEndpoint bool
	// MayBypassEtcd says that its API server has an egress selector, which may lead it to another datastore.
	MayBypassEtcd bool
}

// ReadRunning reads a config for an import. Error: Internal, without content, when it cannot be read.
func ReadRunning(config secrets.Value) (RunningConfig, error) {
	cfg, err := machineconfig.ReadConfig(config.Reveal())
	if err != nil {
		return RunningConfig{}, err
	}
	if cfg.Machine() == nil {
		return RunningConfig{}, fault.New(fault.Internal, "read machine config", "it has no section machine")
	}
	out := RunningConfig{
		Role: cluster.RoleWorker, Init: cfg.Machine().Type() == machine.TypeInit, SideroLink: cfg.SideroLink() != nil,
		Hostname: machineconfig.HostnameOf(cfg), Installer: machineconfig.InstallerOf(cfg), Static: StaticAddressesOf(cfg),
	}
	if cfg.Machine().Type().IsControlPlane() {
		out.Role, out.MayBypassEtcd = cluster.RoleControlPlane, machineconfig.MayBypassEtcd(cfg)
	}
	if k, node := cfg.K8sKubeletConfig(), cfg.K8sNodeConfig(); k != nil && node != nil {
		out.Taints = fmt.Sprint(machineconfig.RegisteredTaints(k.ExtraConfig()), k.ExtraArgs()["register-with-taints"], node.Taints())
	}
	if k := cfg.K8sNetworkConfig(); k != nil {
		out.Pods, out.Services = machineconfig.MainRange(k.PodCIDRs()), machineconfig.MainRange(k.ServiceCIDRs())
	}
	if c := cfg.K8sClusterConfig(); c != nil && c.ClusterEndpoint() != nil {
		vip, err := netip.ParseAddr(c.ClusterEndpoint().Hostname())
		out.SharesEndpoint = err == nil && machineconfig.HasVIP(cfg, vip)
	}
	return out, nil
}
