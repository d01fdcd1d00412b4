package machineconfig

import (
	"bytes"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io"
	"math/big"
	"net"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/secrets"
)

// kineSecrets are the keys of kine's pod. They are derived from the CA of etcd, which never changes, so that a config has all that is needed
// to give it another URL.
//
// The pod's server key is in a file. The URL is in the pod itself, encrypted with that key: Talos writes files only at a boot, and a
// new password must not need one. Mirror pods thus show neither.
type kineSecrets struct {
	ca     tls.Certificate
	server ed25519.PrivateKey
}

func etcdCAOf(cfg coreconfig.Provider) (out [2]string) {
	if c := cfg.Cluster(); c != nil && c.Etcd().CA() != nil {
		out = [2]string{string(c.Etcd().CA().Crt), string(c.Etcd().CA().Key)}
	}
	return out
}

func kineKeysOf(cfg coreconfig.Provider) (kineSecrets, error) {
	pair := etcdCAOf(cfg)
	ca, err := tls.X509KeyPair([]byte(pair[0]), []byte(pair[1]))
	if err != nil {
		return kineSecrets{}, errors.New("the CA of etcd cannot be read")
	}
	key, _ := pem.Decode([]byte(pair[1]))
	seed, err := hkdf.Key(sha256.New, key.Bytes, nil, "ichor-kine server key", ed25519.SeedSize)
	if err != nil {
		return kineSecrets{}, err
	}
	return kineSecrets{ca: ca, server: ed25519.NewKeyFromSeed(seed)}, nil
}

// file returns the server's certificate, the CA's, and the server's key. kube-apiserver expects etcd's names in the first, which is
// no client certificate and so does not open etcd. It is valid as long as the CA.
func (s kineSecrets) file() (string, error) {
	signer, ok := s.ca.PrivateKey.(crypto.Signer)
	if !ok {
		return "", errors.New("the CA of etcd cannot sign")
	}
	certificate, err := x509.CreateCertificate(nil, &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: kinePod}, NotBefore: s.ca.Leaf.NotBefore, NotAfter: s.ca.Leaf.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}, s.ca.Leaf, s.server.Public(), deterministic{signer})
	if err != nil {
		return "", err
	}
	key, err := x509.MarshalPKCS8PrivateKey(s.server)
	return string(slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.ca.Leaf.Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	)), err
}

// deterministic signs by RFC 6979, so that a config is rendered to the same bytes again.
type deterministic struct{ crypto.Signer }

func (d deterministic) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return d.Signer.Sign(nil, digest, opts)
}

// sealedBlock is the multiple to which a URL is padded, so that its length does not tell that of the password.
const sealedBlock = 256

// seal encrypts a URL by AES-256-GCM, and returns nonce and ciphertext in base64. The nonce is a MAC of the URL, so that equal URLs, and only
// those, give equal pods. cmd/ichor-kine has the counterpart of open.
func (s kineSecrets) seal(url secrets.Value) (string, error) {
	aead, nonceKey, err := s.cipher()
	if err != nil {
		return "", err
	}
	plain := slices.Concat(url.Reveal(), make([]byte, sealedBlock-len(url.Reveal())%sealedBlock))
	mac := hmac.New(sha256.New, nonceKey)
	mac.Write(plain)
	nonce := mac.Sum(nil)[:aead.NonceSize()]
	return base64.StdEncoding.EncodeToString(aead.Seal(nonce, nonce, plain, nil)), nil
}

func (s kineSecrets) open(sealed string) (secrets.Value, error) {
	aead, _, err := s.cipher()
	if err != nil {
		return secrets.Value{}, err
	}
	raw, err := base64.StdEncoding.DecodeString(sealed)
	if err != nil || len(raw) < aead.NonceSize() {
		return secrets.Value{}, errors.New("the URL of the database is damaged")
	}
	plain, err := aead.Open(nil, raw[:aead.NonceSize()], raw[aead.NonceSize():], nil)
	return secrets.NewValue(bytes.TrimRight(plain, "\x00")), err
}

func (s kineSecrets) cipher() (aead cipher.AEAD, nonceKey []byte, err error) {
	keys, err := hkdf.Key(sha256.New, s.server.Seed(), nil, "ichor-kine url", 64)
	if err != nil {
		return nil, nil, err
	}
	block, err := aes.NewCipher(keys[:32])
	if err != nil {
		return nil, nil, err
	}
	aead, err = cipher.NewGCM(block)
	return aead, keys[32:], err
}
