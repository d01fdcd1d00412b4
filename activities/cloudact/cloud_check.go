package cloudact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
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
	c.Databases.CheckAccount(ctx, in, &out)
	if in.Spec.Cloud.Provider == "" {
		return out, nil
	}
	p, account, err := c.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return out, err
	}
	out.Account = account
	survey, err := surveyOf(ctx, p, in.Offer)
	if survey != nil && survey.Region == "" && len(survey.Regions) > 0 {
		out.Offer = &wire.Offer{Survey: survey}
		return out, nil
	}
	var flavors []cloud.Flavor
	if err == nil {
		flavors, err = p.Flavors(ctx)
	}
	if fault.ReasonOf(err) == fault.NoCredentials { // a person waits, and retries are unlikely to help
		return out, &fault.Error{Kind: fault.Unauthorized, Err: err}
	}
	if t, ok := p.(cloud.ClockReporter); ok && t.Ahead() != 0 {
		out.Lacks = append(out.Lacks, clockLack(t.Ahead()))
	}
	if err == nil && in.Offer {
		out.Offer, err = offerOf(ctx, p, flavors, survey, c.Releases)
	}
	if err == nil {
		out.Prices = pricesOf(ctx, p, in.PricesOf)
	}
	if err != nil || in.Spec.ControlPlane.Replicas == 0 {
		return out, err
	}
	found, err := c.problemsOf(ctx, p, in, flavors)
	for _, problem := range found {
		if problem.Uncertain {
			out.Warnings = append(out.Warnings, plan.Refusal{Field: problem.Field, Reason: problem.Text()})
		} else {
			out.Lacks = append(out.Lacks, problem)
		}
	}
	return out, err
}

// problemsOf checks a whole spec against an account, the Image Factory and the worker's settings.
func (c *Cloud) problemsOf(ctx context.Context, p cloud.Provider, in wire.CheckAccountInput, flavors []cloud.Flavor) ([]cloud.AccountProblem, error) {
	var out []cloud.AccountProblem
	spec := in.Spec
	sizes := UnknownFlavors(spec, flavors)
	for _, problem := range slices.Concat(sizes, c.newlyTooSmall(ctx, in, flavors)) {
		out = append(out, cloud.AccountProblem{Field: problem.Field, Problem: problem.Reason})
	}
	pinned, unresolved := ResolveVersions(ctx, c.Factory, spec, p.Capabilities(), flavors)
	if asker, ok := p.(cloud.AccountChecker); ok && len(sizes) == 0 { // the needs of an unknown flavor are not known
		needs := NeedsOf(in.Name, spec)
		if catalog.Of(spec.Cloud).Installs {
			needs.Targets = TargetsOf(spec, pinned)
		}
		lacks, err := asker.CheckAccount(ctx, needs)
		if err != nil {
			return nil, err
		}
		out = append(out, lacks...)
	}
	out = append(out, poolNetworkProblems(ctx, c, in.Name, spec)...)
	out = append(out, unknownSchematics(ctx, c, in.Name, spec, pinned)...)
	if lacksRole(ctx, p, spec) {
		lack := cloud.MissingRole()
		lack.Uncertain = !c.awaitsControlPlanes(ctx, in.Name)
		out = append(out, lack)
	}
	if unresolved != nil {
		out = append(out, activities.AccountProblemOf("spec.talos", unresolved))
	}
	inUse, _ := activities.SecretsInUse(ctx, c.Store, in.Name, spec) // without the record, all are checked as new
	values := activities.SecretValues{Secrets: c.Secrets, Clouds: c.Clouds, Spec: spec}
	for i, s := range spec.Secrets {
		if err := values.Check(ctx, s, inUse); err != nil {
			out = append(out, activities.AccountProblemOf(fmt.Sprintf("spec.secrets[%d].from", i), err))
		}
	}
	if missing, _ := activities.UnresolvedInPatches(ctx, c.Secrets, spec); len(missing) > 0 { // the creation repeats what gets no answer
		out = append(out, activities.AccountProblemOf("spec.talos.references", fault.New(fault.Invalid, "", "%s", missing[0].Reason)))
	}
	shared, err := activities.CredentialSharing{Store: c.Store, Secrets: c.Secrets, Clouds: c.Clouds}.Check(ctx, in.Name, spec)
	return slices.Concat(out, shared, unreadableReceivers(ctx, c.Secrets, spec.Notify)), err
}

// awaitsControlPlanes reports whether it is certain that a creation or recovery has yet to make a cluster's control planes. Those that
// exist may have got a role before.
func (c *Cloud) awaitsControlPlanes(ctx context.Context, name string) bool {
	rec, _, err := c.Store.Record(ctx, name)
	if err != nil {
		return fault.Is(err, fault.NotFound)
	}
	return rec.Phase == cluster.PhaseDeleted || rec.Phase != cluster.PhaseReady && len(rec.ControlPlanes) == 0
}

// newlyTooSmall is what is too small in a spec, unless its cluster has it or the store cannot tell.
func (c *Cloud) newlyTooSmall(ctx context.Context, in wire.CheckAccountInput, flavors []cloud.Flavor) activities.ProblemList {
	all := TooSmall(cluster.Spec{}, in.Spec, flavors)
	if len(all) == 0 {
		return nil
	}
	rec, _, err := c.Store.Record(ctx, in.Name)
	if fault.Is(err, fault.NotFound) || err == nil && (rec.Phase == cluster.PhaseDeleted || rec.Pinned.TalosVersion == "") {
		return all
	}
	if err == nil {
		return TooSmall(rec.Spec, in.Spec, flavors)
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
		Remedy: remedy.SyncClock(),
	}
}

// NeedsOf lists the resources that a spec needs in an account.
func NeedsOf(name string, spec cluster.Spec) cloud.Needs {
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
			Flavor: g.Flavor, DiskGiB: g.DiskGiB, DataGiB: cluster.SizesOf(g.DataDisks), Now: g.InitialCount(), Max: g.Max, Spot: g.Spot, Image: g.Image,
		})
	}
	return n
}

// unreadableReceivers lists the references of receivers that the worker cannot read.
func unreadableReceivers(ctx context.Context, from secrets.Resolver, all []cluster.Receiver) []cloud.AccountProblem {
	var out []cloud.AccountProblem
	for i, r := range all {
		if _, err := secrets.ResolveOptional(ctx, from, r.URL); err != nil {
			out = append(out, activities.AccountProblemOf(fmt.Sprintf("spec.notify[%d].url", i), err))
		}
		if _, err := secrets.ResolveOptional(ctx, from, r.Key); err != nil {
			out = append(out, activities.AccountProblemOf(fmt.Sprintf("spec.notify[%d].key", i), err))
		}
	}
	return out
}
