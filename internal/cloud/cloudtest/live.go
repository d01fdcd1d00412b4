package cloudtest

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Live is an account that the suite reaches only through the provider, in real time. It may have other resources.
// The provider implements cloud.Infrastructure and cloud.Images.
type Live struct {
	// Name is unique in the account. All that the suite creates has the tag of one of LiveOwners(Name).
	Name string
	// Open returns a new provider, and Writes the number of requests of all of them except reads.
	Open   func(t testing.TB) cloud.Provider
	Writes func() int
	// Remove deletes all resources of the owners, and returns when they are gone.
	Remove func(t testing.TB, owners []cloud.Owner)
	// Flavor is that of machines.
	Flavor string
	// Infrastructure has a load balancer, a range and the zone of machines. The suite sets its owner.
	Infrastructure cloud.InfrastructureSpec
	// Import is an image that has to be imported. Public is one that the cloud has, or nil. The suite names both.
	Import cloud.ImageSpec
	Public *cloud.ImageSpec
}

// LiveOwners returns the clusters of RunLive. The last one has the network and the image that all cases use.
func LiveOwners(name string) []cloud.Owner {
	var owners []cloud.Owner
	for _, uid := range []string{"u0", "u1", "u2", "base"} {
		owners = append(owners, cloud.Owner{Cluster: cluster.Ref{Name: name, UID: name + "-" + uid}})
	}
	return owners
}

// LiveNeeds is the most that RunLive has in the account at one time.
const LiveNeeds = "4 machines with disks of 20 GiB, 3 networks, 2 load balancers, 2 placement groups and 3 images"

// RunLive runs the cases that need no fault and fit into a small quota, one after the other. If it is interrupted,
// the caller removes what the LiveOwners have. It changes the settings of the package, so the process runs no other test.
func RunLive(t *testing.T, l Live) {
	goLive(l.Name, l.Open(t).Capabilities().Poll)
	owners := LiveOwners(l.Name)
	defer l.Remove(t, owners)
	owners, base := owners[:len(owners)-1], owners[len(owners)-1]

	w := &liveCloud{live: l, t: t}
	image := w.Image("base")
	if l.Public != nil {
		image = w.Published()
	}
	w.imageID = useImage(t, w, image, base).ID
	_, w.network = build(t, withoutBalancer{w}, base)

	for n, tc := range []struct {
		name string
		run  func(*testing.T, Cloud)
	}{
		{"Capabilities", testCapabilities},
		{"Flavors", testFlavors},
		{"LookCreatesNothing", testReadOnly},
		{"NobodysIsNoAbsence", testWithoutOwner},
		{"PublishedImages", testPublished},
		{"CreateThenAdopt", testAdopt},
		{"RunTwiceAtOnce", testTwice},
		{"ToldApartByCluster", testToldApart},
		{"ListIsCompleteOrAnError", testList},
		{"NotFoundIsProof", testNotFound},
		{"DeleteUntilGone", testDelete},
		{"DeleteNeverTouchesOthers", testDeleteForeign},
		{"UserDataTooLarge", testUserData},
		{"ReservedTags", testReservedTags},
		{"Infrastructure", testInfrastructure},
		{"InfrastructureForeign", testForeign},
		{"Images", testImages},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w.t, w.attempt, w.before = t, 100*n, l.Writes()
			if l.Public == nil {
				tc.run(t, struct{ Cloud }{w}) // not a Publisher
				return
			}
			tc.run(t, w)
		})
		if w.WriteRequests() > 0 {
			l.Remove(t, owners)
		}
	}
}

// goLive changes the settings of the package to those for a real account.
func goLive(name string, poll time.Duration) {
	waitTimeout, waitPoll = 30*time.Minute, poll
	clusterName, uidPrefix, injected = name, name+"-", nil
	// After Internal the cloud may have made a resource without its tags. No look-up finds that one, so each repetition would leave another.
	final = []fault.Kind{fault.Internal}
}

// liveCloud is a Live account as a Cloud.
type liveCloud struct {
	// Cloud is nil: its other methods need a simulator.
	Cloud
	live    Live
	imageID string
	network []cloud.Resource

	// t is the running case, and before the number of writes at its start. Cases use the same machine ids, so each has
	// attempts of its own: a cloud remembers client tokens after the machine is gone.
	t               *testing.T
	attempt, before int
}

func (c *liveCloud) Open(t testing.TB) cloud.Provider { return c.live.Open(t) }

func (c *liveCloud) WriteRequests() int { return c.live.Writes() - c.before }

func (c *liveCloud) UserData() secrets.Value { return secrets.NewValue([]byte("version: v1alpha1\n")) }

func (c *liveCloud) Machine(o cloud.Owner, id string) cloud.MachineSpec {
	return attach(cloud.MachineSpec{
		ID: id, Name: cluster.MachineName(o.Cluster.Name, o.Group, id), Owner: o, Role: cluster.RoleWorker,
		Zone: c.live.Infrastructure.Zone, Flavor: c.live.Flavor, ImageID: c.imageID, DiskGiB: 20, Attempt: c.attempt,
	}, c.network)
}

func (c *liveCloud) Infrastructure(o cloud.Owner) cloud.InfrastructureSpec {
	spec := c.live.Infrastructure
	spec.Owner = o
	return spec
}

func (c *liveCloud) Image(name string) cloud.ImageSpec {
	spec := c.live.Import
	spec.Name = c.live.Name + "-" + name
	return spec
}

func (c *liveCloud) Published() cloud.ImageSpec {
	spec := *c.live.Public
	spec.Name = c.live.Name + "-public"
	return spec
}

// ResourceCounts counts what the API lists. Cases name a cluster with or without the prefix.
func (c *liveCloud) ResourceCounts(uid string) (counts map[string]int) {
	ctx, p, o := c.t.Context(), c.Open(c.t), clusterOwner(strings.TrimPrefix(uid, uidPrefix))
	until(c.t, "list the resources of "+uid, func() (bool, error) {
		machines, err := p.ListMachines(ctx, o)
		if err != nil {
			return false, err
		}
		used, err := p.(cloud.Images).ListImages(ctx, o)
		if err != nil {
			return false, err
		}
		resources, err := p.(cloud.Infrastructure).ListResources(ctx, o)
		counts = map[string]int{"machine": len(machines), "image": len(used)}
		for _, r := range resources {
			counts[r.Kind]++
		}
		return true, err
	})
	return counts
}

// withoutBalancer is a Cloud whose infrastructure is only a network.
type withoutBalancer struct{ Cloud }

func (c withoutBalancer) Infrastructure(o cloud.Owner) cloud.InfrastructureSpec {
	spec := c.Cloud.Infrastructure(o)
	spec.LoadBalancer = nil
	return spec
}
