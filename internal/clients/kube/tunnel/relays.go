package tunnel

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

// retryAfter is the pause after a relay that has brought no connection.
const retryAfter = every / 2

// relays keep one relay listening in each pod, and give the connections that they accept to a server.
type relays struct {
	ctx    context.Context
	cancel context.CancelFunc
	server Server
	// open runs a relay until it ends.
	open   func(ctx context.Context, pod string, stream io.ReadWriter) error
	to     *listener
	config atomic.Pointer[tls.Config]
	work   sync.WaitGroup
	// pods has the end of the work on each pod.
	pods map[string]context.CancelFunc

	connections atomic.Int32
	failure     atomic.Pointer[error]
}

func newRelays(ctx context.Context, server Server, open func(context.Context, string, io.ReadWriter) error) *relays {
	r := &relays{server: server, open: open, to: &listener{conns: make(chan net.Conn), closed: make(chan struct{})}, pods: map[string]context.CancelFunc{}}
	r.ctx, r.cancel = context.WithCancel(ctx)
	r.work.Go(func() { _ = server.Serve(r.to) }) // the listener fails only when it is closed
	return r
}

func (r *relays) stop() {
	r.cancel()
	r.server.Stop()
	r.work.Wait()
}

func (r *relays) isConnected() bool { return r.connections.Load() > 0 }

// lastError is why the last relay has brought no connection. r may be nil.
func (r *relays) lastError() error {
	if r == nil || r.failure.Load() == nil {
		return nil
	}
	return *r.failure.Load()
}

// keep works on these pods, and on no others.
func (r *relays) keep(pods []string) {
	for name, end := range r.pods {
		if !slices.Contains(pods, name) {
			end()
			delete(r.pods, name)
			r.failure.Store(nil)
		}
	}
	for _, name := range pods {
		if r.pods[name] == nil {
			ctx, end := context.WithCancel(r.ctx)
			r.pods[name] = end
			r.work.Go(func() { r.listen(ctx, name) })
		}
	}
}

// listen starts the next relay as soon as one has its connection, since the autoscaler fails a call whose dial is refused.
func (r *relays) listen(ctx context.Context, pod string) {
	for ctx.Err() == nil {
		err := r.accept(ctx, pod)
		if ctx.Err() == nil {
			r.failure.Store(&err)
		}
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(retryAfter):
			}
		}
	}
}

// accept runs a relay, and returns when the server has its connection.
func (r *relays) accept(ctx context.Context, pod string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	near, far := net.Pipe()
	context.AfterFunc(ctx, func() { _ = far.Close() })
	r.work.Go(func() { cancel(cmp.Or(r.open(ctx, pod, far), fmt.Errorf("pod %s has closed the connection", pod))) })
	current := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return r.config.Load(), nil }}
	conn := tls.Server(ending{near, cancel}, current)
	if err := conn.HandshakeContext(ctx); err != nil {
		cancel(fmt.Errorf("TLS with pod %s: %w", pod, err))
		return context.Cause(ctx)
	}
	r.connections.Add(1)
	context.AfterFunc(ctx, func() { r.connections.Add(-1) })
	select {
	case r.to.conns <- conn:
	case <-ctx.Done():
	}
	return nil
}

// ending is a connection whose relay ends when it is closed.
type ending struct {
	net.Conn
	cancel context.CancelCauseFunc
}

func (e ending) Close() error {
	e.cancel(nil)
	return e.Conn.Close()
}

// listener hands connections to a Server.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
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
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.UnixAddr{Net: "tunnel", Name: kube.Tunnel} }
