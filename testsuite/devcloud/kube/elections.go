package kube

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Writes cost processor time, so Leases are written often only for a while after a candidate has changed, when clients wait for them.
const (
	writeSoon   = 200 * time.Millisecond
	writeSeldom = time.Second
	busyTime    = 8 * time.Second
)

// elections simulates the leader elections of a cluster, and keeps their Leases in the API. The one real controller manager and
// scheduler work whoever leads. The times in the Leases are simulated ones, which run ahead of every clock.
type elections struct {
	begun time.Time
	speed float64

	mu        sync.Mutex
	all       map[types.NamespacedName]*components.Election
	campaigns map[candidate]guest.Campaign
	changed   time.Time
}

type candidate struct {
	node      *controlPlane
	component string
}

func newElections(clock guest.Clock) *elections {
	return &elections{
		begun: time.Now(), speed: clock.Speed(), all: map[types.NamespacedName]*components.Election{}, campaigns: map[candidate]guest.Campaign{},
	}
}

func (e *elections) now() time.Time {
	return e.begun.Add(time.Duration(float64(time.Since(e.begun)) * e.speed))
}

func (e *elections) of(c guest.Campaign) *components.Election {
	name := types.NamespacedName{Namespace: c.Namespace, Name: c.Lease}
	if e.all[name] == nil {
		e.all[name] = &components.Election{}
	}
	return e.all[name]
}

// Campaign implements guest.RunningControlPlane.
func (cp *controlPlane) Campaign(component string, c guest.Campaign) bool {
	e := cp.c.elections
	e.mu.Lock()
	defer e.mu.Unlock()
	if !cp.Ready() {
		c = guest.Campaign{}
	}
	e.set(candidate{cp, component}, c)
	if c.Lease == "" {
		return false
	}
	down, _ := e.of(c).State(e.now(), cp.name)
	return down
}

func (e *elections) set(who candidate, c guest.Campaign) {
	last := e.campaigns[who]
	if last == c {
		return
	}
	e.changed = time.Now()
	if last.Lease != "" {
		e.of(last).Stop(e.now(), who.node.name)
		delete(e.campaigns, who)
	}
	if c.Lease != "" {
		fate := components.Runs
		if c.ExitsAsLeader {
			fate = components.ExitsAsLeader
		}
		e.of(c).Start(e.now(), who.node.name, fate)
		e.campaigns[who] = c
	}
}

// leave ends the components of a node.
func (e *elections) leave(cp *controlPlane) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for who := range e.campaigns {
		if who.node == cp {
			e.set(who, guest.Campaign{})
		}
	}
}

// publish writes the Leases until ctx ends.
func (e *elections) publish(ctx context.Context, api kubernetes.Interface) {
	written := map[types.NamespacedName]*coordinationv1.Lease{}
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(writeSoon):
		}
		e.mu.Lock()
		all, busy := maps.Clone(e.all), time.Since(e.changed) < busyTime
		e.mu.Unlock()
		if busy || time.Since(last) >= writeSeldom {
			last = time.Now()
			for name, election := range all {
				written[name] = e.write(ctx, api, name, election, written[name])
			}
		}
	}
}

// write updates a Lease that was last seen as have, and returns the object as far as it is known. The next call repeats one that fails.
func (e *elections) write(
	ctx context.Context, api kubernetes.Interface, name types.NamespacedName, election *components.Election, have *coordinationv1.Lease,
) *coordinationv1.Lease {
	ctx, cancel := context.WithTimeout(ctx, components.RenewDeadline/2)
	defer cancel()
	e.mu.Lock()
	l, leads := election.Lease(e.now()), election.Leader(e.now()) != ""
	e.mu.Unlock()
	if l.Acquired.IsZero() || !leads && have != nil && int(*have.Spec.LeaseTransitions) == l.Transitions {
		return have
	}
	want := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name}, Spec: coordinationv1.LeaseSpec{
		HolderIdentity: &l.Holder, LeaseDurationSeconds: new(int32(l.Duration.Seconds())), LeaseTransitions: new(int32(l.Transitions)),
		AcquireTime: &metav1.MicroTime{Time: l.Acquired}, RenewTime: &metav1.MicroTime{Time: l.Renewed},
	}}
	leases := api.CoordinationV1().Leases(name.Namespace)
	if have != nil {
		want.ResourceVersion = have.ResourceVersion
	}
	got, err := leases.Update(ctx, want, metav1.UpdateOptions{}) // it creates one that is missing
	if err == nil {
		return got
	}
	switch got, err = leases.Get(ctx, name.Name, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return have
	}
	got.Spec.HolderIdentity, got.Spec.LeaseTransitions = cmp.Or(got.Spec.HolderIdentity, new("")), cmp.Or(got.Spec.LeaseTransitions, new(int32(0)))
	if holder := *got.Spec.HolderIdentity; have != nil && holder != *have.Spec.HolderIdentity && holder != l.Holder {
		e.mu.Lock()
		defer e.mu.Unlock()
		election.Overwrite(e.now(), holder)
		e.changed = time.Now()
	}
	return got
}
