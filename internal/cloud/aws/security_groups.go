package aws

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
)

// Ports that are opened: of the Kubernetes API and of the Talos API.
const (
	apiPort   = 6443
	talosPort = 50000
)

// rulePrefix starts the descriptions of Ichor's rules. Other rules, among them those of the
// vendor's controllers, are never changed.
const rulePrefix = "ichor: "

// rule allows one kind of traffic into a security group.
type rule struct {
	protocol string
	port     int32  // 0 means all
	more     int32  // the number of ports that follow it
	from     string // a range of addresses, or the id of a group
	note     string
}

func (r rule) compare(o rule) int {
	return cmp.Or(strings.Compare(r.from, o.from), strings.Compare(r.protocol, o.protocol), cmp.Compare(r.port, o.port), cmp.Compare(r.more, o.more))
}

// wantedRules allow all traffic between nodes, and access to both APIs from the given ranges.
func wantedRules(group string, cidrs []string) []rule {
	out := []rule{{protocol: "-1", from: group, note: rulePrefix + "nodes"}}
	for _, c := range slices.Compact(slices.Sorted(slices.Values(cidrs))) {
		out = append(out,
			rule{protocol: "tcp", port: apiPort, from: c, note: rulePrefix + "Kubernetes API"},
			rule{protocol: "tcp", port: talosPort, from: c, note: rulePrefix + "Talos API"})
	}
	return out
}

// allowedRanges are those from which the load balancer checks and forwards: the range of the
// VPC, and that of a user's subnet if it is in a secondary range of the VPC.
func allowedRanges(have []cloud.Resource) (out []string) {
	for _, kind := range []string{kindVPC, kindSubnet} {
		for _, r := range have {
			c := inventory.Attribute(r, attrCIDR)
			if r.Kind == kind && c != "" && !slices.ContainsFunc(out, func(o string) bool { return inventory.Covers(o, c) }) {
				out = append(out, c)
			}
		}
	}
	return out
}

// rulesOf converts the permissions of the API, each of which may have several sources.
func rulesOf(have []types.IpPermission) []rule {
	var out []rule
	for _, h := range have {
		base := rule{protocol: sdk.ToString(h.IpProtocol), port: max(0, sdk.ToInt32(h.FromPort))}
		base.more = max(0, sdk.ToInt32(h.ToPort)-base.port)
		add := func(from, note *string) {
			r := base
			r.from, r.note = sdk.ToString(from), sdk.ToString(note)
			out = append(out, r)
		}
		for _, x := range h.IpRanges {
			add(x.CidrIp, x.Description)
		}
		for _, x := range h.Ipv6Ranges {
			add(x.CidrIpv6, x.Description)
		}
		for _, x := range h.UserIdGroupPairs {
			add(x.GroupId, x.Description)
		}
	}
	return out
}

// diffRules returns the rules that are missing, and Ichor's own rules that are not wanted.
func diffRules(have, want []rule) (add, revoke []rule) {
	same := func(a rule) func(rule) bool { return func(b rule) bool { return a.compare(b) == 0 } }
	for _, w := range want {
		if !slices.ContainsFunc(have, same(w)) {
			add = append(add, w)
		}
	}
	for _, h := range have {
		if strings.HasPrefix(h.note, rulePrefix) && !slices.ContainsFunc(want, same(h)) {
			revoke = append(revoke, h)
		}
	}
	slices.SortFunc(add, rule.compare)
	slices.SortFunc(revoke, rule.compare)
	return add, revoke
}

// rulesToChange returns the rules that a security group lacks for a step, and those that it should not have.
func rulesToChange(req cloud.EnsureResourceRequest, group *item) (add, revoke []rule) {
	cidrs := append(splitList(req.Step.Param(paramAllowed)), allowedRanges(req.Have)...)
	want := wantedRules(group.ID, cidrs)
	for _, p := range req.Step.OpenPorts() {
		want = append(want, rule{protocol: p.Protocol, port: int32(p.First), more: int32(p.Last - p.First), from: p.From, note: rulePrefix + "open port"})
	}
	return diffRules(rulesOf(group.Detail.rules), want)
}

// ruleDeviations describes rules that are missing, and those that are not wanted.
func ruleDeviations(add, revoke []rule) []cloud.Deviation {
	var out []cloud.Deviation
	for _, r := range add {
		out = append(out, cloud.Deviation{Text: "does not admit " + r.String()})
	}
	for _, r := range revoke {
		out = append(out, cloud.Deviation{Text: "admits " + r.String()})
	}
	return out
}

// String says who may connect to what.
func (r rule) String() string {
	if r.port == 0 {
		return r.from + " to all ports"
	}
	if api := map[int32]string{apiPort: "Kubernetes API", talosPort: "Talos API"}[r.port]; api != "" && r.protocol == "tcp" {
		return r.from + " to the " + api
	}
	return cloud.OpenPort{Protocol: r.protocol, First: int(r.port), Last: int(r.port + r.more), From: r.from}.String()
}

// permissions converts rules for the API.
func permissions(rules []rule) []types.IpPermission {
	out := make([]types.IpPermission, 0, len(rules))
	for _, r := range rules {
		x := types.IpPermission{IpProtocol: sdk.String(r.protocol)}
		if r.port != 0 {
			x.FromPort, x.ToPort = sdk.Int32(r.port), sdk.Int32(r.port+r.more)
		}
		c, err := netip.ParsePrefix(r.from)
		switch {
		case err != nil:
			x.UserIdGroupPairs = []types.UserIdGroupPair{{GroupId: sdk.String(r.from), Description: sdk.String(r.note)}}
		case c.Addr().Is4():
			x.IpRanges = []types.IpRange{{CidrIp: sdk.String(r.from), Description: sdk.String(r.note)}}
		default:
			x.Ipv6Ranges = []types.Ipv6Range{{CidrIpv6: sdk.String(r.from), Description: sdk.String(r.note)}}
		}
		out = append(out, x)
	}
	return out
}

// securityGroups filter the traffic to the nodes and to their load balancer. Machines get the group, and the instance
// profiles of the account's configuration, as parameters.
func (n *network) securityGroups() kind {
	convert := func(g *types.SecurityGroup) item {
		it := item{
			ID: sdk.ToString(g.GroupId), Name: sdk.ToString(g.GroupName), Parent: sdk.ToString(g.VpcId), Tags: tagMap(g.Tags),
			Detail: settings{rules: g.IpPermissions}, Ready: true,
		}
		for key, value := range n.profiles {
			if value != "" {
				it.Machine = append(it.Machine, tag{Key: key, Value: value})
			}
		}
		it.Machine = append(it.Machine, tag{Key: paramSecurityGroup, Value: it.ID})
		slices.SortFunc(it.Machine, func(a, b tag) int { return strings.Compare(a.Key, b.Key) })
		return it
	}
	k := ec2Kind(kindSecurityGroup, kindVPC, func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeSecurityGroupsInput{GroupIds: ids, Filters: f}
		return pages(ctx, n.calls, op, n.ec2.DescribeSecurityGroups, in, &in.NextToken, func(out *ec2.DescribeSecurityGroupsOutput) ([]item, *string) {
			return seen(n.existence, out.SecurityGroups, convert), out.NextToken
		})
	})
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		vpc, err := req.Need(kindVPC)
		if err != nil {
			return item{}, err
		}
		out, err := create(ctx, n.calls, req, sendBy, n.ec2.CreateSecurityGroup, &ec2.CreateSecurityGroupInput{
			GroupName: sdk.String(req.Step.Name), Description: sdk.String("nodes of " + req.Owner.Cluster.Name), VpcId: sdk.String(vpc),
			TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeSecurityGroup, tags)},
		})
		if err != nil {
			return item{}, err
		}
		// The answer has the id and the tags only.
		return convert(&types.SecurityGroup{GroupId: out.GroupId, GroupName: sdk.String(req.Step.Name), VpcId: sdk.String(vpc), Tags: ec2Tags(tags)}), nil
	}
	k.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		add, revoke := rulesToChange(req, i)
		if len(add) > 0 {
			err := change(ctx, n.calls, "open ports of security-group", n.ec2.AuthorizeSecurityGroupIngress, &ec2.AuthorizeSecurityGroupIngressInput{
				GroupId: sdk.String(i.ID), IpPermissions: permissions(add),
			})
			if err != nil {
				return err
			}
		}
		if len(revoke) == 0 {
			return nil
		}
		return change(ctx, n.calls, "close ports of security-group", n.ec2.RevokeSecurityGroupIngress, &ec2.RevokeSecurityGroupIngressInput{
			GroupId: sdk.String(i.ID), IpPermissions: permissions(revoke),
		})
	}
	k.Compare = func(_ context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
		add, revoke := rulesToChange(req, i)
		return ruleDeviations(add, revoke), nil
	}
	k.Remove = func(ctx context.Context, i *item) error {
		return remove(ctx, n.calls, kindSecurityGroup, n.ec2.DeleteSecurityGroup, &ec2.DeleteSecurityGroupInput{GroupId: sdk.String(i.ID)})
	}
	return k
}

func splitList(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}
