package world

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Faults of the cloud that fail no request.
const (
	// HealthChecksFail leaves a load balancer without healthy members. It then forwards to all, as that of AWS does.
	HealthChecksFail Fault = "the health checks of the load balancer fail"
	// UnfilteredBalancer creates those of AWS as the release 0.8.0 did.
	UnfilteredBalancer Fault = "new load balancers get no security group"
	PlacementIgnored   Fault = "new machines get no placement group"
)

// Revoke makes the cloud refuse the credentials with a reference.
func (w *World) Revoke(ref string) { w.change(func() { w.cloud.revoked = ref }) }

// SellOut leaves one flavor or zone without capacity; empty for none.
func (w *World) SellOut(what string) { w.change(func() { w.cloud.soldOut = what }) }

// Refusals describes new machines that the cloud accepts and then does not start.
type Refusals struct {
	// Of is their flavor or a part of their name, and Count how many of them there are.
	Of    string
	Count int
	Why   cloud.Refusal
	// Deleted says that the cloud deletes them, as EC2 does. Otherwise they stay as failed.
	Deleted bool
}

// RefuseLate replaces the cloud's refusals.
func (w *World) RefuseLate(r Refusals) { w.change(func() { w.cloud.refusals = r }) }

// EndAsRefused lets the cloud delete a machine, and say that it has not started it.
func (w *World) EndAsRefused(name string, why cloud.Refusal) {
	w.strike(name, func(m *machine) { m.Refusal = why })
	w.Vanish(name)
}

// start powers a new machine on, unless the cloud refuses it.
func (w *World) start(m *machine) {
	r := &w.cloud.refusals
	if r.Count == 0 || m.Flavor != r.Of && !strings.Contains(m.Name, r.Of) {
		w.powerOn(m)
		return
	}
	r.Count--
	m.State, m.Refusal, m.gone = cloud.MachineFailed, r.Why, r.Deleted
}

// SetCheckTime sets how long members that are added to a load balancer get no traffic.
func (w *World) SetCheckTime(d time.Duration) { w.change(func() { w.cloud.checkTime = d }) }

// EmptyEndpoint removes all members from the load balancer of a cluster.
func (w *World) EmptyEndpoint(of cluster.Ref) {
	w.change(func() { w.resource(of.UID, endpointKey).members = nil })
}

// CopyImage gives the account an image of people's own, with the system of the first machine.
func (w *World) CopyImage(id string) {
	w.change(func() {
		w.images = append(w.images, &image{Image: cloud.Image{ID: id, Name: id, State: cloud.ImageReady}, system: w.machines[0].system})
	})
}
