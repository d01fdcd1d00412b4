package world

import (
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// workerAddress is the first source of the worker's connections, as nodes see it. Routes are judged by it also after MoveWorker.
var workerAddress = netip.MustParseAddr("127.0.0.1")

// isCutOff reports whether a fault or its own network settings keep a machine from answering the worker. Its kubelet is silent then, too.
func (m *machine) isCutOff() bool {
	if m.cutOff || !m.up() {
		return m.cutOff
	}
	if now := (network{m.active, m.Public, m.Private}); m.judged != now { // every change of the world asks this of every machine
		m.judged, m.unreachable = now, now.cutsOff()
	}
	return m.unreachable
}

// network is what decides whether a machine that runs can be reached.
type network struct {
	config          *config
	public, private string
}

func (n network) cutsOff() bool {
	var own []netip.Addr
	for _, text := range []string{n.public, n.private} {
		if a, err := netip.ParseAddr(text); err == nil {
			own = append(own, a)
		}
	}
	return talosnode.CutsOff(n.config.provider, own, workerAddress)
}
