package proc

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
)

// Ports below the range from which Linux takes the ports of outgoing connections
// (32768 and up by default), so that no outgoing connection takes a free port.
const (
	firstPort = 20000
	lastPort  = 32000
)

var ports = struct {
	sync.Mutex
	next int
	// claims are UDP sockets at the ports that were returned. They keep FreePort of other processes from these ports.
	claims map[netip.AddrPort]net.PacketConn
}{next: firstPort + rand.IntN(lastPort-firstPort), claims: map[netip.AddrPort]net.PacketConn{}}

// FreePort returns a TCP port without a listener at the address. It returns each port once until the range has
// been used up, and none that it has returned in another process that still runs.
func FreePort(address netip.Addr) (uint16, error) {
	ports.Lock()
	defer ports.Unlock()
	var last error
	for range lastPort - firstPort {
		port := uint16(ports.next)
		if ports.next++; ports.next >= lastPort {
			ports.next = firstPort
		}
		at := netip.AddrPortFrom(address, port)
		if ports.claims[at] == nil {
			if ports.claims[at], last = net.ListenPacket("udp", at.String()); last != nil {
				continue
			}
		}
		listener, err := net.Listen("tcp", at.String())
		if err != nil {
			last = err
			continue
		}
		if err := listener.Close(); err != nil {
			return 0, fmt.Errorf("proc: probe port %d: %w", port, err)
		}
		return port, nil
	}
	return 0, fmt.Errorf("proc: no free port at %s: %w", address, last)
}

// FreeAddress is a loopback address with a port of FreePort.
func FreeAddress() (string, error) {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	port, err := FreePort(loopback)
	return netip.AddrPortFrom(loopback, port).String(), err
}

// Refusing returns a loopback address that refuses connections until the test ends. It is the client's
// side of an open connection, so that no other process can listen there.
func Refusing(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c.LocalAddr().String()
}
