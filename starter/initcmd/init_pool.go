package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
)

// poolSetup is the part of ichor init for people's own machines. It asks no worker.
type poolSetup struct {
	*setup
	machines []machinecmd.Inspected
	network  netip.Prefix
	// fixed is zero if the machines keep DHCP.
	fixed cluster.PoolNetwork
}

// Flags that only clouds use, and that only pools use.
var (
	cloudFlags = []string{"credentials", shareFlag, "region", "zone", "control-plane-flavor", "nodes", "node-flavor", "public-network"}
	poolFlags  = []string{"machines", "disk", "erase", "cidr", "vip", "gateway"}
)

// refuseFlags returns an error for a flag that the chosen provider would ignore.
func (s *setup) refuseFlags(flags []string) error {
	if i := slices.IndexFunc(flags, s.flags.Changed); i >= 0 {
		return cli.UsageError{Err: fmt.Errorf("--%s is not used with --cloud %s", flags[i], s.cloud.Name)}
	}
	return nil
}

func (p *poolSetup) steps() []func(context.Context) error {
	return []func(context.Context) error{
		p.askMachines, p.askRoles, p.askDisks, p.askNetwork, p.fixAddresses, p.askEndpoint, p.askVersions, p.askAdmins, p.askAddons,
	}
}

func (p *poolSetup) askMachines(ctx context.Context) error {
	if err := refuseExisting(initPoolFile); err != nil {
		return err
	}
	p.spec.Cloud.Pool.File = initPoolFile
	var unread error
	err := p.ask(ctx, initQuestion{
		flag: "machines", title: "Addresses of the machines in maintenance mode, separated by commas, control planes first",
		hint: "IP addresses, such as 192.168.1.11,192.168.1.12",
		accept: func(answer string) error {
			addresses, err := machinecmd.MachineAddresses(answer)
			if err != nil {
				return err
			}
			p.machines, unread = machinecmd.InspectAll(ctx, p.hardware, addresses)
			return unread
		},
	})
	if unread != nil && !p.asks("machines") {
		return unread // it is no mistake in a flag
	}
	// The versions that the machines run are known to exist, so the Image Factory is not asked.
	var running []string
	for _, m := range p.machines {
		running = append(running, m.Hardware.Version)
	}
	p.offer.Versions = talosversion.VersionRules(phrase.Distinct(running))
	p.shareSchematic()
	return err
}

// shareSchematic moves a schematic that all machines run from their entries into the spec, so that further machines get it, too.
func (p *poolSetup) shareSchematic() {
	if len(p.machines) == 0 ||
		slices.ContainsFunc(p.machines, func(m machinecmd.Inspected) bool { return m.Entry.Schematic != p.machines[0].Entry.Schematic }) {
		return
	}
	p.spec.Talos.Schematic = p.machines[0].Entry.Schematic
	for i := range p.machines {
		p.machines[i].Entry.Schematic = ""
	}
}

// askRoles makes the first machines control planes, and the others worker nodes. Flavors by role keep it so, whatever the machines' sizes are.
func (p *poolSetup) askRoles(ctx context.Context) error {
	planes, fallback := &p.spec.ControlPlane, "1"
	datastore, _ := p.flags.GetString("datastore") // it is checked later
	if len(p.machines) >= 3 && (cluster.Spec{Datastore: strings.ToLower(datastore)}).AddsControlPlanes() {
		fallback = "3"
	}
	err := p.ask(ctx, initQuestion{
		flag: "control-planes", title: "Number of control planes: 1, or 3 or 5 for high availability. The other machines become worker nodes",
		fallback: fallback,
		accept: func(answer string) (err error) {
			if planes.Replicas, err = strconv.Atoi(answer); err != nil || !slices.Contains([]int{1, 3, 5}, planes.Replicas) {
				return errors.New("must be 1, 3 or 5")
			}
			if planes.Replicas > len(p.machines) {
				return errors.New("is more than the " + phrase.Count(len(p.machines), "machine") + " given")
			}
			shared := slices.DeleteFunc(slices.Clone(p.machines[:planes.Replicas]), func(m machinecmd.Inspected) bool { return m.Entry.HasImage() })
			if slices.ContainsFunc(shared, func(m machinecmd.Inspected) bool { return m.Entry.Arch != shared[0].Entry.Arch }) {
				return fmt.Errorf("the first %d machines have different architectures; list the control planes first", planes.Replicas)
			}
			return nil
		},
	})
	if err != nil {
		return err
	}
	planes.Flavor, p.spec.NodeGroups = "control-plane", nil
	for i := range p.machines {
		e, suffix := &p.machines[i].Entry, ""
		if e.Flavor = planes.Flavor; i < planes.Replicas {
			continue
		}
		if e.Arch != p.machines[planes.Replicas].Entry.Arch {
			suffix = "-" + e.Arch
		}
		e.Flavor = "worker" + suffix
		at := slices.IndexFunc(p.spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Flavor == e.Flavor })
		if at < 0 {
			at, p.spec.NodeGroups = len(p.spec.NodeGroups), append(p.spec.NodeGroups, cluster.NodeGroup{Name: "general" + suffix, Flavor: e.Flavor})
		}
		p.spec.NodeGroups[at].Min++
		p.spec.NodeGroups[at].Max++
	}
	return nil
}

// outside returns the address of a machine that is not in a network, empty if all are.
func (p *poolSetup) outside(network netip.Prefix) string {
	for _, m := range p.machines {
		if _, _, ok := m.Hardware.LinkIn(network); !ok {
			return m.Address
		}
	}
	return ""
}

// askNetwork proposes the first network that all machines are in.
func (p *poolSetup) askNetwork(ctx context.Context) error {
	q := initQuestion{
		flag: "cidr", title: "Network of the machines", hint: "an IPv4 range in which every machine has an address",
		accept: func(answer string) error {
			p.spec.Network.CIDR = answer
			if err := p.problemOf("spec.network.cidr"); err != nil {
				return err
			}
			p.network, _ = netip.ParsePrefix(answer) // it is valid
			if address := p.outside(p.network); address != "" {
				return fmt.Errorf("the machine at %s has no address in %s", address, answer)
			}
			return nil
		},
	}
	for _, l := range machinecmd.LinksOf(p.machines[0]) {
		for _, a := range l.Addresses {
			if a.Addr().Is4() && a.Addr().IsGlobalUnicast() && !a.IsSingleIP() && p.outside(a.Masked()) == "" {
				q.fallback = cmp.Or(q.fallback, a.Masked().String())
			}
		}
	}
	return p.ask(ctx, q)
}

// askEndpoint never proposes a shared address: that none answers at an address does not show that it is unused.
func (p *poolSetup) askEndpoint(ctx context.Context) error {
	hasVIP := p.flags.Changed("vip")
	if hasVIP && p.flags.Changed("endpoint") {
		return cli.UsageError{Err: errors.New("give either --vip or --endpoint")}
	}
	if p.flags.Changed("endpoint") || len(p.machines) == 1 && !hasVIP {
		return p.ask(ctx, initQuestion{
			flag: "endpoint", title: "Address or host name of the Kubernetes API. It can never change", fallback: p.machines[0].Address,
			accept: func(answer string) error {
				p.spec.Endpoint.Address = answer
				return p.problemOf("spec.endpoint")
			},
		})
	}
	return p.ask(ctx, initQuestion{
		flag: "vip", title: "Shared address of the control planes, for the Kubernetes API. It can never change",
		hint: fmt.Sprintf("an unused address in %s that no DHCP server hands out", p.network),
		accept: func(answer string) error {
			p.spec.Endpoint.VIP = answer
			if err := p.problemOf("spec.endpoint"); err != nil {
				return err
			}
			vip, _ := netip.ParseAddr(answer) // it is valid
			for _, m := range p.machines {
				if _, _, has := m.Hardware.LinkIn(netip.PrefixFrom(vip, vip.BitLen())); has || m.Address == answer {
					return fmt.Errorf("%s is an address of %s; choose an unused one", answer, m.Entry.Name)
				}
			}
			return nil
		},
	})
}

// ownRange returns the machines' network if this machine is in it, too. Otherwise the address from which they see it is not known.
func (p *poolSetup) ownRange() string {
	own, _ := p.interfaces() // without them there is no default
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok {
			if ip, _ := netip.AddrFromSlice(n.IP); p.network.Contains(ip.Unmap()) {
				return p.network.String()
			}
		}
	}
	return ""
}
