package talosnode

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	stdx509 "crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/crypto/x509"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/siderolabs/talos/pkg/machinery/api/security"
	"github.com/siderolabs/talos/pkg/machinery/client"
)

// trustd signs the certificates of workers, with the config that the node has at the time.
type trustd struct {
	security.UnimplementedSecurityServiceServer

	s *session
}

// Certificate implements the service: a client with machine.token gets a server certificate of
// machine.ca.
func (t *trustd) Certificate(ctx context.Context, in *security.CertificateRequest) (*security.CertificateResponse, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	config := t.s.current()

	if !authorized(config, md.Get("authorization")) {
		return nil, status.Error(codes.Unauthenticated, "invalid token")
	}

	signed, err := x509.NewCertificateFromCSRBytes(config.machineCA.Crt, config.machineCA.Key, in.GetCsr(),
		x509.NotAfter(time.Now().Add(certTTL)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}))
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "failed to sign CSR: %v", err)
	}

	return &security.CertificateResponse{Ca: config.acceptedCAs, Crt: signed.X509CertificatePEM}, nil
}

func authorized(config *nodeConfig, headers []string) bool {
	for _, h := range headers {
		encoded, found := strings.CutPrefix(h, "Basic ")
		if !found {
			continue
		}

		plain, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			continue
		}

		_, token, _ := strings.Cut(string(plain), ":")
		if subtle.ConstantTimeCompare([]byte(token), []byte(config.token)) == 1 {
			return true
		}
	}

	return false
}

// reconcileTrustd serves trustd on control planes.
func (a *apidService) reconcileTrustd() {
	config := a.s.current()
	if config == nil || !config.controlPlane || config.machineCA == nil || len(config.machineCA.Key) == 0 {
		return
	}

	if !a.s.status.services.once("trustd") {
		return
	}

	g, err := a.s.listen(PortTrustd)
	if err != nil {
		a.s.node.console.onChange("trustd", "not started: %v", err)

		return
	}

	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: a.trustdCertificate})))
	security.RegisterSecurityServiceServer(server, &trustd{s: a.s})

	stop := context.AfterFunc(a.s.ctx, server.Stop)

	a.s.background(func() {
		defer stop()

		if err := server.Serve(g); err != nil && a.s.ctx.Err() == nil {
			a.s.node.console.onChange("trustd", "stopped: %v", err)
		}
	})
}

// trustdCertificate makes the certificate of one connection.
func (a *apidService) trustdCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, _, err := issue(a.s.current().machineCA, serverOptions(a.reachable(), []string{a.s.hostname()})...)

	return &pair, err
}

// errNoTrustd says that discovery shows no control plane yet.
var errNoTrustd = errors.New("waiting for a control plane node in discovery")

// certificateFromTrustd asks every known control plane in turn. It returns the CAs that the
// control plane accepts, too.
func (a *apidService) certificateFromTrustd(config *nodeConfig, addresses []netip.Addr, names []string) (tls.Certificate, []byte, error) {
	err := errNoTrustd

	for _, peer := range a.s.discovery.members(config) {
		if !peer.config.controlPlane {
			continue
		}

		var (
			pair tls.Certificate
			cas  []byte
		)

		if pair, cas, err = a.askTrustd(config, peer, addresses, names); err == nil {
			return pair, cas, nil
		}

		err = fmt.Errorf("trustd of %s: %w", peer.hostname, err)
	}

	return tls.Certificate{}, nil, err
}

func (a *apidService) askTrustd(config *nodeConfig, peer *affiliate, addresses []netip.Addr, names []string) (tls.Certificate, []byte, error) {
	ca, err := (&x509.PEMEncodedCertificate{Crt: config.acceptedCAs}).GetCert()
	if err != nil {
		return tls.Certificate{}, nil, err
	}

	csr, identity, err := x509.NewCSRAndIdentityFromCA(ca, x509.IPAddresses(netIPs(addresses)), x509.DNSNames(names), x509.CommonName(a.s.hostname()))
	if err != nil {
		return tls.Certificate{}, nil, err
	}

	roots := stdx509.NewCertPool()
	roots.AppendCertsFromPEM(config.acceptedCAs)

	loopback := peer.node.loopback()
	dialer := a.s.dialer()

	cc, err := grpc.NewClient("passthrough:///"+net.JoinHostPort(loopback.String(), strconv.Itoa(PortTrustd)),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, ServerName: loopback.String(), MinVersion: tls.VersionTLS13})),
		client.WithGRPCBasicAuth("", config.token))
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	defer closeQuietly(cc)

	ctx, cancel := context.WithTimeout(a.s.ctx, dialTimeout)
	defer cancel()

	reply, err := security.NewSecurityServiceClient(cc).Certificate(ctx, &security.CertificateRequest{Csr: csr.X509CertificateRequestPEM})
	if err != nil {
		return tls.Certificate{}, nil, err
	}

	pair, err := tls.X509KeyPair(reply.GetCrt(), identity.Key)

	return pair, reply.GetCa(), err
}
