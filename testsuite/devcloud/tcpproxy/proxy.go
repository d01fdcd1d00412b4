// Package tcpproxy puts a TCP forwarder in front of a process, so that the address is known
// before the process runs, survives its restarts, and can hang like a server that has lost its
// datastore.
package tcpproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// holdFor is how long a closed proxy keeps a connection waiting: longer than the TLS handshake
// timeout of common clients (10 s in Go's), so that they see a timeout, as with a server that
// hangs.
const holdFor = 30 * time.Second

// dialTimeout only ends a hang: on loopback a connection is made or refused at once.
const dialTimeout = time.Minute

// Proxy forwards connections while it is open. While it is closed it accepts connections and
// leaves them unanswered.
type Proxy struct {
	listener net.Listener
	address  netip.AddrPort
	target   func() (netip.AddrPort, bool)

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu    sync.Mutex
	open  chan struct{} // closed while the proxy is open
	conns map[net.Conn]struct{}
}

// Listen makes an open proxy on an ephemeral port of the address. It calls target for each
// connection; without a target the connection is closed at once, as by a host without a
// listener.
func Listen(address netip.Addr, target func() (netip.AddrPort, bool)) (*Proxy, error) {
	listener, err := net.Listen("tcp", netip.AddrPortFrom(address, 0).String())
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	bound, err := netip.ParseAddrPort(listener.Addr().String())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("proxy: %w", err), listener.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Proxy{
		listener: listener, address: bound, target: target, ctx: ctx, cancel: cancel,
		open: make(chan struct{}), conns: map[net.Conn]struct{}{},
	}
	close(p.open)
	p.work.Go(p.accept)
	return p, nil
}

// Addr is the address of the proxy.
func (p *Proxy) Addr() netip.AddrPort { return p.address }

// IsOpen reports whether the proxy forwards.
func (p *Proxy) IsOpen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.isOpen()
}

func (p *Proxy) isOpen() bool {
	select {
	case <-p.open:
		return true
	default:
		return false
	}
}

// SetOpen opens or closes the proxy. Closing it ends every connection; opening it forwards
// those that are waiting.
func (p *Proxy) SetOpen(open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case open == p.isOpen():
	case open:
		close(p.open)
	default:
		p.open = make(chan struct{})
		p.cut()
	}
}

// Cut ends every connection, as if the target process had died.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
}

// Close ends the proxy and every connection, and waits for its goroutines.
func (p *Proxy) Close() error {
	p.cancel()
	err := p.listener.Close()
	p.Cut()
	p.work.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (p *Proxy) cut() {
	for conn := range p.conns {
		closeQuietly(conn)
	}
	clear(p.conns)
}

func (p *Proxy) accept() {
	for {
		conn, err := p.listener.Accept()
		switch {
		case err == nil:
			p.work.Go(func() { p.serve(conn) })
		case p.ctx.Err() != nil:
			return
		default:
			// Out of descriptors, most likely: give others time to close some.
			select {
			case <-p.ctx.Done():
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
}

func (p *Proxy) serve(client net.Conn) {
	defer closeQuietly(client)
	if !p.admit() {
		return
	}
	target, ok := p.target()
	if !ok {
		return
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	server, err := dialer.DialContext(p.ctx, "tcp", target.String())
	if err != nil {
		return
	}
	defer closeQuietly(server)
	if !p.track(client, server) {
		return
	}
	defer p.untrack(client, server)

	Join(client, server)
}

// Join copies between two connections, both ways, until both directions have ended.
func Join(a, b net.Conn) {
	var copying sync.WaitGroup
	copying.Go(func() { pipe(a, b) })
	copying.Go(func() { pipe(b, a) })
	copying.Wait()
}

// admit waits until the proxy is open.
func (p *Proxy) admit() bool {
	p.mu.Lock()
	open := p.open
	p.mu.Unlock()
	timer := time.NewTimer(holdFor)
	defer timer.Stop()
	select {
	case <-open:
		return true
	case <-p.ctx.Done():
	case <-timer.C:
	}
	return false
}

func (p *Proxy) track(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil || !p.isOpen() {
		return false
	}
	for _, conn := range conns {
		p.conns[conn] = struct{}{}
	}
	return true
}

func (p *Proxy) untrack(conns ...net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range conns {
		delete(p.conns, conn)
	}
}

// pipe copies one direction and passes the end of the stream on.
func pipe(to, from net.Conn) {
	if _, err := io.Copy(to, from); err != nil {
		// A broken stream must not look like a finished one to the other side.
		closeQuietly(to)
		closeQuietly(from)
		return
	}
	if half, ok := to.(*net.TCPConn); ok && half.CloseWrite() == nil {
		return
	}
	closeQuietly(to)
}

// closeQuietly closes a connection that may already be closed; an error has no consequence.
func closeQuietly(conn net.Conn) {
	if err := conn.Close(); err != nil {
		return
	}
}
