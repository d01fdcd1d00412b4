//go:build systems

package kine

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// relayVariable makes this test program a relay.
const relayVariable = "ICHOR_TEST_RELAY"

var relays atomic.Int64

// relay passes connections from one Unix socket to another. For ichor-kine it is the client's process, which that may kill.
func relay(from, to string) error {
	l, err := net.Listen("unix", from)
	if err != nil {
		return err
	}
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the client notices
		_ = to.Close()
	}
	for {
		near, err := l.Accept()
		if err != nil {
			return err
		}
		far, err := net.Dial("unix", to)
		if err != nil {
			_ = near.Close()
			continue
		}
		go pass(far, near)
		go pass(near, far)
	}
}

// apiServer connects as kube-apiserver's egress selector does, through a process of its own.
type apiServer struct {
	t       *testing.T
	process *proc.Process
	conn    *grpc.ClientConn
	// timeout is that of each request.
	timeout time.Duration
}

func (p *plane) connect(certificates []tls.Certificate) *apiServer {
	t := p.t
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	socket := filepath.Join(p.dir, fmt.Sprint("relay", relays.Add(1)))
	a := &apiServer{t: t, timeout: patience}
	a.process, err = proc.Start(proc.Spec{Path: self, Args: []string{socket, p.socket()}, Env: []string{relayVariable + "=1"}, Log: socket + ".log"})
	must(t, err)
	t.Cleanup(func() { must(t, a.process.Kill()) })
	roots := x509.NewCertPool()
	roots.AddCert(p.etcdCA.Crt)
	soon := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, MaxDelay: time.Second}
	a.conn, err = grpc.NewClient("passthrough:///localhost:2379",
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, Certificates: certificates})),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: patience}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) { return tunnel(socket, address) }))
	must(t, err)
	t.Cleanup(func() { must(t, a.conn.Close()) })
	return a
}

// tunnel is tunnelHTTPConnect in pkg/server/egressselector of k8s.io/apiserver.
func tunnel(socket, address string) (net.Conn, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", address)
	answers := bufio.NewReader(conn)
	if answer, err := http.ReadResponse(answers, nil); err != nil || answer.StatusCode != http.StatusOK || answers.Buffered() > 0 {
		return nil, errors.Join(errors.New("no tunnel"), err, conn.Close())
	}
	return conn, nil
}

func (a *apiServer) awaitServing() {
	a.t.Helper()
	until(a.t, func() error {
		_, err := a.get("/registry/health", 0)
		return err
	})
}

// restartKilled keeps the API server asking until it is killed, and starts another, as the kubelet does.
func (p *plane) restartKilled() {
	p.t.Helper()
	until(p.t, func() error {
		if _, err := p.get("/registry/health", 0); p.process.Running() {
			return errors.Join(errors.New("the API server still runs"), err)
		}
		return nil
	})
	if err := p.process.Err(); !strings.Contains(fmt.Sprint(err), "killed") {
		p.t.Fatalf("the API server ended with: %v", err)
	}
	p.apiServer = p.connect(p.certificate("kube-apiserver"))
	p.awaitServing()
}
