package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	stdx509 "crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	opSign = "sign a client certificate"

	// MaxRequestBytes limits a certificate request. One with the largest RSA key has about 3 KiB.
	MaxRequestBytes = 16 << 10

	minRSABits, maxRSABits = 2048, 8192
	minRSAExponent         = 65537
	minCurveBits           = 256
)

// Signed is a client certificate for a key that somebody else holds.
type Signed struct {
	// Certificate and CA are in PEM. CA has the authorities of the servers: two while one is rotated.
	Certificate, CA []byte
	NotAfter        time.Time
}

// SignKubernetes signs a client certificate of Kubernetes for the key of a request, which is a certificate request or a public key in PEM.
// Nothing else of the request is used. All names must begin with "ichor:", so none is one that Kubernetes gives rights by itself.
// Errors: Invalid for other names, and for malformed requests and weak keys.
func SignKubernetes(a Access, request []byte, user string, groups []string) (Signed, error) {
	for _, name := range append([]string{user}, groups...) {
		if !strings.HasPrefix(name, "ichor:") {
			return Signed{}, fault.New(fault.Invalid, opSign, "the name %q does not begin with \"ichor:\"", name)
		}
	}
	b, err := LoadBundle(a.Bundle, a.Now)
	if err != nil {
		return Signed{}, err
	}
	return a.sign(b.Certs.K8s, request, pkix.Name{CommonName: user, Organization: groups})
}

// SignTalos is SignKubernetes for the machine API, with the role os:admin. Talos reads roles from the organizations of the
// subject, and ignores the user (pkg/grpc/middleware/authz/injector.go).
func SignTalos(a Access, request []byte, user string) (Signed, error) {
	b, err := LoadBundle(a.Bundle, a.Now)
	if err != nil {
		return Signed{}, err
	}
	return a.sign(b.Certs.OS, request, pkix.Name{CommonName: user, Organization: []string{string(role.Admin)}})
}

// sign signs with the first certificate of an authority, as ClientBundle orders them.
func (a Access) sign(authority *x509.PEMEncodedCertificateAndKey, request []byte, subject pkix.Name) (Signed, error) {
	if err := a.validate(opSign); err != nil {
		return Signed{}, err
	}
	key, err := keyOfRequest(request)
	if err != nil {
		return Signed{}, err
	}
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(authority)
	if err != nil {
		return Signed{}, fault.New(fault.Internal, opSign, "the bundle's CA cannot be read")
	}
	template := &stdx509.Certificate{ // it gets a random serial number
		Subject: subject, NotBefore: a.Now.Add(-ClockSkew), NotAfter: a.Now.Add(a.TTL).UTC().Truncate(time.Second),
		KeyUsage: stdx509.KeyUsageDigitalSignature, ExtKeyUsage: []stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}, BasicConstraintsValid: true,
	}
	der, err := stdx509.CreateCertificate(rand.Reader, template, ca.Crt, key, ca.Key)
	if err != nil {
		return Signed{}, fault.New(fault.Internal, opSign, "the client certificate cannot be signed with the bundle's CA")
	}
	return Signed{Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), CA: authority.Crt, NotAfter: template.NotAfter}, nil
}

// keyOfRequest returns the public key. Its errors repeat nothing of the request, which may be a private key that was sent by mistake.
func keyOfRequest(request []byte) (crypto.PublicKey, error) {
	if len(request) > MaxRequestBytes {
		return nil, fault.New(fault.Invalid, opSign, "the request has %d bytes, and the limit is %d", len(request), MaxRequestBytes)
	}
	malformed := fault.New(fault.Invalid, opSign, "the request is not one PEM block of the type CERTIFICATE REQUEST or PUBLIC KEY")
	block, rest := pem.Decode(request)
	if next, _ := pem.Decode(rest); block == nil || next != nil {
		return nil, malformed
	}
	switch block.Type {
	case "PUBLIC KEY":
		key, err := stdx509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, malformed
		}
		return key, checkStrength(key)
	case "CERTIFICATE REQUEST":
		csr, err := stdx509.ParseCertificateRequest(block.Bytes)
		if err != nil {
			return nil, malformed
		}
		if err := checkStrength(csr.PublicKey); err != nil { // first, since a huge key makes the next check slow
			return nil, err
		}
		if csr.CheckSignature() != nil {
			return nil, fault.New(fault.Invalid, opSign, "the request is not signed with its own key")
		}
		return csr.PublicKey, nil
	}
	return nil, malformed
}

func checkStrength(key crypto.PublicKey) error {
	strong := false
	switch k := key.(type) {
	case ed25519.PublicKey:
		strong = true
	case *ecdsa.PublicKey:
		strong = k.Params().BitSize >= minCurveBits
	case *rsa.PublicKey:
		strong = k.N.BitLen() >= minRSABits && k.N.BitLen() <= maxRSABits && k.E >= minRSAExponent
	}
	if strong {
		return nil
	}
	return fault.New(fault.Invalid, opSign,
		"the key must be Ed25519, ECDSA with P-256, P-384 or P-521, or RSA with %d to %d bits and an exponent of at least %d",
		minRSABits, maxRSABits, minRSAExponent)
}
