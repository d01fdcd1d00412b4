package talos

import (
	"context"
	"crypto/rsa"
	"crypto/sha256"
	stdx509 "crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/siderolabs/crypto/x509"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Authority returns the certificate of a bundle's authority for Kubernetes or for its aggregator, as PEM.
func Authority(bundle secrets.Value, name cluster.SecretName) ([]byte, error) {
	b, err := pki.LoadBundle(bundle, time.Time{})
	if err != nil {
		return nil, err
	}
	if name == cluster.AggregatorCA {
		return b.Certs.K8sAggregator.Crt, nil
	}
	return b.Certs.K8s.Crt, nil
}

// Credential returns what a client shows the Kubernetes API to find out whether it accepts a secret of a bundle: the bootstrap token, or for
// the aggregator's authority a certificate with its key, as PEM, which is valid for minutes.
func Credential(bundle secrets.Value, name cluster.SecretName, now time.Time) (secrets.Value, error) {
	op := "make a credential of " + string(name)
	b, err := pki.LoadBundle(bundle, now)
	if err != nil {
		return secrets.Value{}, err
	}
	if name == cluster.BootstrapToken {
		return secrets.NewValue([]byte(b.Secrets.BootstrapToken)), nil
	}
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(b.Certs.K8sAggregator)
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the bundle's CA cannot be read")
	}
	pair, err := x509.NewKeyPair(ca, x509.CommonName("front-proxy-client"), // the name that Talos lets API servers accept
		x509.NotBefore(now.Add(-pki.ClockSkew)), x509.NotAfter(now.Add(pki.ClockSkew)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the bundle's CA does not sign it")
	}
	return secrets.NewValue(slices.Concat(pair.CrtPEM, pair.KeyPEM)), nil
}

// TokenKey returns the id that tokens have which a bundle's service account key has signed: the digest of the public key, as the API server
// computes it.
func TokenKey(bundle secrets.Value) (string, error) {
	key, err := publicTokenKey(bundle)
	return key.KeyID, err
}

// TokenKeySet returns the JSON Web Key Set that verifies the tokens of some bundles.
func TokenKeySet(bundles ...secrets.Value) ([]byte, error) {
	var set jose.JSONWebKeySet
	for _, b := range bundles {
		key, err := publicTokenKey(b)
		if err != nil {
			return nil, err
		}
		set.Keys = append(set.Keys, key)
	}
	return json.Marshal(set)
}

func publicTokenKey(bundle secrets.Value) (out jose.JSONWebKey, _ error) {
	const op = "read the service account key"
	b, err := pki.LoadBundle(bundle, time.Time{})
	if err != nil {
		return out, err
	}
	if b.Certs.K8sServiceAccount == nil {
		return out, fault.New(fault.Internal, op, "the bundle has none")
	}
	key, err := b.Certs.K8sServiceAccount.GetKey()
	if err != nil {
		return out, fault.New(fault.Internal, op, "it cannot be read")
	}
	block, _ := pem.Decode(key.GetPublicKeyPEM())
	if block != nil {
		out.Key, err = stdx509.ParsePKIXPublicKey(block.Bytes)
	}
	if block == nil || err != nil {
		return out, fault.New(fault.Internal, op, "its public key cannot be read")
	}
	sum := sha256.Sum256(block.Bytes)
	out.KeyID, out.Use, out.Algorithm = base64.RawURLEncoding.EncodeToString(sum[:]), "sig", string(jose.ES256)
	if _, isRSA := out.Key.(*rsa.PublicKey); isRSA {
		out.Algorithm = string(jose.RS256)
	}
	return out, nil
}

// KubeletSigned reports whether the authority of a bundle has signed the certificate that the kubelet shows the Kubernetes API. Error: NotYet while
// the kubelet has none.
func (n *system) KubeletSigned(ctx context.Context, bundle secrets.Value) (bool, error) {
	b, err := pki.LoadBundle(bundle, time.Time{})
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
		return false, fault.New(fault.Internal, "read the PKI bundle", "its Kubernetes CA cannot be read")
	}
	return signedBy(cert, authority), nil
}

// signedBy ignores dates: a node renews its certificates by itself.
func signedBy(cert, authority *stdx509.Certificate) bool {
	return cert.CheckSignatureFrom(authority) == nil
}
