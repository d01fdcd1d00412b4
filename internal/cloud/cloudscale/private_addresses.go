package cloudscale

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// paramRange is the range of a subnet in which Ichor chooses some of the addresses.
const paramRange = "addressRange"

// dhcpBits is the prefix of the lowest part of a subnet. DHCP assigns addresses in this part only,
// however large the subnet is (the vendor's Ansible collection).
const dhcpBits = 24

// rangeParam returns the parameter for machines in a subnet, none if DHCP assigns all addresses.
func rangeParam(cidr string) []cluster.Tag {
	if p, err := netip.ParsePrefix(cidr); err != nil || p.Bits() >= dhcpBits {
		return nil
	}
	return []cluster.Tag{{Key: paramRange, Value: cidr}}
}

// ownAddress chooses an address outside of DHCP's part. It returns "" if DHCP assigns all
// addresses.
func ownAddress(params []cluster.Tag) string {
	p, err := netip.ParsePrefix(cloud.TagValue(params, paramRange))
	if err != nil || !p.Addr().Is4() || p.Bits() >= dhcpBits {
		return ""
	}
	const dhcp = 1 << (32 - dhcpBits)
	size := uint32(1) << (32 - p.Bits())
	first := p.Masked().Addr().As4()
	// Without the last one, the broadcast address.
	n := binary.BigEndian.Uint32(first[:]) + dhcp + rand.Uint32N(size-dhcp-1) //nolint:gosec // not a secret
	return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, n))).String()
}

// addressTries is the number of addresses that are tried before DHCP assigns one. In a network that
// is nine tenths full, four of five machines get one of these.
const addressTries = 16

// createServer sends the request for a server. If the API refuses the chosen address, it sends the
// request again with another one; a refused request creates no server.
func (m *machines) createServer(ctx context.Context, req cloud.EnsureMachineRequest, sendBy time.Time) (*sdk.Server, error) {
	call := httpcall.Request{Op: "create server " + req.Spec.Name, Verb: httpcall.Create, SendBy: sendBy, Secret: req.UserData.Reveal()}
	for try := 1; ; try++ {
		address := ""
		if try <= addressTries && len(req.Spec.Subnets) == 1 {
			address = ownAddress(req.Spec.Params)
		}
		var s *sdk.Server
		err := m.calls.Call(ctx, call, func(ctx context.Context) (err error) {
			s, err = m.sdk.Servers.Create(ctx, serverRequest(req.Spec, req.UserData.Reveal(), address))
			return err
		})
		switch {
		case address == "":
			return s, err
		case fault.Is(err, fault.Conflict): // the address is in use
		case fault.Is(err, fault.Invalid):
			try = addressTries // for another reason: let DHCP assign the address
		default:
			return s, err
		}
	}
}
