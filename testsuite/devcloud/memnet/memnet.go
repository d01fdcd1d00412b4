// Package memnet is a TCP network in memory. Simulated time (testing/synctest) stands still while a
// goroutine waits for a socket of the host, but not while it waits for a connection of this package.
package memnet

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// Network has its own addresses and ports; nothing in it reaches the host. The zero value is an empty
// network. For Listen and Dial, nil is the network of the host.
type Network struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	ports     int // free ports given out so far
}

// Free ports are those of IANA's dynamic range.
const firstPort, portCount = 49152, 16384

var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Listen listens on host:port. In memory the host is one IP address. Port 0 means a free one.
func (n *Network) Listen(ctx context.Context, address string) (net.Listener, error) {
	if n == nil {
		var lc net.ListenConfig
		return lc.Listen(ctx, "tcp", address)
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = n.free(at.Addr())
	}
	if n.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: syscall.EADDRINUSE}
	}
	return n.listen(at), nil
}

// free returns a port on which nothing listens. The caller holds the lock.
func (n *Network) free(a netip.Addr) netip.AddrPort {
	for {
		at := netip.AddrPortFrom(a, uint16(firstPort+n.ports%portCount))
		if n.ports++; n.listeners[at] == nil {
			return at
		}
	}
}

// listen adds a listener. The caller holds the lock.
func (n *Network) listen(at netip.AddrPort) *listener {
	if n.listeners == nil {
		n.listeners = map[netip.AddrPort]*listener{}
	}
	l := &listener{network: n, at: at, conns: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners[at] = l
	return l
}

// Dial connects from a local address, which may be the zero value. In memory it returns when the
// connection has been accepted, and a write returns when it has been read.
func (n *Network) Dial(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	if n == nil {
		var d net.Dialer
		if from.IsValid() {
			d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
		}
		return d.DialContext(ctx, "tcp", to.String())
	}
	if !from.IsValid() {
		from = localhost
	}
	n.mu.Lock()
	l, source := n.listeners[to], n.free(from)
	n.mu.Unlock()
	failed := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: syscall.ECONNREFUSED}
	if l == nil {
		return nil, failed
	}
	client, server := &conn{local: source, remote: to}, &conn{local: to, remote: source}
	client.out, server.in = net.Pipe()
	server.out, client.in = net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
	case <-ctx.Done():
		failed.Err = ctx.Err()
	}
	return nil, failed
}

// Server is httptest.NewServer in this network. Its clients need Client.
func (n *Network) Server(h http.Handler) *httptest.Server {
	n.mu.Lock()
	l := n.listen(n.free(localhost))
	n.mu.Unlock()
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}}
	s.Start()
	return s
}

// Client returns a client with connections of its own in this network. It resolves no names.
func (n *Network) Client() *http.Client {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		return n.Dial(ctx, netip.Addr{}, to)
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial}}
}

type listener struct {
	network *Network
	at      netip.AddrPort
	conns   chan net.Conn
	closed  chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.at)
	close(l.closed)
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// conn has a pipe for each direction, so that one of them can end alone.
type conn struct {
	in, out       net.Conn
	local, remote netip.AddrPort
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.Write(p) }
func (c *conn) CloseWrite() error           { return c.out.Close() }
func (c *conn) Close() error                { return errors.Join(c.in.Close(), c.out.Close()) }
func (c *conn) LocalAddr() net.Addr         { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr        { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	_ = c.in.SetReadDeadline(t) // unlike a socket, a pipe refuses it after the peer has closed; then nothing waits
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	_ = c.out.SetWriteDeadline(t) // as for reads
	return nil
}
