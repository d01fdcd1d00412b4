package world

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// cloudState is what the cloud has besides machines, resources and images.
type cloudState struct {
	// speed divides the times of the cloud and the waits of its provider.
	speed time.Duration
	// disturb returns what happens to a request, "" for nothing. It is called with the world's lock, and may be nil.
	disturb func(request) cloudtest.Effect
	// misplaced are the machines in another zone than the requested one.
	misplaced []*machine
	// revoked is a reference to credentials that it refuses, and soldOut a flavor or zone without capacity.
	revoked, soldOut string
	refusals         Refusals
	// checkTime is how long a load balancer needs to find a new member healthy.
	checkTime time.Duration
	// credentials are the names of those that were created for clusters.
	credentials []string
}

// SetSpeed divides the times of the cloud, of boots and of answers, for a test in real time. It must be the first call.
func (w *World) SetSpeed(n time.Duration) { w.cloud.speed = n }

// scaled returns a time at that speed.
func (w *World) scaled(d time.Duration) time.Duration { return d / w.cloud.speed }

// Clouds returns one account of a cloud, whatever the credentials. It has the properties of cloudscale.ch, or those of AWS for a spec that
// names it. Each call returns the provider of another process.
func (w *World) Clouds() activities.Clouds {
	return account{w: w, accepted: &inventory.Accepted{}}.of(cloudscaleCH())
}

func (a account) of(v *vendor) account {
	a.vendor = v
	a.Inventory = a.newInventory()
	return a
}

type account struct {
	w      *World
	vendor *vendor
	// translates says that machines cannot see their public addresses.
	translates bool
	// accepted are the machines whose deletion the cloud has accepted from this process.
	accepted *inventory.Accepted
	*inventory.Inventory[struct{}]
}

var _ interface {
	cloud.Provider
	cloud.Images
	cloud.Infrastructure
	cloud.Comparer
	cloud.DiskSizer
	cloud.PrivatePath
} = account{}

func (a account) Open(_ context.Context, c cluster.Cloud) (cloud.Provider, string, error) {
	a.w.mu.Lock()
	revoked := a.w.cloud.revoked
	a.w.mu.Unlock()
	if revoked != "" && c.Credentials == revoked {
		return nil, "", fault.New(fault.Unauthorized, "open the account", "the credentials were revoked")
	}
	if c.Provider == "aws" {
		return withRoles{a.of(amazon())}, "aws", nil
	}
	k, _ := catalog.Named(c.Provider)
	if a.translates = k.Translates; len(k.Defaults.Controller.Files) > 0 {
		return issuer{a, c.Credentials}, "account", nil
	}
	return a, "account", nil
}

func (a account) Capabilities() cloud.Capabilities {
	c := a.vendor.Capabilities()
	for _, d := range []*time.Duration{&c.Settle, &c.AbsenceWindow, &c.CreateTimeout, &c.PostWindow, &c.Poll} {
		*d = a.w.scaled(*d)
	}
	return c
}

var flavors = []cloud.Flavor{
	{Name: "flex-16-8", VCPUs: 8, MemoryMiB: 16 << 10, Arch: "amd64"},
	{Name: "flex-4-2", VCPUs: 2, MemoryMiB: 4 << 10, Arch: "amd64"},
	{Name: "flex-8-4", VCPUs: 4, MemoryMiB: 8 << 10, Arch: "amd64"},
	{Name: "t3.large", VCPUs: 2, MemoryMiB: 8 << 10, Arch: "amd64"},
	{Name: "t3.medium", VCPUs: 2, MemoryMiB: 4 << 10, Arch: "amd64"},
}

func (a account) Flavors(ctx context.Context) (out []cloud.Flavor, err error) {
	err = a.read(ctx, func() error {
		out = slices.DeleteFunc(slices.Clone(flavors), func(f cloud.Flavor) bool { return !strings.HasPrefix(f.Name, a.vendor.flavors) })
		for i := range out {
			out[i].Zones = a.vendor.zones
		}
		return nil
	})
	return out, err
}
