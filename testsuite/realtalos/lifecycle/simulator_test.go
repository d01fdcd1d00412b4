//go:build systems

package lifecycle_test

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// TestStandIn holds devcloud's Talos to the answers of the real one.
func TestStandIn(t *testing.T) {
	lab := nodetest.New(t)
	lifecycle.Run(t, &emulated{lab: lab, first: lab.Server("", nil), begun: time.Now()})
}

// emulated makes machines of devcloud.
type emulated struct {
	lab   *nodetest.Cloud
	first guest.Server // names the address
	node  *talosnode.Node
	begun time.Time
}

func (e *emulated) Address() string              { return e.first.Loopback.String() }
func (*emulated) Patch() string                  { return "machine: {}\n" }
func (e *emulated) Elapsed() time.Duration       { return time.Since(e.begun) }
func (*emulated) StepTimeout() time.Duration     { return 5 * time.Minute }
func (*emulated) ResponseTimeout() time.Duration { return 5 * time.Minute }
func (*emulated) PollInterval() time.Duration    { return 50 * time.Millisecond }

func (e *emulated) Hardware() (string, uint64) {
	ip := e.first.Loopback.As4()
	return fmt.Sprintf("52:54:00:%02x:%02x:%02x", ip[1], ip[2], ip[3]), uint64(e.first.DiskGiB) << 30
}

func (e *emulated) Boot(name string, userData []byte) error {
	if e.node != nil {
		e.node.Destroy()
	}
	e.node = e.lab.Boot(e.server(name, userData, e.first.Loopback, 15))
	return nil
}

func (e *emulated) server(name string, userData []byte, loopback netip.Addr, host byte) guest.Server {
	return e.lab.Server(name, userData, func(s *guest.Server) {
		s.Image.TalosVersion, s.Loopback = lifecycle.TalosVersion, loopback
		s.Private = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 2, host})}
	})
}

// LoseQuorum lets a second member join, and takes its machine away.
func (e *emulated) LoseQuorum(_ context.Context, c *lifecycle.Cluster) error {
	config, err := c.Config("gone")
	if err != nil {
		return err
	}
	other := e.lab.Server("gone", nil)
	peer := e.lab.Boot(e.server("gone", config, other.Loopback, 16))
	c.WaitVoters("c1", c.Peer("gone", other.Loopback.String()))
	peer.Destroy()
	return nil
}
