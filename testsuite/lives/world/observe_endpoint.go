package world

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// EndpointMembers returns the ids of the machines to which the load balancer of a cluster forwards, sorted.
func (w *World) EndpointMembers(of cluster.Ref) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if lb := w.resource(of.UID, endpointKey); lb != nil {
		return slices.Clone(lb.members)
	}
	return nil
}
