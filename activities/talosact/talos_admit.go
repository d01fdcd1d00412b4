package talosact

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AdminsInput names a cluster and its next administrators.
type AdminsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Cloud replaces that of the record, whose credentials may have been exchanged.
	Cloud  cluster.Cloud  `json:"cloud"`
	Admins cluster.Admins `json:"admins"`
}

// Access says how a worker reaches the nodes of a cluster.
type Access struct {
	// Closed says that AdmitAdministrators has something to try: no control plane answers, or a silent node answers through one.
	Closed bool `json:"closed,omitempty"`
	// Relayed says that it is the latter.
	Relayed bool `json:"relayed,omitempty"`
	// LockedOut is the result of reach.IsLockedOut.
	LockedOut bool `json:"lockedOut,omitempty"`
}

// firewalls are those of the machines of a cluster that run.
type firewalls struct {
	*Talos
	rec      cluster.Record
	bundle   secrets.Value
	provider cloud.Provider
	// spec is the recorded one with the next administrators.
	spec                       cluster.Spec
	running, answering, silent []cloud.Machine
}

// readFirewalls asks each machine.
func readFirewalls(ctx context.Context, a *Talos, in AdminsInput) (f *firewalls, err error) {
	f = &firewalls{Talos: a}
	if f.rec, f.bundle, err = activities.OpenCluster(ctx, a.Store, in.Ref); err != nil {
		return nil, err
	}
	if f.provider, _, err = a.Clouds.Open(ctx, in.Cloud); err != nil {
		return nil, err
	}
	if f.running, err = reach.RunningMachines(ctx, f.provider, in.Ref); err != nil {
		return nil, err
	}
	f.spec = f.rec.Spec.WithAdmins(in.Admins)
	// If these are silent, the others would take minutes to tell the same.
	if f.answering, f.silent = reach.SplitSilent(ctx, a.Machines, f.bundle, planesAmong(f.running)); len(f.answering) > 0 {
		f.answering, f.silent = reach.SplitSilent(ctx, a.Machines, f.bundle, f.running)
	}
	return f, ctx.Err()
}

func planesAmong(machines []cloud.Machine) []cloud.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m cloud.Machine) bool { return m.Role != cluster.RoleControlPlane })
}

func nodeAt(m cloud.Machine, address string) cluster.NodeAddress {
	return cluster.NodeAddress{MachineID: m.Ref.ID, Name: m.Name, Address: address, Private: m.Private}
}

// through returns a context for calls that go through the control plane at an address.
func (f *firewalls) through(ctx context.Context, address string) context.Context {
	r := live.Relay{Address: address}
	for _, m := range planesAmong(f.running) {
		r.Planes = append(r.Planes, m.Private)
	}
	return live.WithRelay(ctx, r)
}

// filtering returns the silent machines that answer through a control plane, and the context of such calls.
func (f *firewalls) filtering(ctx context.Context) (context.Context, []cloud.Machine) {
	planes := planesAmong(f.answering)
	if len(planes) == 0 {
		return ctx, nil
	}
	ctx = f.through(ctx, planes[0].Address())
	answers := make([]bool, len(f.silent))
	_ = attempt.Each(f.silent, func(i int, m cloud.Machine) error { // the others are dead
		answers[i] = activities.Identify(ctx, f.Machines, f.bundle, nodeAt(m, m.Private)) == nil
		return nil
	})
	var out []cloud.Machine
	for i, m := range f.silent {
		if answers[i] {
			out = append(out, m)
		}
	}
	return ctx, out
}

func (f *firewalls) hasNoRelay() bool { return len(f.answering) == 0 && len(f.silent) > 0 }

func (f *firewalls) isLockedOut(ctx context.Context) bool {
	return f.hasNoRelay() && reach.IsLockedOut(ctx, f.Machines, f.rec, f.bundle, f.running)
}

// CheckAccess finds out whether the firewalls of nodes keep this worker out. It changes nothing.
func (a *Talos) CheckAccess(ctx context.Context, in AdminsInput) (Access, error) {
	defer attempt.Heartbeat(ctx, "asking the nodes")()
	f, err := readFirewalls(ctx, a, in)
	if err != nil {
		return Access{}, err
	}
	_, filtering := f.filtering(ctx)
	relayed := len(filtering) > 0
	return Access{Closed: relayed || f.hasNoRelay() && plan.HasWayIn(f.rec.Spec), Relayed: relayed, LockedOut: f.isLockedOut(ctx)}, ctx.Err()
}

// AdmitAdministrators adds ranges to the firewalls of the nodes that do not answer this worker, without a reboot and without another change.
// It reaches them through a control plane. If none answers, the load balancer forwards the machine API until one does, or for the time in
// which a machine starts. Nodes that stay silent are left alone. Safe to repeat.
func (a *Talos) AdmitAdministrators(ctx context.Context, in AdminsInput) (Access, error) {
	defer attempt.Heartbeat(ctx, "adding the new ranges to the firewalls of nodes")()
	f, err := readFirewalls(ctx, a, in)
	if err != nil {
		return Access{}, err
	}
	// An earlier attempt may have left one, with other members and ranges.
	if err := reach.RemoveTalosListener(ctx, f.provider, f.rec, a.Timing.Poll); err != nil {
		return Access{}, err
	}
	if forwarder, ok := f.provider.(cloud.TalosForwarder); ok && f.hasNoRelay() && plan.HasWayIn(f.rec.Spec) {
		if err := f.admitByListener(ctx, forwarder); err != nil {
			return Access{}, err
		}
		if f, err = readFirewalls(ctx, a, in); err != nil {
			return Access{}, err
		}
	}
	relayed, filtering := f.filtering(ctx)
	if err := attempt.Each(filtering, func(_ int, m cloud.Machine) error { return f.admit(relayed, m) }); err != nil {
		return Access{}, err
	}
	return Access{LockedOut: f.isLockedOut(ctx)}, f.awaitAny(ctx, filtering, len(filtering))
}

// removalTime limits the removal of a listener after its activity has ended. A sweep does the rest.
const removalTime = 2 * time.Minute

// admitByListener admits the administrators on control planes, of which one is enough.
func (f *firewalls) admitByListener(ctx context.Context, forwarder cloud.TalosForwarder) (err error) {
	infra, ok := f.provider.(cloud.Infrastructure)
	if !ok {
		return nil
	}
	req := cloud.TalosListenerRequest{Allowed: f.spec.Network.AdminCIDRs}
	req.Owner = cloud.Owner{Cluster: f.rec.Ref}
	if req.Have, err = infra.ListResources(ctx, req.Owner); err != nil || infra.EndpointHost(req.Have) == "" {
		return err
	}
	for _, m := range f.silent {
		req.Members = append(req.Members, cloud.Member{MachineID: m.Ref.ID, Name: m.Name, Address: m.Private})
	}
	// Sweeps look for a listener while the record has such ranges.
	_, err = activities.SwapRecord(ctx, f.Store, time.Now, f.rec.Ref, func(rec *cluster.Record) (bool, error) {
		lacks := len(rec.Former.Admins) == 0
		if lacks {
			rec.Former.Admins = req.Allowed
		}
		return lacks, nil
	})
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removalTime)
		defer cancel()
		err = cmp.Or(err, reach.RemoveTalosListener(ctx, f.provider, f.rec, f.Timing.Poll))
	}()
	relayed, until := f.through(ctx, infra.EndpointHost(req.Have)), time.Now().Add(f.Timing.Running)
	var admitted []cloud.Machine
	err = attempt.Poll(ctx, "reach a control plane through the load balancer", f.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		err := forwarder.EnsureTalosListener(ctx, req) // each time, since a sweep may remove it
		if fault.Is(err, fault.Ambiguous) {
			err = fault.Wrap(fault.NotYet, "forward the Talos API", err)
		}
		if err != nil {
			return false, "it does not forward the Talos API yet", err
		}
		for _, m := range f.silent {
			switch err := f.admit(relayed, m); {
			case err == nil:
				admitted = append(admitted, m)
			case fault.Is(err, fault.Invalid, fault.Internal):
				return false, "", err
			}
		}
		return len(admitted) > 0 || time.Now().After(until), "none answers", nil
	})
	return cmp.Or(err, f.awaitAny(ctx, admitted, 1))
}

// awaitAny gives the firewalls of some machines a while, until a number of them answer. Talos confirms a config before it has acted on it.
func (f *firewalls) awaitAny(ctx context.Context, machines []cloud.Machine, n int) error {
	if len(machines) == 0 {
		return nil
	}
	until := time.Now().Add(f.Timing.Settle())
	return attempt.Poll(ctx, "wait for the firewalls of nodes", f.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		answering, silent := reach.SplitSilent(ctx, f.Machines, f.bundle, machines)
		machines, n = silent, n-len(answering)
		return n <= 0 || time.Now().After(until), "they do not answer yet", nil
	})
}

// admit adds the ranges to the running config of a machine, in a context with a relay.
func (f *firewalls) admit(relayed context.Context, m cloud.Machine) error {
	config, differs, err := f.edited(relayed, nodeAt(m, m.Private), nil)
	if err != nil || !differs {
		return err
	}
	return f.Machines.Apply(relayed, f.bundle, m.Private, config, false)
}

// edited returns the config that a node runs, with the next administrators and without some former ranges.
func (f *firewalls) edited(ctx context.Context, n cluster.NodeAddress, former []string) (config secrets.Value, differs bool, err error) {
	if err := activities.Identify(ctx, f.Machines, f.bundle, n); err != nil {
		return config, false, err
	}
	running, err := f.Machines.Config(ctx, f.bundle, n.Address)
	if err != nil {
		return config, false, err
	}
	config, err = f.Configs.WithAdmins(running, f.spec, former)
	return config, config.RevealString() != running.RevealString(), err
}

// ReplaceAdministrators gives the nodes that answer exactly these administrators, without a reboot and without another change. The first
// one tries that for a limited time. Safe to repeat. Errors: Unsafe if the ranges lock this worker out; no node keeps them then.
func (a *Talos) ReplaceAdministrators(ctx context.Context, in AdminsInput) error {
	defer attempt.Heartbeat(ctx, "removing the previous ranges from the firewalls of nodes")()
	f, err := readFirewalls(ctx, a, in)
	if err != nil {
		return err
	}
	former, proven := activities.FormerAdmins(f.rec, f.spec), false
	for _, m := range f.answering {
		n := nodeAt(m, m.Address())
		config, differs, err := f.edited(ctx, n, former)
		if err == nil && differs && !proven {
			proven, err = true, f.try(ctx, n, config)
		}
		if err == nil && (differs || !attempt.CalledBefore(ctx).IsZero()) { // an earlier attempt may have begun a trial
			err = a.Machines.Apply(ctx, f.bundle, n.Address, config, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// try returns nil if a node answers with a config that it takes back unless Apply follows.
func (f *firewalls) try(ctx context.Context, n cluster.NodeAddress, config secrets.Value) error {
	if err := f.Machines.Try(ctx, f.bundle, n.Address, config, trial); err != nil && !fault.Is(err, fault.Ambiguous) {
		return err
	} else if err != nil { // a lost answer proves nothing
		return fault.Wrap(fault.NotYet, "try the new ranges on "+n.Name, err)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(settlePolls * f.Timing.Poll):
	}
	err := activities.Identify(ctx, f.Machines, f.bundle, n)
	if fault.Is(err, fault.Unavailable) && ctx.Err() == nil {
		return fault.New(fault.Unsafe, "try the new ranges on "+n.Name, "they cut it off from this worker, so it rolls them back")
	}
	return err
}
