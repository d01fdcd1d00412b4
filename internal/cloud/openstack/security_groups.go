package openstack

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	securityGroups = collection[securityGroup]{
		of: neutron, what: "security group", path: "security-groups", one: "security_group", many: "security_groups",
	}
	rules = collection[rule]{of: neutron, what: "rule", path: "security-group-rules", one: "security_group_rule", many: "security_group_rules"}
)

// Ports of the Kubernetes API and of the Talos API, and the default range of node ports.
const (
	apiPort, talosPort          = 6443, 50000
	firstNodePort, lastNodePort = 30000, 32767
)

// rulePrefix starts the descriptions of Ichor's rules. Other rules are never changed.
const rulePrefix = "ichor: "

type securityGroup struct {
	record
	Rules []rule `json:"security_group_rules"`
}

type rule struct {
	record
	traffic
}

// traffic is what a rule admits. It comes from a range or from a group.
type traffic struct {
	Direction string `json:"direction"`
	Family    string `json:"ethertype"`
	Protocol  string `json:"protocol"`
	First     int    `json:"port_range_min"`
	Last      int    `json:"port_range_max"`
	Range     string `json:"remote_ip_prefix"`
	Group     string `json:"remote_group_id"`
}

// String says who may connect to what.
func (t traffic) String() string {
	switch {
	case t.First == 0:
		return "the nodes to each other"
	case t.First == apiPort && t.Protocol == "tcp":
		return t.Range + " to the Kubernetes API"
	case t.First == talosPort && t.Protocol == "tcp":
		return t.Range + " to the Talos API"
	}
	return cloud.OpenPort{Protocol: t.Protocol, First: t.First, Last: t.Last, From: t.Range}.String()
}

// wantedTraffic is all between nodes, and that to both APIs from the administrators and the subnet. Load balancers connect from the
// subnet, those of Services to node ports.
func wantedTraffic(req cloud.EnsureResourceRequest, group string) []traffic {
	out := []traffic{{Direction: "ingress", Family: "IPv4", Group: group}}
	admit := func(cidr, protocol string, first, last int) {
		from, err := netip.ParsePrefix(cidr)
		t := traffic{Direction: "ingress", Family: "IPv4", Protocol: protocol, First: first, Last: last, Range: from.Masked().String()}
		if from.Addr().Is6() {
			t.Family = "IPv6"
		}
		if err == nil && !slices.Contains(out, t) {
			out = append(out, t)
		}
	}
	subnet := attributeOf(req.Have, kindSubnet, inventory.AttrCIDR)
	for _, cidr := range append(listIn(req.Step, paramAllowed), subnet) {
		admit(cidr, "tcp", apiPort, apiPort)
		admit(cidr, "tcp", talosPort, talosPort)
	}
	if req.Step.Param(paramOpen) != "" {
		admit("0.0.0.0/0", "tcp", apiPort, apiPort)
	}
	admit(subnet, "tcp", firstNodePort, lastNodePort)
	admit(subnet, "udp", firstNodePort, lastNodePort)
	for _, p := range req.Step.OpenPorts() {
		admit(p.From, p.Protocol, p.First, p.Last)
	}
	return out
}

// rulesToChange returns what a security group does not admit, and those of Ichor's rules that it should not have.
func rulesToChange(req cloud.EnsureResourceRequest, group *item) (add []traffic, revoke []rule) {
	want, have := wantedTraffic(req, group.ID), group.Detail.rules
	return where(want, func(t traffic) bool { return !slices.ContainsFunc(have, func(r rule) bool { return r.traffic == t }) }),
		where(have, func(r rule) bool {
			return strings.HasPrefix(r.Description, rulePrefix) && !slices.Contains(want, r.traffic)
		})
}

// securityGroups filter the traffic to the nodes. The description has the other parameters of machines, as they were found at its creation.
func (c *client) securityGroups() kind {
	convert := func(g securityGroup) item {
		it := g.item()
		it.Detail.rules = g.Rules
		it.Machine = where([]cluster.Tag{
			tag(paramFloatingNetwork, it.Tags[tagFloating]), tag(paramPublicNetwork, it.Tags[tagPublic]),
			tag(paramSecurityGroup, g.ID), tag(paramVolumeType, it.Tags[tagVolumeType]),
		}, func(t cluster.Tag) bool { return t.Value != "" })
		return it
	}
	k := kindOf(c, kindSecurityGroup, securityGroups, convert)
	k.Deletion = &cloud.Deletion{Machines: true, After: []string{kindLoadBalancer}}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		if err := c.pinParams(ctx, req.Step, tags); err != nil {
			return item{}, err
		}
		made, err := securityGroups.create(ctx, c, req.Step.Name, object{"name": req.Step.Name, "description": sentence(tags)}, sendBy)
		return convert(made), err
	}
	k.Compare = func(_ context.Context, req cloud.EnsureResourceRequest, i *item) (out []cloud.Deviation, _ error) {
		add, revoke := rulesToChange(req, i)
		for _, t := range add {
			out = append(out, cloud.Deviation{Text: "does not admit " + t.String()})
		}
		for _, r := range revoke {
			out = append(out, cloud.Deviation{Text: "admits " + r.String()})
		}
		return out, nil
	}
	k.Reconcile = c.correctRules
	return k
}

// pinParams adds the ids of what a step names to the tags of a security group.
func (c *client) pinParams(ctx context.Context, s cloud.Step, tags map[string]string) error {
	if s.Param(paramBalanced) != "" {
		tags[tagBalanced] = "1"
	}
	if name := s.Param(paramVolumeType); name != "" {
		found, err := c.volumeType(ctx, name)
		if err != nil {
			return err
		}
		tags[tagVolumeType] = found.ID
	}
	key, ok := map[string]string{cluster.PublicAddressesFloating: tagFloating, cluster.PublicAddressesDirect: tagPublic}[s.Param(paramAddresses)]
	if !ok {
		return nil
	}
	public, err := c.networkFor(ctx, s.Param(paramAddresses), s.Param(paramPublic))
	tags[key] = public.ID
	return err
}

// correctRules adds rules before it deletes others, so that an administrator whose range changes stays admitted.
func (c *client) correctRules(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	add, revoke := rulesToChange(req, i)
	for _, t := range add {
		fields := object{"security_group_id": i.ID, "description": rulePrefix + t.String(), "direction": t.Direction, "ethertype": t.Family}
		if t.Group != "" {
			fields["remote_group_id"] = t.Group
		} else {
			fields["remote_ip_prefix"], fields["protocol"], fields["port_range_min"], fields["port_range_max"] = t.Range, t.Protocol, t.First, t.Last
		}
		// Neutron refuses a second rule for the same traffic, so this can be repeated.
		err := c.change(ctx, "admit "+t.String(), neutron, http.MethodPost, rules.path, object{rules.one: fields})
		if err != nil && codeOf(err) != "SecurityGroupRuleExists" {
			return err
		}
	}
	for _, r := range revoke {
		if err := rules.remove(ctx, c, r.ID, ""); err != nil {
			return err
		}
	}
	return nil
}
