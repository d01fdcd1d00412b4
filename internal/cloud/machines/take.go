package machines

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// EnsureMachine implements cloud.Provider. It claims the first free machine that fits, and sends it nothing. Errors: Capacity, with
// the reasons why free machines do not fit.
func (p *Provider) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (out cloud.MachineResult, err error) {
	s := req.Spec
	op := "take a machine for group " + s.Owner.Group
	if s.ID == "" || s.Owner.Cluster.UID == "" {
		return out, fault.New(fault.Internal, op, "a machine needs an id and a cluster uid")
	}
	if !req.Create {
		claims, err := p.claims(ctx)
		if err != nil {
			return out, err
		}
		return p.keepOldest(ctx, named(claims, cloud.MachineRef{Owner: s.Owner, ID: s.ID}))
	}
	begun := time.Now()
	err = p.inTurn(ctx, func() error {
		for since := begun.Add(-surveyLife); ; {
			out, err = p.take(ctx, op, req, since)
			switch {
			case fault.Is(err, fault.Capacity) && since.Before(begun): // no refusal rests on an earlier look
				since = begun
			case !fault.Is(err, fault.Conflict):
				return err
			}
		}
	})
	return out, err
}

// take makes one attempt. Errors: Conflict when another process has written the claim first.
func (p *Provider) take(ctx context.Context, op string, req cloud.EnsureMachineRequest, since time.Time) (cloud.MachineResult, error) {
	s := req.Spec
	claims, err := p.claims(ctx)
	if err != nil {
		return cloud.MachineResult{}, err
	}
	if have := named(claims, cloud.MachineRef{Owner: s.Owner, ID: s.ID}); len(have) > 0 {
		return p.keepOldest(ctx, have)
	}
	offer, err := p.offer(ctx, claims, since)
	if err != nil {
		return cloud.MachineResult{}, err
	}
	fit, unfit := offer.judge(s.Owner.Cluster.Name, s.Flavor, []string{s.Zone}, req.Target)
	if len(fit) == 0 {
		unfit = append(unfit, unreturned(claims, s)...)
		return cloud.MachineResult{}, fault.New(fault.Capacity, op, "the pool has no free machine of flavor %q in zone %q%s", s.Flavor, s.Zone, reasons(unfit))
	}
	claim, err := p.store.PutClaim(ctx, newClaim(fit[0], s))
	if fault.Is(err, fault.Unavailable) {
		err = fault.Wrap(fault.Ambiguous, op, err)
	}
	if err != nil {
		return cloud.MachineResult{}, err
	}
	return cloud.MachineResult{Machine: new(machineOf(claim)), Created: true}, nil
}

func newClaim(c poolplan.Candidate, s cloud.MachineSpec) cluster.Claim {
	disk, _ := poolplan.SystemDisk(c.Entry, c.Hardware, c.Claim.Erased)
	out, now := c.Claim, time.Now().UTC()
	out.Identity, out.Name, out.MACs = c.Entry.Identity(), c.Entry.Name, macsOf(c.Hardware)
	out.State, out.Since, out.Note, out.Reserved = cluster.ClaimTaken, now, "", cluster.Reservation{}
	if s.Role == cluster.RoleWorker {
		out.Note = awaitsControlPlane
	}
	out.Use = cluster.MachineUse{
		Cluster: s.Owner.Cluster, Group: s.Owner.Group, Role: s.Role, MachineID: s.ID, Zone: s.Zone, Flavor: s.Flavor, Began: now,
		Address: c.Address, Disk: c.Hardware.DiskID(disk), Erase: c.Entry.Erase,
	}
	return out
}

func macsOf(h live.Hardware) (out []string) {
	for _, l := range h.Links {
		if l.MAC != "" {
			out = append(out, l.MAC)
		}
	}
	return out
}

// keepOldest returns the first of the claims of one machine id, and gives the others back. Two workers may each have claimed one.
func (p *Provider) keepOldest(ctx context.Context, claims []cluster.Claim) (out cloud.MachineResult, err error) {
	if len(claims) == 0 {
		return out, nil
	}
	for _, c := range claims[1:] {
		if _, err := p.release(ctx, c, nil); err != nil {
			return out, err
		}
		out.Removed++
	}
	out.Machine = new(machineOf(claims[0]))
	return out, nil
}

// offer is the machines of a pool that no cluster has.
type offer struct {
	trustNetwork bool
	free         []freeMachine
}

// freeMachine has the hardware of a machine, or why that is not known.
type freeMachine struct {
	poolplan.Candidate
	missing string
	// used says that it is still to be reset, so that its fingerprint cannot be known yet.
	used bool
	// namesakes are the clusters that have a node with its name.
	namesakes []string
}

// offer reads the free machines, unless they were read after since.
func (p *Provider) offer(ctx context.Context, claims []cluster.Claim, since time.Time) (offer, error) {
	pool, err := p.pool(ctx)
	if err != nil {
		return offer{}, err
	}
	out := offer{trustNetwork: pool.Spec.TrustNetwork}
	claimOf, used := map[string]cluster.Claim{}, map[string]bool{}
	for _, c := range claims {
		claimOf[c.MAC] = c
		for _, mac := range append([]string{c.MAC}, c.MACs...) {
			used[mac] = used[mac] || !c.Free()
		}
	}
	free := slices.DeleteFunc(slices.Clone(pool.Spec.Machines), func(m cluster.PoolMachine) bool { return used[m.Identity().MAC] })
	// The addresses of used machines are read only if a free one is not at its own.
	seen, err := p.survey(ctx, cluster.Pool{Spec: cluster.PoolSpec{Machines: free}}, since)
	if err == nil && slices.ContainsFunc(free, func(m cluster.PoolMachine) bool { return !seen[m.Address].is(m.Identity()) }) {
		seen, err = p.survey(ctx, pool, since)
	}
	for _, m := range free {
		f := freeMachine{Candidate: poolplan.Candidate{Entry: m, Claim: claimOf[m.Identity().MAC]}, namesakes: namesakes(claims, m.Name)}
		s := seen[m.Address]
		for i := 0; !s.is(m.Identity()) && i < len(pool.Spec.Machines); i++ {
			if other := seen[pool.Spec.Machines[i].Address]; other.is(m.Identity()) {
				s = other
			}
		}
		if f.Hardware, f.Address = s.hardware, s.address; !s.is(m.Identity()) {
			f.missing = s.instead(m.Identity())
		}
		out.free = append(out.free, f)
	}
	return out, err
}

// judge returns the machines of a flavor that a group can take in one of some zones, and why it cannot take the others.
func (o offer) judge(clusterName, flavor string, zones []string, t cloud.Target) (fit []poolplan.Candidate, unfit []string) {
	for _, f := range o.free {
		if f.Entry.Flavor != flavor || f.Entry.Zone != "" && !slices.Contains(zones, f.Entry.Zone) {
			continue
		}
		why := cmp.Or(f.missing, f.withheld(clusterName, t.Group, time.Now()))
		if why == "" {
			why = f.Unfit(requester(clusterName, t, o.trustNetwork || f.used), time.Now())
		}
		if why == "" {
			fit = append(fit, f.Candidate)
		} else {
			unfit = append(unfit, f.Entry.Name+": "+why)
		}
	}
	return fit, unfit
}

func requester(clusterName string, t cloud.Target, trustNetwork bool) poolplan.Requester {
	return poolplan.Requester{Cluster: clusterName, Pinned: t.Pinned, Subnet: t.Subnet, Admins: t.Admins, TrustNetwork: trustNetwork}
}

// mostReasons limits the machines that a message describes.
const mostReasons = 3

// reasons continues a sentence about a lack of machines.
func reasons(unfit []string) string {
	if len(unfit) == 0 {
		return ""
	}
	out := " that it can use. " + strings.Join(unfit[:min(len(unfit), mostReasons)], ". ")
	if more := len(unfit) - mostReasons; more > 0 {
		out += fmt.Sprintf(". %d more cannot be used", more)
	}
	return out
}
