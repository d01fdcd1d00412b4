package tcpproxy_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ichor-project/ichor/testsuite/devcloud/tcpproxy"
	"github.com/ichor-project/ichor/testsuite/proc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// loopback is an address of these tests alone, so that nothing else takes the port of a closed proxy.
var loopback = netip.MustParseAddr("127.201.255.2")

// echo answers each connection with what it gets, until it ends.
func echo(t *testing.T) netip.AddrPort {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if _, err := io.Copy(conn, conn); err != nil && !errors.Is(err, net.ErrClosed) {
				t.Logf("echo: %v", err)
			}
			if err := conn.Close(); err != nil {
				t.Errorf("echo: %v", err)
			}
		}
	}()
	t.Cleanup(func() {
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
		<-done
	})
	return netip.MustParseAddrPort(listener.Addr().String())
}

func newProxy(t *testing.T, target func() (netip.AddrPort, bool)) *tcpproxy.Proxy {
	t.Helper()
	p, err := tcpproxy.Listen(loopback, target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

func dial(t *testing.T, p *tcpproxy.Proxy) *net.TCPConn {
	t.Helper()
	conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(p.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return conn
}

func say(t *testing.T, conn *net.TCPConn, text string) {
	t.Helper()
	if _, err := conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(text))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != text {
		t.Fatalf("echo of %q: %q, %v", text, got, err)
	}
}

// ends is whether the other side ended the connection.
func ends(t *testing.T, conn *net.TCPConn) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); err == nil {
		t.Errorf("read %d bytes from a connection that should have ended", n)
	}
}

func TestForwards(t *testing.T) {
	target := echo(t)
	p := newProxy(t, func() (netip.AddrPort, bool) { return target, true })
	conn := dial(t, p)
	say(t, conn, "hello")
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
		t.Errorf("after the end of our side: %q, %v", rest, err)
	}
}

func TestShutHoldsAndOpens(t *testing.T) {
	target := echo(t)
	p := newProxy(t, func() (netip.AddrPort, bool) { return target, true })
	before := dial(t, p)
	say(t, before, "hello")

	p.SetOpen(false)
	p.SetOpen(false)
	if p.IsOpen() {
		t.Error("open")
	}
	ends(t, before)
	held := dial(t, p)
	if _, err := held.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if err := held.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 5)
	if _, err := held.Read(got); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a shut gate answered: %v", err)
	}
	if err := held.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	p.SetOpen(true)
	if _, err := io.ReadFull(held, got); err != nil || string(got) != "hello" {
		t.Errorf("after opening: %q, %v", got, err)
	}
}

func TestNoTargetEndsAtOnce(t *testing.T) {
	var up atomic.Bool
	target := echo(t)
	p := newProxy(t, func() (netip.AddrPort, bool) { return target, up.Load() })
	ends(t, dial(t, p))
	up.Store(true)
	say(t, dial(t, p), "hello")
}

func TestTargetThatDoesNotListen(t *testing.T) {
	target := netip.MustParseAddrPort(proc.Refusing(t))
	p := newProxy(t, func() (netip.AddrPort, bool) { return target, true })
	ends(t, dial(t, p))
}

func TestCloseCutsAll(t *testing.T) {
	target := echo(t)
	p := newProxy(t, func() (netip.AddrPort, bool) { return target, true })
	conn := dial(t, p)
	say(t, conn, "hello")
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	ends(t, conn)
	if conn, err := net.Dial("tcp", p.Addr().String()); err == nil {
		t.Error("still listens", conn.Close())
	}
	if err := p.Close(); err != nil {
		t.Errorf("a second Close: %v", err)
	}
}
