package world

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// planner is the provider of cloudscale.ch, for what takes no request: its capabilities, plans and kinds of resources.
var planner = func() *cloudscale.Provider {
	p, err := cloudscale.New(cloudscale.Options{Token: secrets.NewValue([]byte("unused")), BaseURL: "https://cloud.invalid/"})
	if err != nil {
		panic(err)
	}
	return p
}()

// cloudState is what the cloud has besides machines, resources and images.
type cloudState struct {
	// speed divides the times of the cloud and the waits of its provider.
	speed time.Duration
	// disturb returns what happens to a request, "" for nothing. It is called with the world's lock, and may be nil.
	disturb func(request) cloudtest.Effect
	// misplaced are the machines in another zone than the requested one.
	misplaced []*machine
}

// scaled returns a time of the cloud at its speed.
func (w *World) scaled(d time.Duration) time.Duration { return d / w.cloud.speed }

// Clouds returns one account of a cloud with the properties of cloudscale.ch, whatever the credentials. Each call returns the
// provider of another process.
func (w *World) Clouds() activities.Clouds {
	a := account{w: w, accepted: &inventory.Accepted{}}
	a.Inventory = a.newInventory()
	return a
}

type account struct {
	w *World
	// accepted are the machines whose deletion the cloud has accepted from this process.
	accepted *inventory.Accepted
	*inventory.Inventory[struct{}]
}

var _ interface {
	cloud.Provider
	cloud.Images
	cloud.Infrastructure
	cloud.Comparer
} = account{}

func (a account) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return a, "account", nil
}

func (a account) Capabilities() cloud.Capabilities {
	c := planner.Capabilities()
	for _, d := range []*time.Duration{&c.Settle, &c.AbsenceWindow, &c.CreateTimeout, &c.PostWindow, &c.Poll} {
		*d = a.w.scaled(*d)
	}
	return c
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
