package talosnode

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// members returns the running nodes that discovery shows to a node with this
// config: those with the same cluster identity, both with discovery on, once
// the discovery delay has passed.
func (d *discoveryService) members(config *nodeConfig) []*affiliate {
	var out []*affiliate

	if !config.discovery || config.clusterID == "" {
		return nil
	}

	for _, p := range d.s.fleet.peers(d.s.node) {
		if p.config.discovery && p.config.clusterID == config.clusterID && p.config.clusterSecret == config.clusterSecret &&
			d.s.elapsed(p.since, discoveryDelay) {
			out = append(out, p)
		}
	}

	slices.SortFunc(out, func(a, b *affiliate) int { return strings.Compare(a.hostname, b.hostname) })

	return out
}

// reconcile publishes this node's affiliate and the members that it discovers.
func (d *discoveryService) reconcile() {
	config := d.s.current()
	if config == nil {
		return
	}

	d.publishAffiliate(config)
	d.publishMembers(config)
}

// publishAffiliate replaces the affiliate if it has changed, and then triggers all nodes.
func (d *discoveryService) publishAffiliate(config *nodeConfig) {
	next := &affiliate{
		node:      d.s.node,
		hostname:  d.s.hostname(),
		nodename:  d.s.nodename(config),
		addresses: d.s.addresses(),
		config:    config,
		since:     time.Now(),
		etcd:      d.s.etcd.member(),
		version:   d.s.slot.version,
	}

	if before := d.affiliate.Load(); before != nil {
		if before.config == config && before.etcd == next.etcd && before.hostname == next.hostname {
			return
		}

		next.since = before.since
	}

	d.affiliate.Store(next)
	d.s.fleet.changes.Add(1)
	d.s.fleet.trigger()
}

// nodename is the name that the Kubernetes node gets.
func (s *session) nodename(config *nodeConfig) string {
	name := s.hostname()
	if config.kubernetes == nil || !config.kubernetes.registerWithFQDN {
		name, _, _ = strings.Cut(name, ".")
	}

	return strings.ToLower(name)
}

// reaches says whether this node can open a connection to a port of another
// one: over a common kind of network, through the other one's ingress rules.
func (d *discoveryService) reaches(p *affiliate, port uint16) bool {
	return d.canTalk(d.s.node, p.node, p.config, port)
}

// reachedBy is the other direction.
func (d *discoveryService) reachedBy(p *affiliate, config *nodeConfig, port uint16) bool {
	return d.canTalk(p.node, d.s.node, config, port)
}

func (d *discoveryService) canTalk(from, to *Node, config *nodeConfig, port uint16) bool {
	network := d.s.fleet.opts.Network
	sources := network.Identities(from.loopback())

	if !to.server.Public && (len(from.server.Private) == 0 || len(to.server.Private) == 0) {
		return false
	}

	return config.firewall.allows(port, sources) && to.routes(config, sources)
}

// privateAddress is where etcd peers and kubelets reach a node.
func (d *discoveryService) preferredAddress() netip.Addr {
	if all := d.s.addresses(); len(all) > 0 {
		return all[0]
	}

	return d.s.node.loopback()
}
