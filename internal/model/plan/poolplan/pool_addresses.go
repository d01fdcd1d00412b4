package poolplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// lacksBondMember finds a member of the entry's bond that the machine does not have. Talos would make the bond without it.
func (c Candidate) lacksBondMember() string {
	for _, mac := range c.Entry.BondMACs {
		if !slices.ContainsFunc(c.Hardware.Links, func(l live.Link) bool { return l.MAC == mac }) {
			return fmt.Sprintf("it has no link with the MAC address %s; correct bondMACs in its entry", mac)
		}
	}
	return ""
}

// AddressRefusals returns the nodes of a cluster to which the network of a wanted pool would give another address. Ichor would lose
// them during the trial of their configs, and etcd knows its members by their addresses.
func AddressRefusals(of cluster.Ref, was, want cluster.Pool, claims []cluster.Claim) (out []plan.Refusal) {
	for _, c := range claims {
		if c.Use.Cluster != of || c.State != cluster.ClaimMember && c.State != cluster.ClaimTaken {
			continue
		}
		old, _ := was.Named(c.Name)
		entry, listed := want.Named(c.Name)
		_, wasFixed := old.FixedAddress()
		_, isFixed := entry.FixedAddress()
		gets, has := entry.StaticAddress, c.Use.Private
		if wasFixed || has == "" {
			has = old.StaticAddress
		}
		switch {
		case !listed, !wasFixed && !isFixed, old.StaticAddress == gets && wasFixed && isFixed:
			continue
		case !isFixed && patchesMention(entry, has, c.Use.Private):
			continue // they may give it its address, which the check of the spec and the trial find out
		case !isFixed:
			gets = entry.Address
		}
		if has == "" || gets == has || gets == c.Use.Address && c.State == cluster.ClaimMember {
			continue
		}
		keep := remedy.SetInPool(c.Name, "staticAddress", has)
		if want.Spec.Network == nil {
			keep = "keep spec.network in the pool, and " + keep
		}
		out = append(out, plan.Refusal{Field: cluster.PoolField, Kind: plan.RefusedUnsupported, Reason: fmt.Sprintf(
			"moves the node %s from %s to %s, but a node keeps its address; %s. You can change it once its group %s has given the machine back",
			c.Name, has, gets, keep, c.Use.Group)})
	}
	return out
}

// patchesMention reports whether the patches of a stored entry have one of some IPv4 addresses. Otherwise they cannot set it.
func patchesMention(entry cluster.PoolMachine, addresses ...string) bool {
	for _, p := range entry.Patches {
		for _, word := range strings.FieldsFunc(p.Inline, func(r rune) bool { return r != '.' && (r < '0' || r > '9') }) {
			if slices.Contains(addresses, word) {
				return true
			}
		}
	}
	return false
}
