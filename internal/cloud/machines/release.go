package machines

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// mostResets is in how many boots a machine is reset. One that still has its config gets it from elsewhere, such as the user data of a VM.
const mostResets = 3

// DeleteMachine implements cloud.Provider. A machine is gone when it is free or dirty.
func (p *Provider) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	all, err := p.claimsFor(ctx, ref)
	if err != nil {
		return false, err
	}
	ref.Cloud = "" // duplicates go, too
	gone := true
	for _, c := range named(all, ref) {
		out, err := p.release(ctx, c, nil)
		if err != nil {
			return false, err
		}
		gone = gone && out.state != cluster.ClaimReleasing
	}
	return gone, nil
}

// released is the result of one step: the state of the claim, and whether the machine is one of cloud.Reconciled.Reset.
type released struct {
	state cluster.ClaimState
	reset bool
}

// release takes the next step to give a machine back. If another process has written the claim meanwhile, it is still releasing.
func (p *Provider) release(ctx context.Context, c cluster.Claim, drain cloud.Drainer) (released, error) {
	out, err := p.releaseOnce(ctx, c, drain)
	if fault.Is(err, fault.Conflict) {
		return released{state: cluster.ClaimReleasing}, nil
	}
	return out, err
}

func (p *Provider) releaseOnce(ctx context.Context, c cluster.Claim, drain cloud.Drainer) (out released, err error) {
	if c.Use.Sent.IsZero() {
		return p.free(ctx, c)
	}
	if c.State != cluster.ClaimReleasing && c.State != cluster.ClaimDirty {
		c.State, c.Since, c.Note = cluster.ClaimReleasing, time.Now().UTC(), ""
		if c, err = p.store.PutClaim(ctx, c); err != nil {
			return out, err
		}
	}
	bundle, err := p.store.Bundle(ctx, c.Use.Cluster)
	if err != nil {
		return out, err
	}
	// The pool only adds addresses and a new mainboard, and a cluster can be deleted without it. That of a group may be older than the record's.
	rec, _ := p.store.Record(ctx, c.Use.Cluster)
	pool, _ := p.store.Pool(ctx, cmp.Or(rec.Spec.Cloud.Pool, p.source))
	began := time.Now()
	seen, found := p.locate(ctx, bundle, pool, c)
	out.state = c.State
	switch h, use := seen.hardware, c.Use; {
	case ctx.Err() != nil:
		return out, fault.Wrap(fault.Unavailable, "read "+c.Name, ctx.Err())
	case !found && c.State == cluster.ClaimReleasing && began.After(silentUntil(c)):
		why := seen.instead(c.Identity)
		if seen.err == nil {
			why += "; if that is its new mainboard, correct its entry in the pool, and run: " + string(remedy.ApplyEdited(remedy.File))
		}
		return p.leaveDirty(ctx, c, why)
	case !found, h.Maintenance && use.Private == "" && began.Sub(use.Sent) < settle:
		return out, nil
	case h.Maintenance:
		if isInstalled(h) { // also if it has never been a member
			c.Erased = cmp.Or(use.Erase, c.Erased)
		}
		return p.free(ctx, c)
	}
	return p.reset(ctx, bundle, c, seen, drain)
}

// reset takes the next step with a machine that has answered with its identity and the certificate of its cluster. Talos accepts a reset
// during an installation or a reboot, and drops it.
func (p *Provider) reset(ctx context.Context, bundle secrets.Value, c cluster.Claim, seen sighting, drain cloud.Drainer) (released, error) {
	h, use, out := seen.hardware, c.Use, released{state: c.State}
	switch {
	case use.Copied && drain != nil:
		return p.leaveDirty(ctx, c, onlyCopied)
	case h.BootID == use.ResetBoot && seen.at.Sub(use.Reset) < settle, !isUp(h) && seen.at.Sub(use.Sent) < startTimeout:
		return out, nil
	case h.BootID != use.ResetBoot && use.Resets >= mostResets:
		return p.leaveDirty(ctx, c, "it has a config again after each reset; remove that from its user data or boot options, and reset it")
	}
	verdict, err := p.checkReset(ctx, c, seen)
	switch {
	case err != nil:
		return out, err
	case verdict.Refusal != "":
		return p.leaveDirty(ctx, c, "it "+verdict.Refusal)
	case c.State == cluster.ClaimDirty && drain != nil:
		if why := drain(ctx, machineOf(c)); why != "" {
			return p.leaveDirty(ctx, c, "it is back, and "+why)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if use.ResetBoot != h.BootID {
		c.Use.Resets++
	}
	c.Use.Reset, c.Use.ResetBoot, c.Use.Address, c.Note = time.Now().UTC(), h.BootID, seen.address, "it is being reset"
	if _, err = p.store.PutClaim(ctx, c); err != nil {
		return out, err
	}
	if isInstalled(h) {
		err = p.nodes.Reset(ctx, bundle, seen.address, h.BootID, verdict.Wipe...)
	} else { // Talos 1.14 repeats a failed installation for ever, and has the config only in its memory
		err = p.nodes.Reboot(ctx, bundle, seen.address, live.RebootDefault)
	}
	if unlessUnanswered(err) != nil {
		return out, fault.New(fault.Unavailable, "reset "+c.Name, "%s", fault.MessageOf(err))
	}
	out.reset = c.State == cluster.ClaimDirty
	return out, nil
}

func (p *Provider) leaveDirty(ctx context.Context, c cluster.Claim, why string) (out released, err error) {
	if c.State == cluster.ClaimDirty {
		_, err = p.note(ctx, c, why)
	} else {
		err = p.enter(ctx, c, cluster.ClaimDirty, why)
	}
	return released{state: cluster.ClaimDirty}, err
}

func (p *Provider) free(ctx context.Context, c cluster.Claim) (released, error) {
	_, err := p.store.PutClaim(ctx, c.Freed(time.Now()))
	return released{state: cluster.ClaimFree}, err
}

// silentUntil is for how long a machine that is given back may be silent. An installation and a reset end with a reboot.
func silentUntil(c cluster.Claim) time.Time {
	until := c.Since.Add(silentTimeout)
	began := c.Use.Reset
	if began.IsZero() && c.Use.Private == "" { // it has never been a member
		began = c.Use.Sent
	}
	if end := began.Add(startTimeout); end.After(until) {
		return end
	}
	return until
}

// Reconcile implements cloud.Pool.
func (p *Provider) Reconcile(ctx context.Context, owner cloud.Owner, addresses map[string]string, drain cloud.Drainer) (out cloud.Reconciled, err error) {
	claims, err := p.owned(ctx, owner)
	if err != nil {
		return out, err
	}
	results, errs := make([]released, len(claims)), make([]error, len(claims))
	concurrently(len(claims), func(i int) {
		switch c := claims[i]; {
		case c.State == cluster.ClaimReleasing || c.State == cluster.ClaimDirty:
			results[i], errs[i] = p.release(ctx, c, drain)
		case c.State == cluster.ClaimMember && addresses[c.Name] != "" && addresses[c.Name] != c.Use.Private:
			errs[i] = p.follow(ctx, c, addresses[c.Name])
		}
	})
	for i, r := range results {
		m := machineOf(claims[i])
		if r.reset {
			out.Reset = append(out.Reset, m)
		}
		switch r.state {
		case cluster.ClaimReleasing:
			out.Releasing = append(out.Releasing, m)
		case cluster.ClaimDirty:
			out.NotReset = append(out.NotReset, m)
		}
	}
	return out, cmp.Or(errs...)
}

// follow stores the new address of a member if the machine that answers there has its identity.
func (p *Provider) follow(ctx context.Context, c cluster.Claim, address string) error {
	bundle, err := p.store.Bundle(ctx, c.Use.Cluster)
	if err != nil {
		return err
	}
	dial := address
	if c.Use.Address != c.Use.Private { // it is dialled at another interface, or through NAT
		dial = c.Use.Address
	}
	pool, _ := p.pool(ctx) // it only knows of a new mainboard
	s := p.look(ctx, bundle, []string{dial})[0]
	if !s.is(c.Identity) && !p.hasNewBoard(ctx, pool, c, s) || s.hardware.Maintenance || !hasAddress(s.hardware, address) {
		return nil
	}
	c.Use.Address, c.Use.Private = dial, address
	_, err = p.store.PutClaim(ctx, c)
	return err
}
