package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
)

const (
	// greetTimeout and maxGreeting limit a connection that has not shown its certificate.
	greetTimeout = 20 * time.Second
	maxGreeting  = 4 << 10
)

// egress leads the connections to etcd into a socket, and leaves all others direct.
const egress = `apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
  - name: etcd
    connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %q}}}
`

// tunnel accepts the API server's connections, and hands them to one gRPC server at a time.
type tunnel struct {
	socket net.Listener
	config *tls.Config
	// admit is told the id of each process that has shown the certificate.
	admit  func(pid int)
	ready  chan net.Conn
	server *grpc.Server
}

// openTunnel listens, and then writes the egress file, without which the API server does not start.
func openTunnel(ctx context.Context, folder string, config *tls.Config, admit func(pid int)) (*tunnel, error) {
	name := filepath.Join(folder, "kine.sock")
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	socket, err := net.ListenUnix("unix", &net.UnixAddr{Name: name})
	if err != nil {
		return nil, err
	}
	socket.SetUnlinkOnClose(false) // the name may be that of a successor's socket by then
	if err := errors.Join(os.Chmod(name, 0o600), replaceFile(filepath.Join(folder, "kine-egress.yaml"), fmt.Appendf(nil, egress, name))); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	t := &tunnel{socket: socket, config: config, admit: admit, ready: make(chan net.Conn)}
	go t.accept(ctx, socket)
	return t, nil
}

func (t *tunnel) accept(ctx context.Context, socket *net.UnixListener) {
	for {
		conn, err := socket.AcceptUnix()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			logrus.WithError(err).Error("accept a connection")
			sleep(ctx, retryAfter)
			continue
		}
		go func() {
			secure, err := t.greet(ctx, conn)
			if err != nil {
				if !hungUp(err) {
					logrus.WithError(err).Warn("refused a connection")
				}
				_ = conn.Close() // it has got nothing
				return
			}
			t.admit(processOf(conn))
			t.ready <- secure
		}()
	}
}

// greet answers CONNECT, whatever address it names, and verifies the client. That sends nothing more before it has the answer.
func (t *tunnel) greet(ctx context.Context, conn net.Conn) (net.Conn, error) {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return nil, err
	}
	request, err := http.ReadRequest(bufio.NewReader(io.LimitReader(conn, maxGreeting)))
	if hungUp(err) {
		return nil, err
	}
	if err != nil || request.Method != http.MethodConnect {
		return nil, errors.New("it does not begin with CONNECT")
	}
	if _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return nil, err
	}
	secure := tls.Server(conn, t.config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return secure, conn.SetDeadline(time.Time{})
}

// hungUp reports whether the client has ended a connection. A starting API server does so with dozens before their handshake.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// processOf returns the id of the process at the other end; 0 if this one cannot see it.
func processOf(conn *net.UnixConn) (pid int) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // without it, the id stays 0
			if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
				pid = int(peer.Pid)
			}
		})
	}
	return pid
}

// serve replaces the server. The connections of the former one end, and the API server opens new ones at once.
func (t *tunnel) serve(next *grpc.Server) {
	if t.server != nil {
		t.server.Stop()
	}
	t.server = next
	go next.Serve(&turn{tunnel: t, over: make(chan struct{})}) //nolint:errcheck // a turn ends only by Stop
}

func (t *tunnel) close() {
	_ = t.socket.Close() // nothing is buffered
	t.server.Stop()
}

// turn is the listener of one server.
type turn struct {
	*tunnel
	over chan struct{}
	once sync.Once
}

func (t *turn) Accept() (net.Conn, error) {
	select {
	case conn := <-t.ready:
		return conn, nil
	case <-t.over:
		return nil, net.ErrClosed
	}
}

func (t *turn) Close() error {
	t.once.Do(func() { close(t.over) })
	return nil
}

func (t *turn) Addr() net.Addr { return t.socket.Addr() }
