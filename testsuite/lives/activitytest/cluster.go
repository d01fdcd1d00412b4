// Package activitytest has the tests of single activities: what one does with each state of a cluster, and when its worker is killed at each write.
//
// A Cluster is made directly in a world.World, without Temporal and commands, so it takes milliseconds. Its activities are wired as the worker's.
// The tests of all packages of activities are here, since each further program with a world takes seconds to link.
package activitytest

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker/adapter"
)

// Versions of a new Cluster.
const (
	talosVersion      = "v1.13.5"
	kubernetesVersion = "v1.35.2"
)

// Plane returns a control plane by its number, from 1.
func Plane(i int) wire.UpgradeTarget {
	return target(cluster.RoleControlPlane, cluster.ControlPlaneGroup, fmt.Sprint(i), 100+i)
}

// worker returns a worker node by its number, from 1. Its id is a letter.
func worker(i int) wire.UpgradeTarget {
	return target(cluster.RoleWorker, "worker", string(rune('a'+i-1)), 110+i)
}

func target(role cluster.Role, group, id string, n int) wire.UpgradeTarget {
	return wire.UpgradeTarget{Role: role, Group: group, Node: cluster.NodeAddress{
		MachineID: id, Name: "demo-" + group + "-" + id, Address: fmt.Sprint("192.0.2.", n), Private: fmt.Sprint("10.0.0.", n),
	}}
}

// Setup describes a cluster. The zero value has only a record, and needs no simulated time.
type Setup struct {
	Planes, Workers int
	// Talos is its version, and that of its configs.
	Talos string
	// WithoutEtcd leaves the control planes waiting for the bootstrap.
	WithoutEtcd bool
}

// Cluster is a ready cluster on cloudscale.ch with the name and uid of fixture.Ref. Its first control plane leads etcd.
type Cluster struct {
	*world.World
	wired
	T *testing.T
	// Kept is the store for the test, which no fault or hook concerns.
	Kept adapter.Store

	provider  Provider
	resources []cloud.Resource
}

// Provider is the cloud of a Cluster.
type Provider interface {
	cloud.Provider
	cloud.Images
	cloud.Infrastructure
	cloud.Comparer
	cloud.Restarter
}

// opening keeps parallel tests from opening each other's store.
var opening sync.Mutex

// New makes a cluster. One with machines needs a bubble of testing/synctest.
func (s Setup) New(t *testing.T) *Cluster {
	t.Helper()
	opening.Lock()
	defer opening.Unlock()
	c := &Cluster{World: world.New(t), T: t}
	c.Kept, c.wired = adapter.Store{Store: c.Observed()}, wireTo(c.World)
	c.record(cmp.Or(s.Talos, talosVersion), s.Planes > 0)
	var planes, workers []wire.UpgradeTarget
	for i := range s.Planes {
		planes = append(planes, Plane(i+1))
	}
	for i := range s.Workers {
		workers = append(workers, worker(i+1))
	}
	if s.Planes == 0 {
		return c
	}
	c.Edit(func(rec *cluster.Record) {
		for _, p := range planes {
			rec.ControlPlanes = append(rec.ControlPlanes, p.Node)
		}
	})
	c.add(slices.Concat(planes, workers)...)
	if c.serve(planes...); !s.WithoutEtcd {
		c.bootstrap(planes[0])
	}
	return c
}

func (c *Cluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

func configMap(name string) string {
	return "{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + ", namespace: default}}"
}

// record stores what a creation stores.
func (c *Cluster) record(talos string, inCloud bool) {
	ctx := c.T.Context()
	checked, digest, err := c.Versions.Checker.Check(ctx, cluster.Cluster{
		APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: fixture.Ref.Name},
		Spec: cluster.Spec{
			Cloud:        cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
			Talos:        cluster.Talos{Version: talos},
			Kubernetes:   cluster.Kubernetes{Version: kubernetesVersion},
			Network:      cluster.Network{CIDR: "10.0.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}},
			Endpoint:     cluster.Endpoint{LoadBalancer: &cluster.LoadBalancer{}},
			ControlPlane: cluster.ControlPlane{Replicas: 3, Flavor: "flex-4-2"},
			NodeGroups:   []cluster.NodeGroup{{Name: "worker", Flavor: "flex-4-2", Min: 1, Max: 5}},
			Manifests:    []cluster.Manifest{{Name: "cni", Source: c.put(configMap("cni"))}, {Name: "ccm", Source: c.put(configMap("ccm"))}},

			CloudControllerManager: "none",
		},
	})
	c.must(err)
	p, _, err := c.World.Clouds().Open(ctx, checked.Spec.Cloud)
	c.must(err)
	c.provider = p.(Provider)
	rec := cluster.Record{
		Ref: fixture.Ref, Phase: cluster.PhaseReady, Spec: checked.Spec, SpecDigest: digest, Endpoint: "https://198.51.100.1:6443",
		BootstrapMachine: Plane(1).Node.MachineID,
	}
	rec.Pinned, err = cloudact.ResolveVersions(ctx, c.Cloud.Factory, rec.Spec, p.Capabilities(), nil)
	if c.must(err); inCloud {
		c.build(&rec)
	}
	bundle, err := c.World.Configs().NewBundle(rec.Pinned.Contract)
	c.must(err)
	rec.Pinned.Bundle, err = c.Kept.EnsureBundle(ctx, rec.Ref, func() (secrets.Value, error) { return bundle, nil })
	c.must(err)
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		base, err := c.World.Configs().Base(rec, bundle, role)
		c.must(err)
		key, sum, err := c.Kept.EnsureObject(ctx, rec.Ref, "base-"+string(role), base)
		c.must(err)
		rec.Pinned.BaseConfig = append(rec.Pinned.BaseConfig, cluster.BaseConfig{Role: role, Ref: key, SHA256: sum})
	}
	_, err = c.Kept.PutRecord(ctx, rec, 0)
	c.must(err)
}

// build makes the image, the network and the load balancer.
func (c *Cluster) build(rec *cluster.Record) {
	ctx, owner := c.T.Context(), cloud.Owner{Cluster: rec.Ref}
	image, err := c.provider.EnsureImage(ctx, cloud.EnsureImageRequest{
		Spec: cloud.ImageSpec{Name: rec.Pinned.Image + "-" + rec.Spec.Cloud.Zone, URL: rec.Pinned.ImageURL}, User: owner, Create: true,
	})
	c.must(err)
	steps, err := c.provider.PlanInfrastructure(cloudact.InfrastructureSpec(rec.Ref, rec.Spec))
	c.must(err)
	for _, step := range steps {
		made, err := c.provider.EnsureResource(ctx, cloud.EnsureResourceRequest{Owner: owner, Step: step, Have: c.resources, Create: true})
		c.must(err)
		c.resources = append(c.resources, *made.Resource)
	}
	rec.Pinned.ImageID, rec.Endpoint = image.Image.ID, "https://"+c.provider.EndpointHost(c.resources)+":6443"
	time.Sleep(time.Minute)
}

// add creates machines, and returns when they have booted and joined.
func (c *Cluster) add(nodes ...wire.UpgradeTarget) {
	c.T.Helper()
	rec := c.Record()
	for _, t := range nodes {
		c.NextAddress(int(netip.MustParseAddr(t.Node.Address).As4()[3]))
		_, err := c.provider.EnsureMachine(c.T.Context(), cloud.EnsureMachineRequest{Create: true, UserData: c.configOf(t), Spec: cloud.MachineSpec{
			ID: t.Node.MachineID, Name: t.Node.Name, Owner: cloud.Owner{Cluster: rec.Ref, Group: t.Group}, Role: t.Role,
			Zone: rec.Spec.Cloud.Zone, Flavor: "flex-4-2", ImageID: rec.Pinned.ImageID, PlacementGroup: t.Group,
		}})
		c.must(err)
	}
	time.Sleep(time.Minute)
}

// serve makes some control planes the members of the load balancer.
func (c *Cluster) serve(planes ...wire.UpgradeTarget) {
	c.T.Helper()
	req := cloud.SyncMembersRequest{Owner: cloud.Owner{Cluster: fixture.Ref}, Have: c.resources}
	for _, p := range planes {
		req.Members = append(req.Members, cloud.Member{MachineID: p.Node.MachineID})
	}
	_, err := c.provider.SyncMembers(c.T.Context(), req)
	c.must(err)
}

// bootstrap starts etcd, and returns when the other control planes have joined.
func (c *Cluster) bootstrap(on wire.UpgradeTarget) {
	c.T.Helper()
	c.must(c.World.Talos().Bootstrap(c.T.Context(), c.bundle(), on.Node.Address))
	time.Sleep(time.Minute)
}
