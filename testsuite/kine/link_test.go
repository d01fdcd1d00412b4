//go:build systems

package kine

import (
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/postgres"
)

// link is the network between a control plane and PostgreSQL servers.
type link struct {
	t *testing.T
	// delay is the time that each packet to a server takes, in nanoseconds.
	delay atomic.Int64
	// cutAfter is after how many more bytes from the servers the connection that carries the last one breaks; none if it is not positive.
	cutAfter atomic.Int64
	// losses counts the calls of lose.
	losses atomic.Int64
	// draining is an address that keeps its connections, and closes new ones.
	draining atomic.Value
}

// lose makes the present connections silent for good, and closes none, as a machine does that loses power.
func (l *link) lose() { l.losses.Add(1) }

// to returns an address that leads to a server.
func (l *link) to(s *postgres.Server) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(l.t, err)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			if l.draining.Load() == listener.Addr().String() {
				_ = near.Close()
				continue
			}
			far, err := net.Dial("tcp", net.JoinHostPort(s.Host, strconv.Itoa(s.Port)))
			if err != nil {
				_ = near.Close()
				continue
			}
			losses := l.losses.Load()
			running.Go(func() { l.pass(far, near, losses, l.delayed) })
			running.Go(func() { l.pass(near, far, losses, l.beforeCut) })
		}
	})
	l.t.Cleanup(func() {
		must(l.t, listener.Close())
		running.Wait()
	})
	return listener.Addr().String()
}

// pass copies until an end is closed, or until admit returns fewer bytes than it is given.
func (l *link) pass(to, from net.Conn, losses int64, admit func(bytes int) int) {
	defer func() { _, _ = to.Close(), from.Close() }()
	for packet := make([]byte, 32<<10); ; {
		n, unread := from.Read(packet)
		admitted := admit(n)
		if l.losses.Load() != losses {
			<-l.t.Context().Done()
			return
		}
		if _, err := to.Write(packet[:admitted]); err != nil || unread != nil || admitted < n {
			return
		}
	}
}

func (l *link) delayed(bytes int) int {
	time.Sleep(time.Duration(l.delay.Load()))
	return bytes
}

func (l *link) beforeCut(bytes int) int {
	if left := l.cutAfter.Add(-int64(bytes)) + int64(bytes); 0 < left && left <= int64(bytes) {
		return int(left) - 1
	}
	return bytes
}
