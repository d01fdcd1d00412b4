package talos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// clientTTL is the lifetime of the client certificate that Dial mints:
	// longer than any activity attempt that uses one connection.
	clientTTL = 10 * time.Minute
	// dialTimeout bounds connecting and the TLS handshake.
	dialTimeout = 5 * time.Second
	// readTimeout bounds a call that reads, writeTimeout one that changes
	// something. A node that goes through kexec never answers nor closes the
	// connection, so every call needs a bound of its own.
	readTimeout  = 10 * time.Second
	writeTimeout = 30 * time.Second
)

// Node is a connection to the machine API of one node, with role os:admin.
// Close it; never keep it across a reboot.
type Node struct {
	*system
	etcd
}

// system makes the calls that concern Talos on a node: its state, config, images and power.
// It owns the connection.
type system struct {
	api     *client.Client
	address string
	cert    *x509.Certificate // what the node showed
	tls     *tls.Config
}

// Dial connects to a node that has a config and checks that it belongs to the
// cluster of the PKI bundle. The address is an IP address or host name that the node's
// certificate names; the port (default 50000) may follow. With a live.Relay in the context, it is the node's private address.
// Errors: NotYet when the node waits for a config (maintenance mode),
// Unauthorized when it presents another cluster's certificate, Unavailable when it
// does not answer.
func Dial(ctx context.Context, bundle secrets.Value, address string) (*Node, error) {
	cfg, err := adminTLS(bundle)
	if err != nil {
		return nil, err
	}
	if relay, ok := live.RelayOf(ctx); ok {
		return dialThrough(ctx, relay, address, cfg)
	}
	address = withPort(address)
	cert, err := handshake(ctx, address, cfg)
	if err != nil {
		return nil, err
	}
	return connect(ctx, address, cfg, cert)
}

// adminTLS trusts the cluster of a bundle, and has a new certificate with role os:admin.
func adminTLS(bundle secrets.Value) (*tls.Config, error) {
	const op = "dial machine API"
	now := time.Now()
	keys, err := pki.LoadBundle(bundle, now)
	if err != nil {
		return nil, err
	}
	id, err := keys.GenerateTalosAPIClientCertificateWithTTL(role.MakeSet(role.Admin), clientTTL+pki.ClockSkew)
	if err != nil {
		return nil, fault.New(fault.Internal, op, "the client certificate cannot be signed with the bundle's CA")
	}
	pair, err := tls.X509KeyPair(id.Crt, id.Key)
	if err != nil {
		return nil, fault.New(fault.Internal, op, "the minted certificate does not fit its key")
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(keys.Certs.OS.Crt) {
		return nil, fault.New(fault.Internal, op, "the bundle's Talos CA cannot be read")
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}

// connect makes the client of a machine that has shown a certificate.
func connect(ctx context.Context, address string, cfg *tls.Config, cert *x509.Certificate, more ...client.OptionFunc) (*Node, error) {
	api, err := client.New(ctx, append(more, client.WithTLSConfig(cfg), client.WithEndpoints(address))...)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "dial machine API", "%s: %s", address, err)
	}
	s := &system{api: api, address: address, cert: cert, tls: cfg}
	return &Node{system: s, etcd: etcd{s}}, nil
}

// Close ends the connection.
func (n *system) Close() error {
	return fault.Wrap(fault.Internal, "close connection to "+n.address, n.api.Close())
}

// refusal returns why the node refuses our certificate, empty if it does not say so. With TLS 1.3 a node refuses it after the handshake,
// and a request that is being sent breaks off before that can be read. So this sends nothing, and waits for what the node says first.
func (n *system) refusal(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	cfg := n.tls.Clone()
	cfg.NextProtos = []string{"h2"} // gRPC servers hang up without it
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", n.address)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_, err = conn.Read(make([]byte, 1))
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return alert.Err.Error()
	}
	return ""
}

// isMaintenance recognises the certificate that Talos makes for itself before
// it has a config.
func isMaintenance(cert *x509.Certificate) bool {
	return cert.Subject.CommonName == constants.MaintenanceServiceCommonName
}

// handshake makes one TLS handshake and hangs up. gRPC tells of a failed handshake
// in words only; here the cause is still an error value. The certificate is the
// node's, also when it was refused.
func handshake(ctx context.Context, address string, cfg *tls.Config) (*x509.Certificate, error) {
	const op = "dial machine API"
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", address)
	if err == nil {
		state := conn.(*tls.Conn).ConnectionState()
		// Nothing was sent; a failed close changes nothing.
		_ = conn.Close()
		return state.PeerCertificates[0], nil
	}
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return refusedCertificate(address, refused)
	}
	if _, ok := errors.AsType[tls.AlertError](err); ok {
		return nil, fault.New(fault.Unauthorized, op, "%s refuses our certificate: %s", address, err)
	}
	return nil, &fault.Error{
		Kind: fault.Unavailable, Op: op, Err: err,
		Message: address + " does not answer: " + cause(err) +
			"; check that the machine runs, that the worker has a route to it, " +
			"and that spec.network.adminCIDRs contains the address from which the worker reaches it",
	}
}

func refusedCertificate(address string, refused *tls.CertificateVerificationError) (*x509.Certificate, error) {
	const op = "dial machine API"
	if len(refused.UnverifiedCertificates) == 0 {
		return nil, fault.New(fault.Unauthorized, op, "%s presents no certificate", address)
	}
	cert := refused.UnverifiedCertificates[0]
	if isMaintenance(cert) {
		return cert, fault.New(fault.NotYet, op, "%s is in maintenance mode: it waits for a config", address)
	}
	why := "a certificate that is refused (" + refused.Err.Error() + ")"
	if _, ok := errors.AsType[x509.UnknownAuthorityError](refused.Err); ok {
		why = "another cluster's certificate"
	} else if _, ok := errors.AsType[x509.HostnameError](refused.Err); ok {
		why = "a certificate for other addresses (is it behind NAT?)"
	} else if invalid, ok := errors.AsType[x509.CertificateInvalidError](refused.Err); ok && invalid.Reason == x509.Expired {
		why = notValid(cert, time.Now())
	}
	return cert, fault.New(fault.Unauthorized, op, "%s presents %s", address, why)
}

// notValid says why a certificate is refused for its dates. Talos renews it by
// itself, so the clock is the first suspect.
func notValid(cert *x509.Certificate, now time.Time) string {
	what, at := "expired at ", cert.NotAfter
	if now.Before(cert.NotBefore) {
		what, at = "is not valid before ", cert.NotBefore
	}
	return "a certificate that " + what + at.UTC().Format(time.RFC3339) +
		": check the node's clock and ours; a restart of the node makes a new certificate"
}

// cause shortens a network error to what differs between failures.
func cause(err error) string {
	var netErr net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout() {
		return "no connection within " + dialTimeout.String()
	}
	if opErr, ok := errors.AsType[*net.OpError](err); ok {
		return opErr.Err.Error()
	}
	return err.Error()
}

// CallsFrom returns the address that this host has on its way to a node; empty when there is
// no way. Nothing is sent. Another address may reach the node where a network
// translates them.
func (Machines) CallsFrom(address string) string {
	to, err := netip.ParseAddrPort(withPort(address))
	if err != nil {
		return ""
	}
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return ""
	}
	defer func() { _ = c.Close() }() // nothing was sent
	host, _, err := net.SplitHostPort(c.LocalAddr().String())
	if err != nil {
		return ""
	}
	return host
}

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(address, strconv.Itoa(constants.ApidPort))
}

// withoutPort returns an address as talosctl takes it for a node.
func withoutPort(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}
