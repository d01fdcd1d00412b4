// Package mtls gives gRPC servers mutual TLS. It reads renewed certificates without a restart, and
// logs the reason of every refused connection.
package mtls

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// DefaultEvery is how often the files are read again. Certificates are renewed days before they expire.
const DefaultEvery = 10 * time.Second

// Options name the files, all PEM.
type Options struct {
	Cert, Key string
	// ClientCA has the authorities of the accepted clients.
	ClientCA string
	// ClientNames, when there are any, are the only clients that are let in: a
	// certificate must carry one of them as DNS name, URI or common name.
	ClientNames []string
	Logger      *slog.Logger
	// Refused is called for every refused handshake, after it was logged; may be nil.
	Refused func(reason Reason)
}

// Reason is why a handshake failed.
type Reason string

// Reasons.
const (
	NoCertificate Reason = "no client certificate"
	ForeignCA     Reason = "foreign CA"
	Expired       Reason = "expired"
	NotYetValid   Reason = "not yet valid"
	WrongUsage    Reason = "not a client certificate"
	WrongName     Reason = "wrong name"
	// Declined is a client that does not accept the provider's certificate, for a reason that the
	// server cannot know.
	Declined  Reason = "declined by the client"
	Plaintext Reason = "no TLS"
	Protocol  Reason = "protocol" // anything else
)

// Reasons are all of them.
func Reasons() []Reason {
	return []Reason{NoCertificate, ForeignCA, Expired, NotYetValid, WrongUsage, WrongName, Declined, Plaintext, Protocol}
}

// state has the content of the files when they were last read.
type state struct {
	raw    [3][]byte
	config *tls.Config
	leaf   *x509.Certificate
}

// Files are the current certificate and authorities. They are safe for
// concurrent use.
type Files struct {
	o   Options
	now atomic.Pointer[state]
}

// Load reads the files for the first time. Invalid when they cannot be used.
func Load(o Options) (*Files, error) {
	f := &Files{o: o}
	s, err := f.read()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "load TLS files", err)
	}
	f.now.Store(s)
	return f, nil
}

// read makes a configuration of the current files.
func (f *Files) read() (*state, error) {
	s := &state{}
	for i, name := range []string{f.o.Cert, f.o.Key, f.o.ClientCA} {
		var err error
		if s.raw[i], err = os.ReadFile(name); err != nil {
			return nil, err
		}
	}
	cert, err := tls.X509KeyPair(s.raw[0], s.raw[1])
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.o.Cert, f.o.Key, err)
	}
	s.leaf = cert.Leaf
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(s.raw[2]) {
		return nil, fmt.Errorf("%s has no certificate", f.o.ClientCA)
	}
	s.config = &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{cert},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    pool,
		NextProtos:   []string{"h2"},
		// Connections are few and long. A resumed session would still be accepted after its
		// authority was removed.
		SessionTicketsDisabled: true,
		VerifyConnection:       f.verifyName,
	}
	return s, nil
}

// NotAfter is when the current server certificate ends.
func (f *Files) NotAfter() time.Time { return f.now.Load().leaf.NotAfter }

// Reload reads the files again and reports whether they changed. If they cannot be used, for example
// because only one of two was replaced yet, it returns an error, and the old ones stay in use.
func (f *Files) Reload() (bool, error) {
	s, err := f.read()
	if err != nil {
		return false, err
	}
	old := f.now.Load()
	if slices.EqualFunc(old.raw[:], s.raw[:], bytes.Equal) {
		return false, nil
	}
	f.now.Store(s)
	return true, nil
}

// Watch reloads the files until ctx ends, and logs changes.
func (f *Files) Watch(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		changed, err := f.Reload()
		switch {
		case err != nil && err.Error() != last: // each error once
			f.o.Logger.Error("renewed TLS files cannot be used; the old ones stay in use", "error", err, "until", f.NotAfter())
			last = err.Error()
		case err == nil:
			last = ""
		}
		if changed {
			leaf := f.now.Load().leaf
			f.o.Logger.Info("TLS files were renewed", "serial", leaf.SerialNumber.Text(16), "until", leaf.NotAfter)
		}
	}
}

// errName is the error of a client whose certificate has none of the required names.
type errName struct{ names []string }

func (e errName) Error() string {
	return fmt.Sprintf("the client certificate names %s, and none of them is in --tls-client-names", strings.Join(e.names, ", "))
}

// verifyName is called after the chain was verified.
func (f *Files) verifyName(c tls.ConnectionState) error {
	if len(f.o.ClientNames) == 0 {
		return nil
	}
	names := namesOf(c.PeerCertificates[0])
	for _, n := range names {
		if slices.Contains(f.o.ClientNames, n) {
			return nil
		}
	}
	return errName{names}
}

func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, u := range c.URIs {
		names = append(names, u.String())
	}
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if c.Subject.CommonName != "" {
		names = append(names, c.Subject.CommonName)
	}
	return names
}

// Credentials are what a gRPC server uses.
func (f *Files) Credentials() credentials.TransportCredentials {
	return &creds{TransportCredentials: credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12}), files: f}
}

type creds struct {
	credentials.TransportCredentials
	files *Files
}

// Clone implements credentials.TransportCredentials.
func (c *creds) Clone() credentials.TransportCredentials {
	return &creds{TransportCredentials: c.TransportCredentials.Clone(), files: c.files}
}

// ServerHandshake implements credentials.TransportCredentials with the files as
// they are now.
func (c *creds) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	s := c.files.now.Load()
	config := s.config.Clone()
	asked := ""
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		asked = hello.ServerName
		return nil, nil // the configuration stays
	}
	conn, info, err := credentials.NewTLS(config).ServerHandshake(raw)
	if err != nil {
		c.files.refused(raw, s, asked, err)
	}
	return conn, info, err
}

// refused logs and counts a refused connection.
func (f *Files) refused(raw net.Conn, s *state, asked string, err error) {
	reason, detail := explain(s, asked, raw.LocalAddr(), err)
	attrs := []any{"reason", string(reason), "detail", detail, "from", raw.RemoteAddr().String(), "error", err}
	var verify *tls.CertificateVerificationError
	if errors.As(err, &verify) && len(verify.UnverifiedCertificates) > 0 {
		leaf := verify.UnverifiedCertificates[0]
		attrs = append(attrs, "subject", leaf.Subject.String(), "issuer", leaf.Issuer.String(), "notAfter", leaf.NotAfter)
	}
	f.o.Logger.Warn("a TLS connection was refused", attrs...)
	if f.o.Refused != nil {
		f.o.Refused(reason)
	}
}
