package devcloud

import (
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// networks joins the networks of both clouds for the machines in them. It implements
// guest.Network and guest.PacketFilter.
type networks struct {
	cloudscale *project.Project
	aws        *account.Account
}

var (
	_ guest.Network      = networks{}
	_ guest.PacketFilter = networks{}
)

// Identities implements guest.Network.
func (n networks) Identities(source netip.Addr) []netip.Addr {
	if n.aws.Network.Owns(source) {
		return n.aws.Network.Identities(source)
	}
	return n.cloudscale.Identities(source)
}

// Loopback implements guest.Network. Where both clouds use the same private
// address, the one of AWS is found.
func (n networks) Loopback(address netip.Addr) (netip.Addr, bool) {
	if n.cloudscale.Unused().Contains(address) {
		return address, true
	}
	if a, ok := n.aws.Network.Loopback(address); ok {
		return a, true
	}
	return n.cloudscale.Loopback(address)
}

// Delivers implements guest.PacketFilter.
func (n networks) Delivers(source, machine netip.Addr, port uint16) bool {
	return n.aws.Network.Delivers(source, machine, port)
}
