package talosnode

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// listener is a listener behind the node's ingress firewall. Refused sources get no response,
// as if their packets were dropped.
type listener struct {
	net.Listener
	allow func(source netip.Addr) bool

	mu     sync.Mutex
	held   map[net.Conn]*time.Timer
	live   map[*listenerConn]struct{}
	closed bool
	silent atomic.Bool
}

// holdRefused is how long a dropped connection stays silent before it is
// closed, in real time: longer than any sane dial timeout.
const holdRefused = 30 * time.Second

func newListener(address netip.AddrPort, allow func(netip.Addr) bool) (*listener, error) {
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(address))
	if err != nil {
		return nil, err
	}

	return &listener{Listener: l, allow: allow, held: map[net.Conn]*time.Timer{}, live: map[*listenerConn]struct{}{}}, nil
}

// Accept returns the next connection that the rules allow.
func (g *listener) Accept() (net.Conn, error) {
	for {
		conn, err := g.Listener.Accept()
		if err != nil {
			return nil, err
		}

		if !g.allow(sourceOf(conn)) {
			g.hold(conn)

			continue
		}

		c := &listenerConn{Conn: conn, listener: g}

		g.mu.Lock()
		g.live[c] = struct{}{}
		g.mu.Unlock()

		return c, nil
	}
}

func sourceOf(conn net.Conn) netip.Addr {
	tcp, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}

	return tcp.AddrPort().Addr().Unmap()
}

func (g *listener) hold(conn net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.closed {
		closeQuietly(conn)

		return
	}

	g.held[conn] = time.AfterFunc(holdRefused, func() {
		g.mu.Lock()
		delete(g.held, conn)
		g.mu.Unlock()
		closeQuietly(conn)
	})
}

// Close stops listening and drops what was held. Accepted connections belong to their server.
func (g *listener) Close() error {
	g.mu.Lock()
	g.closed = true

	for conn, timer := range g.held {
		timer.Stop()
		closeQuietly(conn)
	}

	clear(g.held)
	g.mu.Unlock()

	return g.Listener.Close()
}

// silence makes all open connections silent and keeps their sockets open, also
// when their server closes them, until release: a machine that hangs sends no
// FIN.
func (g *listener) silence() { g.silent.Store(true) }

// release closes the connections that silence kept open.
func (g *listener) release() {
	g.silent.Store(false)

	for _, c := range g.connections() {
		closeQuietly(c)
	}
}

// connections returns the accepted ones that are open.
func (g *listener) connections() []*listenerConn {
	g.mu.Lock()
	defer g.mu.Unlock()

	return slices.Collect(maps.Keys(g.live))
}

// listenerConn is a connection that can be silenced.
type listenerConn struct {
	net.Conn
	listener *listener
}

func (c *listenerConn) Write(b []byte) (int, error) {
	if c.listener.silent.Load() {
		return len(b), nil
	}

	return c.Conn.Write(b)
}

func (c *listenerConn) Close() error {
	if c.listener.silent.Load() {
		// For the server, and above all its reader, the connection is closed; the peer does
		// not notice.
		return c.SetReadDeadline(time.Unix(1, 0))
	}

	c.listener.mu.Lock()
	delete(c.listener.live, c)
	c.listener.mu.Unlock()

	return c.Conn.Close()
}

// closeQuietly closes a connection that is not used any more.
func closeQuietly(c interface{ Close() error }) {
	// An error has no consequence.
	_ = c.Close()
}
