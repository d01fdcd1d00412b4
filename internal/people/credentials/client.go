package credentials

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/secrets"
)

// execAPI is the version of the protocol between client-go and its credential plugins.
const execAPI = "client.authentication.k8s.io/v1"

// NewRequest makes an ECDSA P-256 key, and a certificate request without names. Both are in PEM.
func NewRequest() (key secrets.Value, request []byte, err error) {
	const op = "make a key"
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return key, nil, fault.Wrap(fault.Internal, op, err)
	}
	der, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		return key, nil, fault.Wrap(fault.Internal, op, err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private)
	if err != nil {
		return key, nil, fault.Wrap(fault.Internal, op, err)
	}
	key = secrets.NewValue(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	return key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}), nil
}

// Credential is a certificate with its key, on the person's machine.
type Credential struct {
	Certificate
	Key secrets.Value
	// RenewAt is when another one is needed, by this machine's clock.
	RenewAt time.Time
}

// Kubeconfig returns a kubeconfig without secrets, for the endpoint of a Kubernetes certificate. Its user runs a command, which must print
// an ExecCredential and ask nothing. Context and user are "ichor@CLUSTER", so it can be merged with an admin kubeconfig.
// Error: Invalid unless there is one endpoint.
func (c Certificate) Kubeconfig(command string, args ...string) ([]byte, error) {
	const op = "make the kubeconfig"
	if len(c.Endpoints) != 1 {
		return nil, fault.New(fault.Invalid, op, "the certificate has %d endpoints instead of one", len(c.Endpoints))
	}
	type object = map[string]any
	name := "ichor@" + c.Cluster.Name
	exec := object{
		"apiVersion": execAPI, "command": command, "args": args, "interactiveMode": "Never",
		"installHint": "This kubeconfig gets its certificates from Ichor's command line. To install that, run: " + string(remedy.InstallCommands()),
	}
	out, err := yaml.Marshal(object{
		"apiVersion": "v1", "kind": "Config", "current-context": name,
		"clusters": []object{{"name": c.Cluster.Name, "cluster": object{"server": c.Endpoints[0], "certificate-authority-data": []byte(c.CA)}}},
		"users":    []object{{"name": name, "user": object{"exec": exec}}},
		"contexts": []object{{"name": name, "context": object{"cluster": c.Cluster.Name, "user": name, "namespace": "default"}}},
	})
	return out, fault.Wrap(fault.Internal, op, err)
}

// ExecCredential returns what the command of a kubeconfig prints. client-go runs the command again at RenewAt.
func (c Credential) ExecCredential() (secrets.Value, error) {
	out, err := json.Marshal(map[string]any{
		"apiVersion": execAPI, "kind": "ExecCredential",
		"status": map[string]string{
			"clientCertificateData": c.PEM, "clientKeyData": string(c.Key.Reveal()), "expirationTimestamp": c.RenewAt.UTC().Format(time.RFC3339),
		},
	})
	return secrets.NewValue(append(out, '\n')), fault.Wrap(fault.Internal, "encode the credential", err)
}

// Talosconfig returns a talosconfig with a Talos certificate and its key. talosctl has no plugins, so it ends with the certificate.
func (c Credential) Talosconfig() (secrets.Value, error) {
	return pki.EncodeTalosconfig(c.Cluster.Name, c.Endpoints, nil, []byte(c.CA), []byte(c.PEM), c.Key)
}
