package world

import (
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Faults of the cloud that fail no request.
const (
	// HealthChecksFail leaves a load balancer without healthy members. It then forwards to all, as that of AWS does.
	HealthChecksFail Fault = "the health checks of the load balancer fail"
	PlacementIgnored Fault = "new machines get no placement group"
)

// Revoke makes the cloud refuse the credentials with a reference.
func (w *World) Revoke(ref string) { w.change(func() { w.cloud.revoked = ref }) }

// SellOut leaves one flavor or zone without capacity; empty for none.
func (w *World) SellOut(what string) { w.change(func() { w.cloud.soldOut = what }) }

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
