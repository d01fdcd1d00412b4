package tunnel

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/util/keyutil"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

// Each end trusts only the self-signed certificate of the other. The Secret has both, and the pod does not get serverKey.
const (
	serverCert = "ca.crt"
	serverKey  = "provider.key"

	certificateLife = 365 * 24 * time.Hour
	// clockSkew is how long before its issue a certificate is valid.
	clockSkew = 24 * time.Hour
)

// keepCertificates returns the server's side of the Secret, after it has renewed certificates that are missing, damaged, or in the last third
// of their life. Of two renewals at once, one fails.
func keepCertificates(ctx context.Context, secrets typed.SecretInterface, now time.Time) (_ *tls.Config, renewed bool, _ error) {
	secret, err := secrets.Get(ctx, kube.Tunnel, metav1.GetOptions{})
	if err != nil {
		return nil, false, kube.APIError("read Secret "+kube.Tunnel, err)
	}
	if config := serverConfig(secret.Data, now); config != nil {
		return config, false, nil
	}
	if secret.Data, err = issue(now); err != nil {
		return nil, false, err
	}
	_, err = secrets.Update(ctx, secret, metav1.UpdateOptions{FieldManager: fieldManager})
	return serverConfig(secret.Data, now), true, kube.APIError("renew Secret "+kube.Tunnel, err)
}

// serverConfig returns nil if the certificates have to be renewed.
func serverConfig(data map[string][]byte, now time.Time) *tls.Config {
	server, serverErr := tls.X509KeyPair(data[serverCert], data[serverKey])
	client, clientErr := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	isDue := func(c *x509.Certificate) bool {
		return now.Before(c.NotBefore) || c.NotAfter.Sub(now) < certificateLife/3
	}
	if serverErr != nil || clientErr != nil || isDue(server.Leaf) || isDue(client.Leaf) {
		return nil
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(client.Leaf)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{server}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: trusted,
		NextProtos: []string{"h2"}, SessionTicketsDisabled: true,
	}
}

func issue(now time.Time) (map[string][]byte, error) {
	data := map[string][]byte{}
	pair := func(name, certFile, keyFile string, use x509.ExtKeyUsage) error {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return err
		}
		self := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(certificateLife),
			KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{use}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		}
		der, unsigned := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
		data[certFile] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		data[keyFile], err = keyutil.MarshalPrivateKeyToPEM(key)
		return errors.Join(unsigned, err)
	}
	return data, errors.Join(
		pair("ichor", serverCert, serverKey, x509.ExtKeyUsageServerAuth),
		pair("cluster-autoscaler", corev1.TLSCertKey, corev1.TLSPrivateKeyKey, x509.ExtKeyUsageClientAuth))
}
