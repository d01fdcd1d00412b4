package vm

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/ichor-project/ichor/testsuite/proc"
)

var (
	// Public is the range of the public addresses of servers and load balancers.
	Public = netip.MustParsePrefix("10.77.0.0/16")
	// Gateway is the public address of this host. Its connections to machines and load balancers come from there.
	Gateway = netip.MustParseAddr("10.77.0.1")
)

// privateBits is the size of all private subnets; a guest is not told that of its own.
const privateBits = 24

// card is a network card of a machine.
type card struct {
	bridge  string
	address netip.Prefix
	// tap is its name on this host, and mac its own address.
	tap, mac string
}

// makeNetworks makes two bridges; all private networks share one. Every public address belongs to this host until a
// machine gets it, so load balancers can listen at theirs.
func (h *host) makeNetworks() error {
	if err := proc.Isolated(); err != nil {
		return err
	}
	return h.ip(
		"link add public address 52:54:01:00:00:01 up type bridge",
		"link add private address 52:54:01:00:00:02 up type bridge",
		fmt.Sprintf("address add %s/%d dev public", Gateway, Public.Bits()),
		fmt.Sprintf("route add local %s dev public src %s table local", Public, Gateway),
	)
}

// removeNetworks leaves the namespace as it was, for another devcloud.
func (h *host) removeNetworks() error { return h.ip("link delete public", "link delete private") }

// cards returns the public card of a machine, and one for each private address.
func (m *machine) cards() []card {
	id := m.server.Loopback.As4()
	var out []card
	add := func(bridge string, address netip.Addr, bits int) {
		out = append(out, card{
			bridge: bridge, address: netip.PrefixFrom(address, bits),
			tap: fmt.Sprintf("tap%02x%02x.%d", id[2], id[3], len(out)), mac: fmt.Sprintf("52:54:00:%02x:%02x:%02x", id[2], id[3], len(out)),
		})
	}
	if m.server.Public {
		add("public", m.server.Loopback, Public.Bits())
	}
	for _, a := range m.server.Private {
		add("private", a, privateBits)
	}
	return out
}

// plugIn connects a card to its bridge. In a private network, this host takes the first address for the load balancers.
func (h *host) plugIn(c card) error {
	route := fmt.Sprintf("route replace %s dev public src %s table local", c.address.Addr(), Gateway)
	if c.bridge == "private" {
		route = fmt.Sprintf("address replace %s/%d dev private", c.address.Masked().Addr().Next(), privateBits)
	}
	return h.ip("tuntap add "+c.tap+" mode tap", "link set "+c.tap+" master "+c.bridge+" up", route)
}

// unplug removes a card. Its address stays unreachable, as that of a deleted server is.
func (h *host) unplug(c card) error { return h.ip("link delete " + c.tap) }

func (o Options) ip(commands ...string) error {
	for _, c := range commands {
		if _, err := o.Run("ip", strings.Fields(c)...); err != nil {
			return err
		}
	}
	return nil
}

// MoveHost makes this host's new connections to load balancers, and to the machines with some addresses, come from another address
// of Public. It keeps Gateway, where machines find the Services.
func (o Options) MoveHost(to netip.Addr, machines ...string) error {
	commands := []string{
		fmt.Sprintf("address add %s/%d dev public", to, Public.Bits()),
		fmt.Sprintf("route replace local %s dev public src %s table local", Public, to),
	}
	for _, address := range machines {
		commands = append(commands, fmt.Sprintf("route replace %s dev public src %s table local", address, to))
	}
	return o.ip(commands...)
}
