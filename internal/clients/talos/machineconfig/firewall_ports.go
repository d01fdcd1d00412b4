package machineconfig

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// withPorts adds a rule for each open port of a spec, or extends that of an earlier entry. The cluster's own networks are admitted, too:
// pods and load balancers call from these.
func withPorts(cfg coreconfig.Provider, net network, ports []cluster.Port) (_ coreconfig.Provider, err error) {
	for _, p := range ports {
		var ingress []any
		for _, from := range append([]string{net.subnet.String(), net.pods.String()}, p.From...) {
			ingress = append(ingress, map[string]any{"subnet": from})
		}
		var numbers any = p.Numbers()
		if p.Last() == p.Port {
			numbers = p.Port
		}
		name := "ichor-port-" + p.Numbers() + "-" + p.Protocol
		for slices.ContainsFunc(rulesOf(cfg), func(r *netdoc.RuleConfigV1Alpha1) bool { return r.MetaName == name }) {
			name += "-more"
		}
		cfg, err = merge(cfg, map[string]any{
			"apiVersion": "v1alpha1", "kind": netdoc.RuleConfigKind, "name": name,
			"portSelector": map[string]any{"ports": []any{numbers}, "protocol": p.Protocol}, "ingress": ingress,
		})
		if err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

func rulesOf(cfg coreconfig.Provider) (out []*netdoc.RuleConfigV1Alpha1) {
	for _, doc := range cfg.Documents() {
		if rule, ok := doc.(*netdoc.RuleConfigV1Alpha1); ok {
			out = append(out, rule)
		}
	}
	return out
}

// cloudFirewall finds rules of patches whose clients the firewall of the cloud keeps out. Controllers open that themselves for node ports.
func (n *inspection) cloudFirewall() {
	if k, _ := catalog.Named(n.req.Spec.Cloud.Provider); !k.Firewall {
		return
	}
	field := "spec.network.ports"
	if !n.onControlPlane() {
		field += ", or to ports of its node group"
	}
	for _, rule := range rulesOf(n.cfg) {
		var entries []string
		for _, numbers := range rule.PortRanges() {
			p := cluster.Port{Port: int(numbers[0]), EndPort: int(numbers[1]), Protocol: rule.Protocol().String()}.Normalise()
			isPort := p.Protocol == cluster.TCP || p.Protocol == cluster.UDP
			if p.From = n.keptOut(p, rule.Subnets()); len(p.From) > 0 && isPort && p.Reserved() == "" && (p.Port < nodePortFirst || p.Last() > nodePortLast) {
				entries = append(entries, entryOf(p))
			}
		}
		const why = "its rule %s opens only the firewall of the nodes, and that of the cloud keeps those clients out; to open both, remove the rule, and add "
		if len(entries) > 0 && len(rule.ExceptSubnets()) > 0 {
			n.problemIfNew(why+"its ports to %s, with ranges that leave out its exceptions", rule.MetaName, field)
		} else if len(entries) > 0 {
			n.problemIfNew(why+"this to %s: [%s]", rule.MetaName, field, strings.Join(entries, ", "))
		}
	}
}

// keptOut returns the sources outside the cluster to which the spec does not open a port.
func (n *inspection) keptOut(p cluster.Port, sources []netip.Prefix) (out []string) {
	open := []netip.Prefix{n.net.subnet, n.net.pods, n.net.services}
	for _, o := range n.req.Spec.AllPorts() {
		for _, from := range o.From {
			if prefix, err := netip.ParsePrefix(from); err == nil && o.Protocol == p.Protocol && o.Port <= p.Port && p.Last() <= o.Last() {
				open = append(open, prefix)
			}
		}
	}
	for _, s := range sources {
		if !slices.ContainsFunc(open, func(o netip.Prefix) bool { return o.Bits() <= s.Bits() && o.Contains(s.Addr()) }) {
			out = append(out, s.String())
		}
	}
	return out
}

// entryOf writes a port as a spec has it.
func entryOf(p cluster.Port) string {
	text := fmt.Sprint("{port: ", p.Port)
	if p.EndPort != 0 {
		text += fmt.Sprint(", endPort: ", p.EndPort)
	}
	if p.Protocol != cluster.TCP {
		text += ", protocol: " + p.Protocol
	}
	return text + `, from: ["` + strings.Join(p.From, `", "`) + `"]}`
}
