package talos

import (
	"context"
	"crypto/sha256"
	stdx509 "crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// KubernetesCA returns the certificate of a bundle's authority for Kubernetes, as PEM.
func KubernetesCA(bundle secrets.Value) ([]byte, error) {
	b, err := loadBundle(bundle, time.Time{})
	if err != nil {
		return nil, err
	}
	return slices.Clone(b.Certs.K8s.Crt), nil
}

// TokenKey returns the id that tokens have which a bundle's service account key has signed: the digest of the public key, as the API server
// computes it.
func TokenKey(bundle secrets.Value) (string, error) {
	const op = "read the service account key"
	b, err := loadBundle(bundle, time.Time{})
	if err != nil {
		return "", err
	}
	if b.Certs.K8sServiceAccount == nil {
		return "", fault.New(fault.Internal, op, "the bundle has none")
	}
	key, err := b.Certs.K8sServiceAccount.GetKey()
	if err != nil {
		return "", fault.New(fault.Internal, op, "it cannot be read")
	}
	block, _ := pem.Decode(key.GetPublicKeyPEM())
	if block == nil {
		return "", fault.New(fault.Internal, op, "its public key cannot be read")
	}
	sum := sha256.Sum256(block.Bytes)
	return base64.RawURLEncoding.EncodeToString(sum[:]), nil
}

// KubeletSigned reports whether the authority of a bundle has signed the certificate that the kubelet shows the Kubernetes API. Error: NotYet while
// the kubelet has none.
func (n *system) KubeletSigned(ctx context.Context, bundle secrets.Value) (bool, error) {
	b, err := loadBundle(bundle, time.Time{})
	if err != nil {
		return false, err
	}
	cert, err := n.kubeletCertificate(ctx)
	if err != nil {
		return false, err
	}
	if cert == nil {
		return false, fault.New(fault.NotYet, "read the kubelet's certificate", "%s has none yet", n.address)
	}
	authority, err := b.Certs.K8s.GetCert()
	if err != nil {
		return false, fault.New(fault.Internal, "read the PKI bundle", "its Kubernetes authority cannot be read")
	}
	return signedBy(cert, authority), nil
}

// signedBy ignores dates: a node renews its certificates by itself.
func signedBy(cert, authority *stdx509.Certificate) bool {
	return cert.CheckSignatureFrom(authority) == nil
}
