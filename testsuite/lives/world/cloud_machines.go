package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/catalog"
)

// Times of machines.
const (
	createTime = 2 * time.Second
	// lateCreateTime is that of a create without an answer. It is less than the provider's Settle.
	lateCreateTime = 20 * time.Second
	startTime      = 10 * time.Second
	deleteTime     = 6 * time.Second
)

// noConfig is that of a machine whose user data is no machine config. The cloud starts it, and Talos never answers.
var noConfig = &config{}

// listed is a machine as a read has shown it.
type listed struct {
	cloud.Machine
	misplaced bool
}

// shown returns a machine as a read shows it. cloudscale.ch has one status for machines that are created and that are deleted.
func (m *machine) shown() cloud.Machine {
	out, b := m.Machine, m.built
	out.Details = cloud.MachineDetails{Known: true, Spot: b.Spot, InPlacementGroup: b.Placed, Networks: b.Networks}
	if !m.hidesDisk {
		out.Details.DiskGiB, out.Details.DataGiB = b.DiskGiB, b.DataGiB
	}
	if out.State == cloud.MachineDeleting {
		out.State = cloud.MachineCreating
	}
	return out
}

// list returns the machines of an owner, oldest first.
func (a account) list(ctx context.Context, owner cloud.Owner) (out []listed, err error) {
	const op = "list machines"
	if owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, op, "the owner has no cluster uid")
	}
	err = a.send(ctx, request{op: op, call: cloudtest.ListMachines}, func(e cloudtest.Effect) error {
		for _, m := range a.w.existing() {
			hidden := e == cloudtest.Hidden || e == cloudtest.Stale && time.Since(m.CreatedAt) < a.Capabilities().Settle
			if m.of(owner) && !hidden {
				out = append(out, listed{m.shown(), slices.Contains(a.w.cloud.misplaced, m)})
			}
		}
		return nil
	})
	return out, err
}

// SetDiskSizes makes a request only where lists lack them.
func (a account) SetDiskSizes(ctx context.Context, machines []cloud.Machine) error {
	if !a.vendor.isAWS {
		return nil
	}
	return a.read(ctx, func() error {
		for _, m := range a.w.existing() {
			if i := slices.IndexFunc(machines, func(of cloud.Machine) bool { return of.Ref == m.Ref }); i >= 0 {
				machines[i].Details.DiskGiB, machines[i].Details.DataGiB = m.built.DiskGiB, m.built.DataGiB
			}
		}
		return nil
	})
}

// find lists the machines with an identity, oldest first.
func (a account) find(ctx context.Context, ref cloud.MachineRef) ([]listed, error) {
	if ref.ID == "" {
		return nil, fault.New(fault.Internal, "find a machine", "it has no id")
	}
	all, err := a.list(ctx, ref.Owner)
	return slices.DeleteFunc(all, func(m listed) bool { return m.Ref.ID != ref.ID }), err
}

// get reads a machine by the cloud's id.
func (a account) get(ctx context.Context, ref cloud.MachineRef) (out cloud.Machine, err error) {
	op := "read machine " + ref.ID
	err = a.send(ctx, request{op: op, call: cloudtest.ReadMachine}, func(cloudtest.Effect) error {
		m := a.w.byCloudID(ref.Cloud)
		if m == nil {
			gone := fault.New(fault.NotFound, op, "there is none")
			if was := firstOf(a.w.machines, func(m *machine) bool { return m.Ref.Cloud == ref.Cloud && m.Refusal.Kind != "" }); was != nil {
				gone.Err = was.Refusal
			}
			return gone
		}
		if m.Ref.ID != ref.ID || !m.of(ref.Owner) {
			return fault.New(fault.Conflict, op, "%s has the tags of another one", ref.Cloud)
		}
		out = m.shown()
		return nil
	})
	return out, err
}

func (a account) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	if ref.Cloud != "" {
		return a.get(ctx, ref)
	}
	found, err := a.find(ctx, ref)
	if err != nil {
		return cloud.Machine{}, err
	}
	if len(found) == 0 {
		return cloud.Machine{}, fault.New(fault.NotFound, "read machine "+ref.ID, "there is none")
	}
	return found[0].Machine, nil
}

// ListMachines shows a deletion only to the process that has requested it.
func (a account) ListMachines(ctx context.Context, owner cloud.Owner) (out []cloud.Machine, err error) {
	all, err := a.list(ctx, owner)
	if err != nil {
		return nil, err
	}
	for _, m := range all {
		if a.accepted.Has(m.Ref.Cloud) {
			m.State = cloud.MachineDeleting
		}
		out = append(out, m.Machine)
	}
	slices.SortFunc(out, cloud.CompareMachines)
	return out, nil
}

// EnsureMachine searches and then creates, as a provider does.
func (a account) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (out cloud.MachineResult, err error) {
	op := "create machine " + req.Spec.Name
	if req.Create {
		if err := req.Valid(op, a.Capabilities()); err != nil {
			return out, err
		}
	}
	found, err := a.find(ctx, cloud.MachineRef{Owner: req.Spec.Owner, ID: req.Spec.ID})
	switch {
	case err != nil || len(found) == 0 && !req.Create:
		return out, err
	case len(found) == 0:
		return a.create(ctx, op, req)
	}
	keep := slices.IndexFunc(found, func(m listed) bool { return !m.misplaced })
	for i, m := range found {
		if i == keep {
			continue
		}
		if err := a.remove(ctx, m.Machine); err != nil {
			return out, err
		}
		out.Removed++
	}
	if keep < 0 {
		return out, fault.New(fault.Conflict, op, "it is in another zone, and is being deleted")
	}
	out.Machine = &found[keep].Machine
	return out, nil
}

// create sends a create. It takes effect later, also if its caller is gone by then.
func (a account) create(ctx context.Context, op string, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	var made cloud.Machine
	err := a.send(ctx, request{op, req.Spec.Name, httpcall.Create, cloudtest.CreateMachine}, func(e cloudtest.Effect) error {
		m, err := a.build(op, req)
		if err != nil {
			return err
		}
		takes, by := createTime/2, callerOf(ctx)
		switch e {
		case cloudtest.Late:
			takes = lateCreateTime
		case cloudtest.WrongZone:
			m.Zone, a.w.cloud.misplaced = "elsewhere", append(a.w.cloud.misplaced, m)
		}
		made = m.shown()
		a.w.after(a.w.scaled(takes), func() { a.w.add(by, m) })
		return nil
	})
	if err != nil {
		return cloud.MachineResult{}, err
	}
	if made.Zone != req.Spec.Zone {
		_ = a.remove(ctx, made) // or else the next search does
		return cloud.MachineResult{}, fault.New(fault.Internal, op, "the cloud has created it in the zone %s", made.Zone)
	}
	return cloud.MachineResult{Machine: &made, Created: true}, nil
}

// build returns the machine of a request.
func (a account) build(op string, req cloud.EnsureMachineRequest) (*machine, error) {
	s := req.Spec
	image := a.image(func(i *image) bool { return i.ID == s.ImageID && i.State == cloud.ImageReady })
	if image == nil {
		return nil, noImage(op)
	}
	if out := a.w.cloud.soldOut; out != "" && (s.Flavor == out || s.Zone == out) {
		return nil, fault.New(fault.Capacity, op, "%s is sold out", out)
	}
	if len(s.Networks) > 0 && a.vendor.isAWS {
		return nil, fault.New(fault.Invalid, op, "machines of this cloud are attached to subnets, not to networks")
	}
	n := a.w.next()
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", n)
	public := publicAddress(n)
	if s.Private {
		public = ""
	}
	translated := a.translates && public != "" && !a.w.faults[SharedPublicNetwork]
	if translated && req.UserDataFor != nil {
		var err error
		if req.UserData, err = req.UserDataFor(public); err != nil {
			return nil, err
		}
	}
	first, err := a.w.configs.parse(a.vendor.unpack(req.UserData))
	if err != nil {
		first = noConfig
	}
	return &machine{
		Machine: cloud.Machine{
			Ref: cloud.MachineRef{Owner: s.Owner, ID: s.ID, Cloud: id}, Name: s.Name, ProviderID: a.Capabilities().ProviderIDPrefix + id,
			Role: s.Role, Zone: s.Zone, Flavor: s.Flavor, ImageID: s.ImageID, State: cloud.MachineCreating, CreatedAt: time.Now(),
			Public: public, Private: fmt.Sprintf("10.0.%d.%d", n/254, 1+n%254),
		},
		translated: translated,
		built: Built{
			DiskGiB: s.DiskGiB, DataGiB: s.AllDataGiB(), Spot: s.Spot, Placed: s.PlacementGroup != "" && !a.w.faults[PlacementIgnored],
			Networks: strings.Join(s.Networks, " "), Tags: fmt.Sprint(s.Tags),
			Role: roleOf(s.Owner.Cluster, s.Role, cloud.TagValue(s.Params, catalog.MachineRoles)),
		},
		hidesDisk: a.vendor.isAWS, dataDisks: map[bool][]int{true: s.DataGiB}[a.vendor.isAWS],
		ephemeral: a.vendor.isAWS && public != "",
		node:      node{system: image.system, first: first, booted: first, active: first, saved: first, pulled: map[string]bool{}},
	}, nil
}

func (w *World) add(by Caller, m *machine) {
	w.machines = append(w.machines, m)
	if m.controlPlane() {
		w.planes = append(w.planes, m)
	}
	w.note(by, Created, m)
	w.onlyMachine(m)
	m.hangs, m.cutOff = w.hangs.take(m.Name), w.takeCutOff(m.Name)
	w.later(m, w.scaled(startTime), func() { w.start(m) })
}

// DeleteMachine deletes all machines with the identity. A list may be outdated, so it also reads the one with the cloud's id.
func (a account) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	found, err := a.find(ctx, ref)
	if err != nil {
		return false, err
	}
	if ref.Cloud != "" && !a.accepted.Has(ref.Cloud) && !slices.ContainsFunc(found, func(m listed) bool { return m.Ref.Cloud == ref.Cloud }) {
		switch m, err := a.get(ctx, ref); {
		case err == nil:
			found = append(found, listed{Machine: m})
		case !fault.Is(err, fault.NotFound):
			return false, err
		}
	}
	var first error
	for _, m := range found {
		if a.accepted.Has(m.Ref.Cloud) {
			continue
		}
		if err := a.remove(ctx, m.Machine); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		a.accepted.Add(m.Ref.Cloud)
	}
	return len(found) == 0, first
}

// remove requests the deletion of a machine. The cloud refuses while the machine is being created or deleted.
func (a account) remove(ctx context.Context, which cloud.Machine) error {
	r := request{"delete machine " + which.Name, which.Name, httpcall.Remove, cloudtest.DeleteMachine}
	return a.send(ctx, r, func(cloudtest.Effect) error {
		m := a.w.byCloudID(which.Ref.Cloud)
		if m == nil {
			return nil
		}
		if m.shown().State == cloud.MachineCreating {
			return a.w.refusal(r, cloudtest.Busy)
		}
		a.w.stops(ctx, Deleted, m)
		a.w.keepsData(ctx, m)
		a.w.halt(m)
		m.State = cloud.MachineDeleting
		a.w.after(a.w.scaled(deleteTime), func() { m.gone = true })
		return nil
	})
}

// reaches reports whether the worker's connections to an address arrive at a machine.
func (w *World) reaches(m *machine, address string) bool {
	return address != "" && (address == m.Public || address == m.Private && !w.faults[NoRoute]) && !m.isCutOff()
}

func (w *World) existing() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.gone })
}

// byCloudID returns a machine that exists, or nil.
func (w *World) byCloudID(id string) *machine {
	return firstOf(w.machines, func(m *machine) bool { return !m.gone && m.Ref.Cloud == id })
}

// firstOf returns the first of all for which a condition holds, or nil.
func firstOf[T any](all []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return nil
}
