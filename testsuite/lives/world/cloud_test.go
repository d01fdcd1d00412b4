package world

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	oneOwner   = cloud.Owner{Cluster: cluster.Ref{Name: "one", UID: "u1"}}
	otherOwner = cloud.Owner{Cluster: cluster.Ref{Name: "other", UID: "u2"}}
)

// inCloud runs a test in simulated time, with the provider of one process.
func inCloud(t *testing.T, test func(*testing.T, *testCloud, account)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newTestCloud(t).(*testCloud)
		c.w.cloud.speed = 1
		test(t, c, c.Open(t).(account))
	})
}

func wantKind(t *testing.T, what string, err error, kind fault.Kind) {
	t.Helper()
	if !fault.Is(err, kind) {
		t.Fatalf("%s: %v, want %s", what, err, kind)
	}
}

// provision creates the resources of oneOwner, and returns the request for the listener, with all of them.
func (c *testCloud) provision(t *testing.T, a account) (listener cloud.EnsureResourceRequest) {
	t.Helper()
	steps, err := a.PlanInfrastructure(c.Infrastructure(oneOwner))
	c.w.must(err)
	var have []cloud.Resource
	for _, s := range steps {
		req := cloud.EnsureResourceRequest{Owner: oneOwner, Step: s, Have: have, Create: true}
		made, err := a.EnsureResource(t.Context(), req)
		c.w.must(err)
		if have = append(have, *made.Resource); s.Kind == kindListener {
			listener = req
		}
	}
	listener.Have = have
	return listener
}

func (c *testCloud) ofKind(kind string) *resource {
	return firstOf(c.w.resources, func(r *resource) bool { return r.Kind == kind })
}

func TestAChangingMachineIsNotDeletedAndLooksNew(t *testing.T) {
	inCloud(t, func(t *testing.T, c *testCloud, a account) {
		ctx, other := t.Context(), c.Open(t)
		made, err := a.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: c.Machine(oneOwner, "abcde"), Create: true, UserData: c.UserData()})
		c.w.must(err)
		ref := made.Machine.Ref
		_, err = a.DeleteMachine(ctx, ref)
		wantKind(t, "a deletion during the creation", err, fault.Conflict)

		time.Sleep(startTime)
		for range 2 {
			if gone, err := a.DeleteMachine(ctx, ref); gone || err != nil {
				t.Fatalf("the deletion: %t, %v", gone, err)
			}
		}
		_, err = other.DeleteMachine(ctx, ref)
		wantKind(t, "the deletion by another process", err, fault.Conflict)
		for p, want := range map[cloud.Provider]cloud.MachineState{a: cloud.MachineDeleting, other: cloud.MachineCreating} {
			if all, err := p.ListMachines(ctx, oneOwner); err != nil || len(all) != 1 || all[0].State != want {
				t.Errorf("the list is %+v, %v; want a machine that is %s", all, err, want)
			}
		}
		if m, err := a.GetMachine(ctx, ref); err != nil || m.State != cloud.MachineCreating {
			t.Errorf("a read shows %+v, %v", m, err)
		}

		time.Sleep(deleteTime)
		if gone, err := other.DeleteMachine(ctx, ref); !gone || err != nil {
			t.Errorf("after the deletion: %t, %v", gone, err)
		}
	})
}

func TestAnImportIsNeitherSharedNorReleased(t *testing.T) {
	inCloud(t, func(t *testing.T, c *testCloud, a account) {
		ctx, good := t.Context(), c.Image("good")
		for _, spec := range []cloud.ImageSpec{good, c.Broken("broken")} {
			_, err := a.EnsureImage(ctx, cloud.EnsureImageRequest{Spec: spec, User: oneOwner, Create: true})
			c.w.must(err)
		}
		second := cloud.EnsureImageRequest{Spec: good, User: otherOwner, Create: true}
		_, err := a.EnsureImage(ctx, second)
		wantKind(t, "a second user", err, fault.NotYet)
		if released, err := a.ReleaseImage(ctx, good, oneOwner); released || err != nil {
			t.Errorf("a release during the import: %t, %v", released, err)
		}

		time.Sleep(importTime)
		if all, err := a.ListImages(ctx, oneOwner); err != nil || len(all) != 1 || all[0].Name != good.Name {
			t.Errorf("the images are %+v, %v; want only the good one", all, err)
		}
		if got, err := a.EnsureImage(ctx, second); err != nil || len(got.Image.Users) != 2 {
			t.Errorf("a second user after the import: %+v, %v", got.Image, err)
		}
	})
}

func TestAListenerWithoutRangesStaysOpen(t *testing.T) {
	inCloud(t, func(t *testing.T, c *testCloud, a account) {
		req := c.provision(t, a)
		listener := c.ofKind(kindListener)
		listener.allowed = nil
		c.w.must(a.reconcileAllowed(t.Context(), req, &listener.item))
		got, err := a.compareAllowed(t.Context(), req, &listener.item)
		if err != nil || len(got) != 1 || got[0].Text != "admits every address" || got[0].ByHand == "" {
			t.Errorf("the listener has the ranges %v, and the deviations %+v, %v", listener.allowed, got, err)
		}
	})
}

func TestANetworkOutlastsItsLoadBalancer(t *testing.T) {
	inCloud(t, func(t *testing.T, c *testCloud, a account) {
		c.provision(t, a)
		networks, network := resourceKind{a: a, name: kindNetwork}, c.ofKind(kindNetwork)
		wantKind(t, "the deletion of the network", networks.remove(t.Context(), &network.item), fault.Conflict)
		c.w.DeleteEndpoint(oneOwner.Cluster)
		c.w.must(networks.remove(t.Context(), &network.item))
	})
}
