package pki

import (
	stdx509 "crypto/x509"
	"time"

	"github.com/siderolabs/crypto/x509"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/role"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Access is a request for credentials that are minted from the bundle, without
// asking any node.
type Access struct {
	Bundle secrets.Value
	// Cluster names the context.
	Cluster string
	// TTL is how long the credentials are valid from Now on.
	TTL time.Duration
	Now time.Time
}

func (a Access) validate(op string) error {
	if a.TTL <= 0 {
		return fault.New(fault.Invalid, op, "the lifetime of credentials must be positive, not %s", a.TTL)
	}
	if a.Cluster == "" {
		return fault.New(fault.Invalid, op, "the cluster has no name")
	}
	return nil
}

// administrator returns a client certificate for the user "ichor:admin" in a group, with its key.
func (a Access) administrator(op string, signer *x509.PEMEncodedCertificateAndKey, group string) (*x509.PEMEncodedCertificateAndKey, error) {
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(signer)
	if err != nil {
		return nil, fault.New(fault.Internal, op, "the bundle's CA cannot be read")
	}
	pair, err := x509.NewKeyPair(ca,
		x509.CommonName("ichor:admin"), x509.Organization(group),
		x509.NotBefore(a.Now.Add(-ClockSkew)), x509.NotAfter(a.Now.Add(a.TTL)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
	if err != nil {
		return nil, fault.New(fault.Internal, op, "the client certificate cannot be signed with the bundle's CA")
	}
	return x509.NewCertificateAndKeyFromKeyPair(pair), nil
}

// Talosconfig returns a talosconfig with role os:admin. Endpoints are addresses
// of control planes without port: a routing target with a port is refused by
// the machine API. Nodes is the default for `talosctl --nodes` and may be empty.
func Talosconfig(a Access, endpoints, nodes []string) (secrets.Value, error) {
	const op = "make the talosconfig"
	if err := a.validate(op); err != nil {
		return secrets.Value{}, err
	}
	b, err := LoadBundle(a.Bundle, a.Now)
	if err != nil {
		return secrets.Value{}, err
	}
	cert, err := a.administrator(op, b.Certs.OS, string(role.Admin))
	if err != nil {
		return secrets.Value{}, err
	}
	return EncodeTalosconfig(a.Cluster, endpoints, nodes, b.Certs.OS.Crt, cert.Crt, secrets.NewValue(cert.Key))
}

// EncodeTalosconfig returns a talosconfig with one context. The CAs, the certificate and its key are in PEM.
func EncodeTalosconfig(name string, endpoints, nodes []string, ca, cert []byte, key secrets.Value) (secrets.Value, error) {
	cfg := clientconfig.NewConfig(name, endpoints, ca, &x509.PEMEncodedCertificateAndKey{Crt: cert, Key: key.Reveal()})
	cfg.Contexts[name].Nodes = nodes
	out, err := cfg.Bytes()
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, "make the talosconfig", "the talosconfig cannot be encoded")
	}
	return secrets.NewValue(out), nil
}

// adminGroup is the group that kube-apiserver binds to cluster-admin by default.
const adminGroup = "system:masters"

// Kubeconfig returns a kubeconfig for an administrator (group system:masters,
// user "ichor:admin") at the endpoint, an https URL.
func Kubeconfig(a Access, endpoint string) (secrets.Value, error) {
	const op = "make the kubeconfig"
	if err := a.validate(op); err != nil {
		return secrets.Value{}, err
	}
	if _, err := ParseEndpoint(endpoint); err != nil {
		return secrets.Value{}, err
	}
	b, err := LoadBundle(a.Bundle, a.Now)
	if err != nil {
		return secrets.Value{}, err
	}
	id, err := a.administrator(op, b.Certs.K8s, adminGroup)
	if err != nil {
		return secrets.Value{}, err
	}
	out, err := yaml.Marshal(newKubeconfig(a.Cluster, endpoint, b.Certs.K8s.Crt, id.Crt, id.Key))
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the kubeconfig cannot be encoded")
	}
	return secrets.NewValue(out), nil
}
