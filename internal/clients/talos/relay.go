package talos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// dialThrough connects to a control plane whose apid forwards each call to the node with a private address, and checks that one's
// certificate.
func dialThrough(ctx context.Context, r live.Relay, node string, cfg *tls.Config) (*Node, error) {
	// No certificate names a load balancer, which may also choose another control plane for each connection.
	cfg.InsecureSkipVerify = true
	cfg.VerifyConnection = func(s tls.ConnectionState) error { return verifyPlane(s.PeerCertificates, cfg.RootCAs, r.Planes) }
	address := withPort(r.Address)
	cert, err := handshake(ctx, address, cfg)
	if err != nil {
		return nil, err
	}
	return connect(ctx, address, cfg, cert, client.WithGRPCDialOptions(
		grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				return next(client.WithNode(ctx, node), method, req, reply, cc, opts...)
			}),
		grpc.WithChainStreamInterceptor(
			func(
				ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption,
			) (grpc.ClientStream, error) {
				return next(client.WithNode(ctx, node), d, cc, method, opts...)
			}),
	))
}

// verifyPlane accepts the certificate of a server that the cluster's CA has signed for one of some addresses. A client's handshake has
// at least one certificate.
func verifyPlane(shown []*x509.Certificate, roots *x509.CertPool, planes []string) error {
	_, err := shown[0].Verify(x509.VerifyOptions{Roots: roots})
	if err == nil && !slices.ContainsFunc(planes, func(address string) bool { return shown[0].VerifyHostname(address) == nil }) {
		err = x509.HostnameError{Certificate: shown[0], Host: "a control plane"}
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: shown, Err: err}
	}
	return nil
}
