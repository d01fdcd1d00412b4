package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Cleaner is implemented by clouds that can confirm which load balancers and volumes the controllers in a cluster have made. These
// have no tags of Ichor. What a provider cannot prove to be the cluster's, it returns with a reason to stay.
type Cleaner interface {
	Controllers() cluster.Controllers
	// FindBalancers returns the load balancers that exist and their parts, in the order of deletion, or an error.
	FindBalancers(ctx context.Context, req FindBalancersRequest) ([]cluster.ControllerResource, error)
	// FindVolumes returns those of the listed volumes that exist, each as ConfirmVolume does, or an error.
	FindVolumes(ctx context.Context, listed []cluster.VolumeObject) ([]cluster.ControllerResource, error)
	// DeleteMade requests the deletion of a resource that was just found, with no reason to stay. It is called until the resource
	// is not found any more. The error is Conflict while something uses it.
	DeleteMade(ctx context.Context, owner Owner, r cluster.ControllerResource) error
}

// FindBalancersRequest names a cluster and what is known of its load balancers.
type FindBalancersRequest struct {
	Owner Owner
	// Existing is nil if Ichor has created the network.
	Existing *cluster.ExistingNetwork
	Listed   []cluster.BalancerObject
	// Confirmed are the ids that earlier calls returned with no reason to stay.
	Confirmed []string
}

// ConfirmVolume compares a listed volume with the one that the cloud has under its handle. madeAs is the name that the CSI driver
// gave to that.
func ConfirmVolume(v cluster.VolumeObject, madeAs string, attached bool) cluster.ControllerResource {
	r := cluster.ControllerResource{Kind: cluster.ResourceKindVolume, ID: v.Handle, Name: v.String(), Stays: v.Stays()}
	switch {
	case r.Stays != "":
	case madeAs != v.Name:
		r.Stays = "the cloud does not show it as made for PersistentVolume " + v.Name
	case attached:
		r.Stays = "it is attached to a machine"
	}
	return r
}
