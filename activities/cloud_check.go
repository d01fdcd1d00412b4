package activities

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CheckAccount lists everything that provisioning a spec would lack. It creates nothing but
// the schematic at the Image Factory, which costs nothing. Errors: Unauthorized, NotFound or
// Invalid for the credentials; Unavailable.
func (c *Cloud) CheckAccount(ctx context.Context, in wire.CheckAccountInput) (wire.CheckAccountResult, error) {
	defer attempt.Heartbeat(ctx, "checking the account")()
	return c.lacks(ctx, in)
}

func (c *Cloud) lacks(ctx context.Context, in wire.CheckAccountInput) (wire.CheckAccountResult, error) {
	out := wire.CheckAccountResult{At: time.Now().UTC()}
	if in.Spec.Cloud.Provider == "" {
		return out, nil
	}
	p, account, err := c.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return out, err
	}
	out.Account = account
	flavors, err := p.Flavors(ctx)
	if t, ok := p.(cloud.Clocked); ok && t.Ahead() != 0 {
		out.Lacks = append(out.Lacks, clockLack(t.Ahead()))
	}
	if err == nil && in.Offer {
		out.Offer, err = offerOf(ctx, p, flavors, c.Releases)
	}
	if err == nil {
		out.Prices = pricesOf(ctx, p, in.PricesOf)
	}
	if err != nil || in.Spec.ControlPlane.Replicas == 0 {
		return out, err
	}
	spec := in.Spec
	sizes := unknownFlavors(spec, flavors)
	for _, problem := range slices.Concat(sizes, c.newSmallerAlternatives(ctx, in, flavors)) {
		out.Lacks = append(out.Lacks, cloud.AccountProblem{Field: problem.Field, Problem: problem.Reason})
	}
	if asker, ok := p.(cloud.AccountChecker); ok && len(sizes) == 0 { // the needs of an unknown flavor are not known
		lacks, err := asker.CheckAccount(ctx, needsOf(in.Name, spec))
		if err != nil {
			return out, err
		}
		out.Lacks = append(out.Lacks, lacks...)
	}
	if _, err := resolveVersions(ctx, c.Factory, spec, p.Capabilities(), flavors); err != nil {
		out.Lacks = append(out.Lacks, lackOf("spec.talos", err))
	}
	for i, s := range spec.Secrets {
		if _, err := c.Secrets.Resolve(ctx, RefOf(s)); err != nil {
			out.Lacks = append(out.Lacks, lackOf(fmt.Sprintf("spec.secrets[%d].from", i), err))
		}
	}
	out.Lacks = append(out.Lacks, unreadableReceivers(ctx, c.Secrets, spec.Notify)...)
	return out, nil
}

// newSmallerAlternatives are the smaller alternatives of a spec, unless its cluster has them or the store cannot tell.
func (c *Cloud) newSmallerAlternatives(ctx context.Context, in wire.CheckAccountInput, flavors []cloud.Flavor) ProblemList {
	all := smallerAlternatives(cluster.Spec{}, in.Spec, flavors)
	if len(all) == 0 {
		return nil
	}
	rec, _, err := c.Store.Record(ctx, in.Name)
	if fault.Is(err, fault.NotFound) || err == nil && (rec.Phase == cluster.PhaseDeleted || rec.Pinned.TalosVersion == "") {
		return all
	}
	if err == nil {
		return smallerAlternatives(rec.Spec, in.Spec, flavors)
	}
	return nil
}

// clockLack reports that the worker's clock is wrong: certificates get their dates from it.
func clockLack(ahead time.Duration) cloud.AccountProblem {
	way := "ahead of"
	if ahead < 0 {
		way = "behind"
	}
	return cloud.AccountProblem{
		Problem: fmt.Sprintf("the clock of ichor-worker's machine is %s %s the cloud's, so machines and clusters will refuse the certificates that it issues",
			ahead.Abs().Round(time.Second), way),
		Remedy: "synchronise it there, for example with: timedatectl set-ntp true",
	}
}

// lackOf reports an error from outside the cloud account.
func lackOf(field string, err error) cloud.AccountProblem {
	lack := cloud.AccountProblem{Field: field, Problem: err.Error()}
	if fault.Is(err, fault.Unavailable) {
		lack.Remedy = "check that ichor-worker can reach it, and try again"
	}
	return lack
}

// needsOf lists the resources that a spec needs in an account.
func needsOf(name string, spec cluster.Spec) cloud.Needs {
	n := cloud.Needs{Infrastructure: InfrastructureSpec(cluster.Ref{Name: name}, spec)}
	zones := func(several []string, one string) []string {
		if len(several) > 0 {
			return several
		}
		return []string{cmp.Or(one, spec.Cloud.Zone)}
	}
	cp := spec.ControlPlane
	n.Machines = append(n.Machines, cloud.MachineNeeds{
		Field: "spec.controlPlane", Role: cluster.RoleControlPlane, Zones: zones(cp.Zones, cp.Zone),
		Flavor: cp.Flavor, DiskGiB: cp.DiskGiB, Now: cp.Replicas, Max: cp.Replicas,
	})
	for i, g := range spec.NodeGroups {
		n.Machines = append(n.Machines, cloud.MachineNeeds{
			Field: fmt.Sprintf("spec.nodeGroups[%d]", i), Role: cluster.RoleWorker, Zones: zones(g.Zones, g.Zone),
			Flavor: g.Flavor, DiskGiB: g.DiskGiB, Now: g.InitialCount(), Max: g.Max, Spot: g.Spot, Image: g.Image,
		})
	}
	return n
}

// unreadableReceivers lists the references of receivers that the worker cannot read.
func unreadableReceivers(ctx context.Context, from secrets.Resolver, all []cluster.Receiver) []cloud.AccountProblem {
	var out []cloud.AccountProblem
	for i, r := range all {
		if _, err := secrets.ResolveOptional(ctx, from, r.URL); err != nil {
			out = append(out, lackOf(fmt.Sprintf("spec.notify[%d].url", i), err))
		}
		if _, err := secrets.ResolveOptional(ctx, from, r.Key); err != nil {
			out = append(out, lackOf(fmt.Sprintf("spec.notify[%d].key", i), err))
		}
	}
	return out
}
