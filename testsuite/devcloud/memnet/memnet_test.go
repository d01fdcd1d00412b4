package memnet_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestConnection(t *testing.T) { synctest.Test(t, testConnection) }

func testConnection(t *testing.T) {
	n, at := &memnet.Network{}, netip.MustParseAddrPort("127.0.0.2:80")
	l, err := n.Listen(t.Context(), at.String())
	check(t, err)
	if _, err := n.Listen(t.Context(), at.String()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second listener: %v", err)
	}
	served := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err != nil {
			served <- err
			return
		}
		got, errRead := io.ReadAll(c)
		_, errWrite := fmt.Fprintf(c, "%s from %s", got, c.RemoteAddr().(*net.TCPAddr).IP)
		served <- errors.Join(errRead, errWrite, c.Close())
	}()
	c, err := n.Dial(t.Context(), netip.MustParseAddr("127.0.0.3"), at)
	check(t, err)
	check(t, c.SetDeadline(time.Now().Add(time.Hour)))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read without an answer: %v", err)
	}
	check(t, c.SetDeadline(time.Time{}))
	_, err = io.WriteString(c, "hello")
	check(t, errors.Join(err, c.(interface{ CloseWrite() error }).CloseWrite()))
	if got, err := io.ReadAll(c); err != nil || string(got) != "hello from 127.0.0.3" {
		t.Errorf("the answer is %q, %v", got, err)
	}
	check(t, errors.Join(<-served, c.Close(), l.Close()))
	if _, err := n.Dial(t.Context(), netip.Addr{}, at); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("without a listener: %v", err)
	}
}

func TestTimePassesDuringARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &memnet.Network{}
		s := n.Server(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Hour) }))
		defer s.Close()
		began := time.Now()
		res, err := n.Client().Get(s.URL)
		check(t, err)
		check(t, res.Body.Close())
		if took := time.Since(began); took != time.Hour {
			t.Errorf("the request took %s", took)
		}
	})
}
