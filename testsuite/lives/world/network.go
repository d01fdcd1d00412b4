package world

import (
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// workerAddress is the source of the worker's connections, as nodes see it.
var workerAddress = netip.MustParseAddr("127.0.0.1")

// isCutOff reports whether a fault or its own network settings keep a machine from answering the worker. Its kubelet is silent then, too.
func (m *machine) isCutOff() bool {
	if m.cutOff || !m.up() {
		return m.cutOff
	}
	var own []netip.Addr
	for _, text := range []string{m.Public, m.Private} {
		if a, err := netip.ParseAddr(text); err == nil {
			own = append(own, a)
		}
	}
	return talosnode.CutsOff(m.active.provider, own, workerAddress)
}
