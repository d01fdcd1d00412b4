package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// Times of the cloud.
const (
	createTime = 2 * time.Second
	// lateCreateTime is that of a create without an answer. It is less than the provider's Settle.
	lateCreateTime = 20 * time.Second
	startTime      = 10 * time.Second
	deleteTime     = 6 * time.Second
)

// Clouds returns one account of a cloud with the properties of cloudscale.ch, whatever the credentials.
func (w *World) Clouds() activities.Clouds { return account{w} }

type account struct{ w *World }

var _ interface {
	cloud.Provider
	cloud.Images
	cloud.Infrastructure
	cloud.Comparer
} = account{}

func (a account) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return a, "account", nil
}

func (account) Capabilities() cloud.Capabilities {
	c := catalog.Cloudscale()
	return cloudscale.DefaultWaits().In(cloud.Capabilities{
		Idempotency: cloud.TagScan, UserDataMax: c.UserDataMax, SpreadLimit: c.SpreadLimit,
		ProviderIDPrefix: c.Specifics.ProviderIDPrefix(), TalosPlatform: c.Specifics.Platform, ImageFormat: "qcow2",
	})
}

func (a account) read(ctx context.Context, f func() error) error {
	return a.w.read(ctx, a.unlessAway(f))
}

func (a account) write(ctx context.Context, f func() error) error {
	return a.w.write(ctx, a.unlessAway(f))
}

func (a account) unlessAway(f func() error) func() error {
	return func() error {
		if a.w.faults[CloudAway] {
			return fault.New(fault.Unavailable, "call the cloud", "connection refused")
		}
		return f()
	}
}

var flavors = []cloud.Flavor{
	{Name: "flex-16-8", VCPUs: 8, MemoryMiB: 16 << 10, Arch: "amd64"},
	{Name: "flex-4-2", VCPUs: 2, MemoryMiB: 4 << 10, Arch: "amd64"},
	{Name: "flex-8-4", VCPUs: 4, MemoryMiB: 8 << 10, Arch: "amd64"},
}

func (a account) Flavors(ctx context.Context) (out []cloud.Flavor, err error) {
	err = a.read(ctx, func() error {
		out = slices.Clone(flavors)
		return nil
	})
	return out, err
}

// EnsureMachine searches and then creates, as a provider does. A create takes effect later, also if its caller is gone by then.
func (a account) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (out cloud.MachineResult, err error) {
	op := "create machine " + req.Spec.Name
	var m *machine
	lost := false
	err = a.read(ctx, func() (err error) {
		if found := a.find(cloud.MachineRef{Owner: req.Spec.Owner, ID: req.Spec.ID}); found != nil {
			out.Machine = new(found.Machine)
			return nil
		}
		if !req.Create {
			return nil
		}
		if m, err = a.build(op, req); err != nil {
			return err
		}
		takes, by := createTime/2, callerOf(ctx)
		if lost = a.w.faults[CreatesUnanswered]; lost {
			takes = lateCreateTime
		}
		out = cloud.MachineResult{Machine: new(m.Machine), Created: true}
		a.w.after(takes, func() { a.w.add(by, m) })
		return nil
	})
	if m != nil && (sleep(ctx, createTime) != nil || lost) {
		return cloud.MachineResult{}, fault.New(fault.Ambiguous, op, "no answer")
	}
	return out, err
}

// build returns the machine of a request.
func (a account) build(op string, req cloud.EnsureMachineRequest) (*machine, error) {
	s := req.Spec
	if err := req.Valid(op, a.Capabilities()); err != nil {
		return nil, err
	}
	if a.w.faults[NoCapacity] {
		return nil, fault.New(fault.Capacity, op, "no host has room for it")
	}
	image := a.image(func(i *image) bool { return i.ID == s.ImageID && i.State == cloud.ImageReady })
	if image == nil {
		return nil, &fault.Error{Kind: fault.Invalid, Op: op, Message: "there is no image " + s.ImageID, Reason: fault.ImageMissing}
	}
	first, err := a.w.configs.parse(req.UserData)
	if err != nil {
		return nil, err
	}
	n := a.w.next()
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", n)
	public := fmt.Sprintf("192.0.2.%d", 1+n%254)
	if s.Private {
		public = ""
	}
	return &machine{
		Machine: cloud.Machine{
			Ref: cloud.MachineRef{Owner: s.Owner, ID: s.ID, Cloud: id}, Name: s.Name, ProviderID: a.Capabilities().ProviderIDPrefix + id,
			Role: s.Role, Zone: s.Zone, Flavor: s.Flavor, ImageID: s.ImageID, State: cloud.MachineCreating, CreatedAt: time.Now(),
			Public: public, Private: fmt.Sprintf("10.0.0.%d", 1+n%254),
		},
		node: node{system: image.system, first: first, booted: first, active: first, saved: first, pulled: map[string]bool{}},
	}, nil
}

// reaches reports whether the worker's connections to an address arrive at a machine.
func (w *World) reaches(m *machine, address string) bool {
	return address != "" && (address == m.Public || address == m.Private && !w.faults[NoRoute])
}

func (w *World) add(by Caller, m *machine) {
	w.machines = append(w.machines, m)
	w.note(by, Created, m)
	w.onlyMachine(m)
	w.later(m, startTime, func() {
		m.State = cloud.MachineRunning
		w.restart(m)
	})
}

// find returns the oldest machine with an identity, or nil.
func (a account) find(ref cloud.MachineRef) *machine {
	for _, m := range a.w.existing() {
		if m.Ref.ID == ref.ID && m.of(ref.Owner) && (ref.Cloud == "" || ref.Cloud == m.Ref.Cloud) {
			return m
		}
	}
	return nil
}

func (a account) GetMachine(ctx context.Context, ref cloud.MachineRef) (out cloud.Machine, err error) {
	err = a.read(ctx, func() error {
		m := a.find(ref)
		if m == nil {
			return fault.New(fault.NotFound, "read machine "+ref.ID, "there is none")
		}
		out = m.Machine
		return nil
	})
	return out, err
}

func (a account) ListMachines(ctx context.Context, owner cloud.Owner) (out []cloud.Machine, err error) {
	err = a.read(ctx, func() error {
		for _, m := range a.w.existing() {
			if m.of(owner) {
				out = append(out, m.Machine)
			}
		}
		return nil
	})
	slices.SortFunc(out, cloud.CompareMachines)
	return out, err
}

func (a account) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (gone bool, err error) {
	err = a.write(ctx, func() error {
		m := a.find(ref)
		if gone = m == nil; gone || m.State == cloud.MachineDeleting {
			return nil
		}
		a.w.stops(ctx, Deleted, m)
		a.w.keepsData(ctx, m)
		a.w.halt(m)
		m.State = cloud.MachineDeleting
		a.w.after(deleteTime, func() { m.gone = true })
		return nil
	})
	return gone, err
}

func (w *World) existing() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.gone })
}
