package world

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
)

// publicAddress returns the nth address of the cloud.
func publicAddress(n int) string { return fmt.Sprintf("192.0.%d.%d", 2+n/254, 1+n%254) }

// NextAddress gives the next machine the addresses 192.0.2.n and 10.0.0.n.
func (w *World) NextAddress(n int) { w.change(func() { w.serial = n - 2 }) }

// runAddress takes the public address from a stopped instance of EC2, and gives it another when it starts. The private one stays.
func (w *World) runAddress(m *machine) {
	switch stopped := m.State == cloud.MachineStopped; {
	case !m.ephemeral:
	case stopped && m.Public != "":
		w.released, m.Public = append(w.released, m.Public), ""
	case !stopped && m.Public == "":
		m.Public = publicAddress(w.next())
	}
}

// isStrangers reports whether the cloud has taken an address back. Another customer's node answers there.
func (w *World) isStrangers(address string) bool { return slices.Contains(w.released, address) }

// SwapAddresses exchanges the public addresses of two machines that run, as a person can with Elastic IP addresses.
func (w *World) SwapAddresses(a, b string) {
	w.change(func() {
		named := func(name string) *machine {
			return firstOf(w.existing(), func(m *machine) bool { return m.Name == name })
		}
		one, other := named(a), named(b)
		one.Public, other.Public = other.Public, one.Public
	})
}
