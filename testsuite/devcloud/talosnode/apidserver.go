package talosnode

import (
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/apid"
)

// apidState is the running apid and how it was made.
type apidState struct {
	server *apid.Server
	config *nodeConfig // nil in maintenance
	// tls is what new connections get; those that exist stay.
	tls  atomic.Pointer[tls.Config]
	done chan struct{}
}

// apidService runs apid and, on control planes, trustd.
type apidService struct {
	s       *session
	running *apidState // guarded by the session's mu
	retry   retry
}

// reconcile keeps the right apid running: none while a worker waits for
// its certificate.
func (a *apidService) reconcile() {
	a.s.mu.Lock()
	config, running := a.s.config, a.running
	a.s.mu.Unlock()

	if running != nil && running.config == config {
		return
	}

	if running != nil && running.config != nil && config != nil {
		if sameIdentity(running.config, config) || a.renew(running, config) {
			running.config = config
		}

		return
	}

	a.stop()

	var err error

	switch {
	case config == nil:
		err = a.startMaintenance()
	case config.controlPlane && (config.machineCA == nil || len(config.machineCA.Key) == 0):
		a.s.node.console.onChange("apid", "machine.ca has no key in the machine configuration")

		return
	case !config.controlPlane && !a.retry.due(a.s):
		return
	default:
		var conf *tls.Config

		conf, err = a.identity(config)
		if err == nil {
			err = a.startRunning(config, conf)
		}
	}

	if err != nil {
		a.s.node.console.onChange("apid", "not started: %v", err)

		return
	}

	a.s.node.console.onChange("apid", "serving on %s, maintenance %v", net.JoinHostPort(a.s.node.loopback().String(), strconv.Itoa(PortAPID)),
		config == nil)
}

// renew gives a running apid the certificates of another config, and says whether it could.
func (a *apidService) renew(running *apidState, config *nodeConfig) bool {
	if !config.controlPlane && !a.retry.due(a.s) {
		return false
	}

	conf, err := a.identity(config)
	if err != nil {
		a.s.node.console.onChange("apid", "keeps its certificate: %v", err)

		return false
	}

	running.tls.Store(conf)
	a.s.node.console.onChange("apid", "has another certificate")

	return true
}

// sameIdentity says that two configs lead to the same certificates.
func sameIdentity(a, b *nodeConfig) bool {
	return a.token == b.token &&
		string(a.acceptedCAs) == string(b.acceptedCAs) && slices.Equal(a.certSANs, b.certSANs) && a.hostname == b.hostname
}

func (a *apidService) startMaintenance() error {
	conf, fingerprint, err := maintenanceTLS(a.reachable(), a.s.hostname())
	if err != nil {
		return err
	}

	a.s.logf("[talos] server certificate issued, fingerprint %s", fingerprint)
	a.s.node.mu.Lock()
	a.s.node.fingerprint = fingerprint
	a.s.node.mu.Unlock()

	return a.serve(apid.Config{TLS: conf, Maintenance: true, Local: a.s.local, IsLocal: a.isLocal}, nil)
}

// identity gets the server certificate of apid and the CAs of its clients. Control planes
// have both in their config. A worker gets both from trustd of a control plane, and keeps them
// until its own config changes.
func (a *apidService) identity(config *nodeConfig) (*tls.Config, error) {
	addresses, names := sans(config, a.reachable(), a.s.hostname())

	if !config.controlPlane {
		pair, cas, err := a.certificateFromTrustd(config, addresses, names)
		if err != nil {
			return nil, err
		}

		return mutualTLS(pair, cas)
	}

	pair, _, err := issue(config.machineCA, serverOptions(addresses, names)...)
	if err != nil {
		return nil, err
	}

	return mutualTLS(pair, config.acceptedCAs)
}

// reachable returns all addresses of this node that clients may use.
func (a *apidService) reachable() []netip.Addr {
	return append([]netip.Addr{a.s.node.loopback()}, a.s.node.server.Private...)
}

func (a *apidService) startRunning(config *nodeConfig, conf *tls.Config) error {
	return a.serve(apid.Config{
		TLS:        conf,
		Forwarding: config.controlPlane,
		Local:      a.s.local,
		IsLocal:    a.isLocal,
		Remote:     func(node string) (*grpc.ClientConn, error) { return a.dialNode(a.s.current(), node) },
	}, config)
}

func (a *apidService) serve(conf apid.Config, config *nodeConfig) error {
	g, err := a.s.listen(PortAPID)
	if err != nil {
		return err
	}

	st := &apidState{config: config, done: make(chan struct{})}
	st.tls.Store(conf.TLS)
	conf.TLS = &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return st.tls.Load(), nil },
	}
	st.server = apid.New(conf)

	a.s.background(func() {
		defer close(st.done)

		if err := st.server.Serve(g); err != nil && a.s.ctx.Err() == nil {
			a.s.node.console.onChange("apid", "stopped: %v", err)
		}
	})

	a.s.mu.Lock()
	a.running = st
	a.s.mu.Unlock()

	return nil
}

// awaitReplies lets the call that ends the node's connections have its response first, however fast the clock runs.
func (a *apidService) awaitReplies() {
	a.s.mu.Lock()
	running := a.running
	a.s.mu.Unlock()

	if running != nil {
		running.server.AwaitReplies(a.s.ctx)
	}
}

func (a *apidService) stop() {
	a.s.mu.Lock()
	running := a.running
	a.running = nil
	a.s.mu.Unlock()

	if running == nil {
		return
	}

	running.server.Stop()
	<-running.done
}

func (a *apidService) isLocal(node string) bool {
	if node == a.s.hostname() {
		return true
	}

	address, err := netip.ParseAddr(node)

	return err == nil && slices.Contains(a.reachable(), address)
}

// dialNode connects to the apid of another node the way apid does: as an
// impersonator with a certificate of the machine CA.
func (a *apidService) dialNode(config *nodeConfig, node string) (*grpc.ClientConn, error) {
	address, err := netip.ParseAddr(node)
	if err != nil {
		for _, p := range a.s.discovery.members(config) {
			if p.hostname == node || p.nodename == node {
				address = p.addresses[0]
			}
		}

		if !address.IsValid() {
			return nil, status.Errorf(codes.Unavailable, "lookup %s: no such host", node)
		}
	}

	loopback, ok := a.s.fleet.opts.Network.Loopback(address)
	for _, p := range a.s.fleet.peers(a.s.node) { // the networks of other clusters may have the address, too
		if p.config.clusterID == config.clusterID && slices.Contains(p.node.server.Private, address) {
			loopback, ok = p.node.loopback(), true
		}
	}

	if !ok {
		return nil, status.Errorf(codes.Unavailable, "dial %s: no route to host", address)
	}

	pair, _, err := issue(config.machineCA, clientOptions(role.MakeSet(role.Impersonator))...)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}

	pool := stdx509.NewCertPool()
	pool.AppendCertsFromPEM(config.acceptedCAs)

	dialer := a.s.dialer()

	return grpc.NewClient("passthrough:///"+net.JoinHostPort(loopback.String(), strconv.Itoa(PortAPID)),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{
			Certificates: []tls.Certificate{pair},
			RootCAs:      pool,
			ServerName:   address.String(),
			MinVersion:   tls.VersionTLS13,
		})))
}
