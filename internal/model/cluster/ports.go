package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Protocols of ports.
const (
	TCP = "tcp"
	UDP = "udp"
)

// Port is a port of nodes, or a range of them, that their own firewall and that of the cloud open to clients outside the cluster.
type Port struct {
	// Port is the number, or the first of a range.
	Port int `json:"port" jsonschema:"minimum=1,maximum=65535"`
	// EndPort is the last of a range.
	EndPort int `json:"endPort,omitempty" jsonschema:"minimum=1,maximum=65535"`
	// Protocol is "tcp" (default) or "udp".
	Protocol string `json:"protocol,omitempty" jsonschema:"enum=tcp,enum=udp,enum=TCP,enum=UDP"`
	// From are the ranges of the clients; 0.0.0.0/0 is the whole internet.
	From []string `json:"from" jsonschema:"minItems=1"`
}

// Last returns the last number of the range.
func (p Port) Last() int { return max(p.Port, p.EndPort) }

// Numbers returns "443" or "8000-8010".
func (p Port) Numbers() string {
	if p.Last() == p.Port {
		return fmt.Sprint(p.Port)
	}
	return fmt.Sprintf("%d-%d", p.Port, p.EndPort)
}

// String returns a text such as "443/tcp from 0.0.0.0/0".
func (p Port) String() string {
	return p.Numbers() + "/" + p.Normalise().Protocol + " from " + strings.Join(p.From, " and ")
}

// Normalise returns a copy with the default, and with sorted ranges in their usual form.
func (p Port) Normalise() Port {
	p.Protocol, p.From = cmp.Or(strings.ToLower(p.Protocol), TCP), copyList(p.From)
	for i := range p.From {
		p.From[i] = canonicalCIDR(p.From[i])
	}
	slices.Sort(p.From)
	if p.EndPort == p.Port {
		p.EndPort = 0
	}
	return p
}

func normalisePorts(ports []Port) (out []Port) {
	for _, p := range ports {
		out = append(out, p.Normalise())
	}
	slices.SortStableFunc(out, func(a, b Port) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), strings.Compare(a.String(), b.String()))
	})
	return out
}

// PortsOf returns the open ports of the nodes of a group.
func (s Spec) PortsOf(group string) []Port {
	out := s.Network.Ports
	for _, g := range s.NodeGroups {
		if g.Name == group {
			out = slices.Concat(out, g.Ports)
		}
	}
	return normalisePorts(out)
}

// AllPorts returns the ports that any node has open. A cloud has one firewall for all of them.
func (s Spec) AllPorts() []Port {
	out := s.Network.Ports
	for _, g := range s.NodeGroups {
		out = slices.Concat(out, g.Ports)
	}
	return normalisePorts(out)
}

// ownPorts are those by which nodes are managed and talk to each other. Source: the constants of Talos.
var ownPorts = []struct {
	number         int
	protocol, name string
}{
	{2379, TCP, "etcd"},
	{2380, TCP, "etcd"},
	{2383, TCP, "etcd"},
	{4789, UDP, "the pod network"},
	{6443, TCP, "the Kubernetes API"},
	{8472, UDP, "the pod network"},
	{10250, TCP, "the kubelet"},
	{50000, TCP, "the machine API"},
	{50001, TCP, "trustd"},
}

// Reserved names a port of the range that Ichor's own rules govern, as "6443, the port of the Kubernetes API"; empty if there is none.
func (p Port) Reserved() string {
	for _, own := range ownPorts {
		if own.protocol == p.Normalise().Protocol && p.Port <= own.number && own.number <= p.Last() {
			return fmt.Sprintf("%d, the port of %s", own.number, own.name)
		}
	}
	return ""
}
