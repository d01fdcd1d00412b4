package dataplane

import (
	"encoding/json"
	"errors"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// The addresses at which the machines and the load balancer of project listen, and that of a client.
var (
	floating = netip.MustParseAddr("127.77.1.1")
	hidden   = netip.MustParseAddr("127.77.1.2")
	direct   = netip.MustParseAddr("127.65.0.9")
	amphora  = netip.MustParseAddr("127.77.1.3")
	client   = netip.MustParseAddr("127.0.0.1")
)

// project has a machine with a floating IP, one behind the router, and one in a shared network and another security group.
func project(t *testing.T) *Plane {
	t.Helper()
	p := New(Options{})
	n := &p.network
	if err := errors.Join(json.Unmarshal([]byte(`[
		{"id": "p1", "device_id": "floating", "fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.11"}],
			"port_security_enabled": true, "security_groups": ["g"]},
		{"id": "p2", "device_id": "hidden", "fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.12"}],
			"port_security_enabled": true, "security_groups": ["g"]},
		{"id": "p3", "device_id": "direct", "fixed_ips": [{"subnet_id": "o", "ip_address": "127.65.0.9"}],
			"port_security_enabled": true, "security_groups": ["h"]},
		{"id": "p4", "device_id": "direct", "fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.13"}],
			"port_security_enabled": true, "security_groups": ["h"]},
		{"id": "p5", "device_id": "r", "fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.1"}]}]`), &n.ports),
		json.Unmarshal([]byte(`[{"floating_ip_address": "127.64.0.5", "port_id": "p1"}, {"floating_ip_address": "127.64.0.6", "port_id": null}]`), &n.floating),
		json.Unmarshal([]byte(`[{"id": "r", "external_gateway_info": {"external_fixed_ips": [{"ip_address": "127.64.0.2"}]}}]`), &n.routers),
		json.Unmarshal([]byte(`[
		{"security_group_id": "g", "direction": "ingress", "ethertype": "IPv4", "protocol": null, "remote_group_id": "g", "remote_ip_prefix": null},
		{"security_group_id": "g", "direction": "ingress", "ethertype": "IPv4", "protocol": "tcp", "port_range_min": 50000, "port_range_max": 50000,
			"remote_ip_prefix": "127.0.0.1/32"},
		{"security_group_id": "g", "direction": "ingress", "ethertype": "IPv4", "protocol": "tcp", "port_range_min": 6443, "port_range_max": 6443,
			"remote_ip_prefix": "10.0.0.0/24"},
		{"security_group_id": "h", "direction": "ingress", "ethertype": "IPv4", "protocol": "udp"},
		{"security_group_id": "h", "direction": "ingress", "ethertype": "IPv6"},
		{"security_group_id": "h", "direction": "egress", "ethertype": "IPv4"}]`), &n.rules),
	); err != nil {
		t.Fatal(err)
	}
	p.machine("floating").loopback, p.machine("hidden").loopback, p.machine("direct").loopback = floating, hidden, direct
	p.balancers["b"] = &balancer{source: amphora, vip: netip.MustParseAddr("10.0.0.20")}
	return p
}

func TestDelivers(t *testing.T) {
	p := project(t)
	for name, c := range map[string]struct {
		from, to netip.Addr
		port     uint16
		want     bool
	}{
		"a member of the group":         {hidden, floating, 2380, true},
		"a member of another group":     {direct, floating, 2380, false},
		"a range and its port":          {client, floating, 50000, true},
		"a range and another port":      {client, floating, 6443, false},
		"outside the range":             {client.Next(), floating, 50000, false},
		"a load balancer in the subnet": {amphora, hidden, 6443, true},
		"rules for other packets":       {client, direct, 50000, false},
		"a machine of another cloud":    {client, netip.MustParseAddr("127.77.9.9"), 50000, true},
	} {
		if got := p.Delivers(c.from, c.to, c.port); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestSourceAtAPublicAddress(t *testing.T) {
	p := project(t)
	for from, want := range map[netip.Addr]string{floating: "127.64.0.5", hidden: "127.64.0.2", direct: "127.65.0.9", client: "127.0.0.1"} {
		if diff := cmp.Diff([]netip.Addr{netip.MustParseAddr(want)}, p.outside(from), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("%s: %s", from, diff)
		}
	}
}
