package talos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"unicode"

	talosx509 "github.com/siderolabs/crypto/x509"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Limits of what a machine says, in characters. Nothing proves who answers in maintenance mode.
const (
	maxMachineText  = 256
	maxMachineError = 2000
)

// dialPinned connects to a machine in maintenance mode, or to a node of the bundle's cluster; the bundle may be empty. If the connection
// is opened again, the peer must have the same key. Talos makes a new one in every boot, so all calls reach one boot of one machine.
// Errors: Unavailable when nothing answers, Unauthorized when the machine has another config.
func dialPinned(ctx context.Context, bundle secrets.Value, address string) (*Node, error) {
	const op = "dial machine API"
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()}
	if !bundle.Empty() {
		var err error
		if cfg, err = adminTLS(bundle); err != nil {
			return nil, err
		}
	}
	address = withPort(address)
	cert, err := handshake(ctx, address, cfg)
	switch {
	case cert == nil:
		return nil, fault.Refine(err, func(f *fault.Error) {
			if f.Kind == fault.Unavailable {
				f.Message = address + " does not answer: " + cause(f.Err) +
					"; check that the machine is on, that it has booted from Talos' ISO or its disk, and that this host can reach it"
			}
		})
	case isMaintenance(cert):
		cfg = &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true} //nolint:gosec // no known CA signs it; its key is pinned below
	case bundle.Empty():
		return nil, fault.New(fault.Unauthorized, op, "%s is not in maintenance mode: it has a config, and a certificate for %s",
			address, certificateNames(cert))
	case err != nil:
		return nil, fault.Refine(err, func(f *fault.Error) { f.Message += "; that certificate is for " + certificateNames(cert) })
	}
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if fingerprintOf(s.PeerCertificates[0]) != fingerprintOf(cert) {
			return errors.New("the machine's certificate has changed")
		}
		return nil
	}
	return connect(ctx, address, cfg, cert)
}

// onPinned calls work with a connection of dialPinned.
func onPinned(ctx context.Context, bundle secrets.Value, address string, work func(*system) error) error {
	n, err := dialPinned(ctx, bundle, address)
	if err == nil {
		err = closeAfter(n, work(n.system))
	}
	return fault.Refine(err, func(f *fault.Error) { f.Message = printable(f.Message, maxMachineError) })
}

// fingerprintOf is the SHA-256 of a certificate's public key in base64, as the console of a machine shows it.
func fingerprintOf(cert *x509.Certificate) string { return talosx509.SPKIFingerprint(cert).String() }

// certificateNames lists the host names and addresses in a certificate.
func certificateNames(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return "no name"
	}
	return machineText(strings.Join(names, ", "))
}

// machineText makes a text of a machine fit for terminals, files and histories.
func machineText(text string) string { return printable(text, maxMachineText) }

// printable keeps the first characters of a text that can be printed.
func printable(text string, most int) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if most == 0 || !unicode.IsPrint(r) {
			return -1
		}
		most--
		return r
	}, text))
}
