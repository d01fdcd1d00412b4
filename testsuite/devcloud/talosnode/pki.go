package talosnode

import (
	"crypto/tls"
	stdx509 "crypto/x509"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/siderolabs/crypto/x509"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/role"
)

// certTTL is how long certificates of nodes live; Talos renews them long
// before.
const certTTL = x509.DefaultCertificateValidityDuration

// protocol is what gRPC speaks; its clients refuse servers that do not offer it.
const protocol = "h2"

// maintenanceTLS returns the TLS settings for maintenance mode and their fingerprint. The key and its CA are new each time.
//
// Source: reconcileMaintenance of Talos' APIController.
func maintenanceTLS(addresses []netip.Addr, hostname string) (*tls.Config, string, error) {
	ca, err := x509.NewSelfSignedCertificateAuthority()
	if err != nil {
		return nil, "", err
	}

	options := append(serverOptions(addresses, []string{hostname}), x509.CommonName(constants.MaintenanceServiceCommonName))

	pair, pem, err := issue(x509.NewCertificateAndKeyFromCertificateAuthority(ca), options...)
	if err != nil {
		return nil, "", err
	}

	fingerprint, err := x509.SPKIFingerprintFromPEM(pem.Crt)

	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}}, fingerprint.String(), err
}

// mutualTLS serves with pair and demands a client certificate of the CAs.
func mutualTLS(pair tls.Certificate, cas []byte) (*tls.Config, error) {
	pool := stdx509.NewCertPool()
	if !pool.AppendCertsFromPEM(cas) {
		return nil, errors.New("machine.ca holds no certificate")
	}

	return &tls.Config{
		Certificates: []tls.Certificate{pair},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    pool,
		MinVersion:   tls.VersionTLS13,
		NextProtos:   []string{protocol},
	}, nil
}

// issue makes a key pair signed by a CA whose key is at hand.
func issue(ca *x509.PEMEncodedCertificateAndKey, options ...x509.Option) (tls.Certificate, *x509.PEMEncodedCertificateAndKey, error) {
	authority, err := x509.NewCertificateAuthorityFromCertificateAndKey(ca)
	if err != nil {
		return tls.Certificate{}, nil, err
	}

	options = append([]x509.Option{
		x509.NotBefore(time.Now().Add(-time.Minute)),
		x509.NotAfter(time.Now().Add(certTTL)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature),
	}, options...)

	pair, err := x509.NewKeyPair(authority, options...)
	if err != nil {
		return tls.Certificate{}, nil, err
	}

	pem := x509.NewCertificateAndKeyFromKeyPair(pair)
	certificate, err := tls.X509KeyPair(pem.Crt, pem.Key)

	return certificate, pem, err
}

func serverOptions(addresses []netip.Addr, names []string) []x509.Option {
	return []x509.Option{
		x509.IPAddresses(netIPs(addresses)),
		x509.DNSNames(names),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
	}
}

func clientOptions(roles role.Set) []x509.Option {
	return []x509.Option{
		x509.Organization(roles.Strings()...),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	}
}

func netIPs(addresses []netip.Addr) []net.IP {
	out := make([]net.IP, 0, len(addresses))
	for _, a := range addresses {
		out = append(out, a.AsSlice())
	}

	return out
}

// sans splits machine.certSANs into addresses and names.
func sans(config *nodeConfig, own []netip.Addr, hostname string) ([]netip.Addr, []string) {
	addresses := append([]netip.Addr{}, own...)
	names := []string{hostname}

	for _, san := range config.certSANs {
		if a, err := netip.ParseAddr(san); err == nil {
			addresses = append(addresses, a)
		} else {
			names = append(names, san)
		}
	}

	return addresses, names
}
