package initcmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
)

// fixAddresses takes --gateway and --nameservers. Nobody is asked for them: without them, the machines keep DHCP.
func (p *poolSetup) fixAddresses(ctx context.Context) error {
	switch fixed := p.flags.Changed("gateway"); {
	case fixed != p.flags.Changed("nameservers"):
		return cli.UsageError{Err: errors.New("fixed addresses need both --gateway and --nameservers, since the machines no longer get them from DHCP")}
	case !fixed:
		return nil
	}
	if err := p.ask(ctx, initQuestion{flag: "gateway", accept: p.acceptGateway}); err != nil {
		return err
	}
	return p.ask(ctx, initQuestion{flag: "nameservers", accept: func(answer string) error {
		p.fixed.Nameservers = cli.AnswerWords(answer)
		for _, word := range p.fixed.Nameservers {
			if _, err := netip.ParseAddr(word); err != nil {
				return fmt.Errorf("%q is not an IP address, such as 192.168.1.1", word)
			}
		}
		return nil
	}})
}

// acceptGateway gives each machine the address that it has in the network of the gateway.
func (p *poolSetup) acceptGateway(answer string) error {
	gateway, _ := netip.ParseAddr(answer)
	if !gateway.Is4() {
		return errors.New("must be the IPv4 address of the machines' router, such as 192.168.1.1")
	}
	for i, m := range p.machines {
		var has []netip.Prefix
		for _, l := range machinecmd.LinksOf(m) {
			has = append(has, l.Addresses...)
		}
		at := slices.IndexFunc(has, func(a netip.Prefix) bool { return a.Contains(gateway) && p.network.Contains(a.Addr()) })
		switch {
		case at < 0:
			return fmt.Errorf("%s is not in the network of the machine at %s", gateway, m.Address)
		case has[at].Addr() == gateway:
			return fmt.Errorf("%s is an address of %s; give that of the router", gateway, m.Entry.Name)
		}
		p.machines[i].Entry.StaticAddress = has[at].Addr().String()
		p.fixed.Gateway, p.fixed.PrefixLength = answer, has[at].Bits()
	}
	return nil
}

// poolFile returns the text of the pool.
func (p *poolSetup) poolFile() []byte {
	out := machinecmd.RenderPool(p.machines)
	if p.fixed.Gateway == "" {
		return out
	}
	var servers []string
	for _, s := range p.fixed.Nameservers {
		servers = append(servers, cli.YAMLScalar(s))
	}
	return fmt.Appendf(out, "  # For the machines with a staticAddress. DHCP must not give their addresses to other devices.\n"+
		"  network: {gateway: %s, prefixLength: %d, nameservers: [%s]}\n", cli.YAMLScalar(p.fixed.Gateway), p.fixed.PrefixLength, strings.Join(servers, ", "))
}
