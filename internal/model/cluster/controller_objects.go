package cluster

import "time"

// ControllerObjects lists the objects of a cluster for which its controllers have made load balancers and volumes in the cloud. Users of the
// cluster can write anything into an object, so an entry alone never permits a deletion.
type ControllerObjects struct {
	// ListedAt is zero if there were no such objects, or if they were never listed.
	ListedAt  time.Time        `json:"listedAt,omitzero"`
	Balancers []BalancerObject `json:"balancers,omitempty"`
	Volumes   []VolumeObject   `json:"volumes,omitempty"`
	// Omitted counts the objects beyond MaxControllerObjects.
	Omitted int `json:"omitted,omitempty"`
	// Confirmed are the ids of the load balancers and their parts that the cloud has shown to be the cluster's. A deletion notes
	// them first, because it destroys the proof: the machines behind a load balancer, the load balancer of a target group.
	Confirmed []string `json:"confirmed,omitempty"`
}

// MaxControllerObjects limits ControllerObjects to about 200 KB, since the record is part of workflow histories.
const MaxControllerObjects = 1000

// BalancerObject is a Service, an Ingress or a Gateway with a load balancer.
type BalancerObject struct {
	// Object is "Service NAMESPACE/NAME".
	Object string `json:"object"`
	// UID is that of a Service. The API server chooses it, and controllers name load balancers after it.
	UID string `json:"uid,omitempty"`
	// Hosts are the host names in its status.
	Hosts []string `json:"hosts,omitempty"`
	// ID is the value of the annotation Controllers.BalancerID.
	ID string `json:"id,omitempty"`
}

// VolumeObject is a PersistentVolume of the cloud's CSI driver.
type VolumeObject struct {
	Name   string `json:"name"`
	Claim  string `json:"claim,omitempty"` // NAMESPACE/NAME
	Handle string `json:"handle"`
	Retain bool   `json:"retain,omitempty"`
	// Provisioned says that the driver made it for the claim to which it is bound, and that no other PersistentVolume has its handle.
	Provisioned bool `json:"provisioned,omitempty"`
}

// Stays says why the volume is never deleted; empty if it may be.
func (v VolumeObject) Stays() string {
	switch {
	case v.Retain:
		return "its reclaim policy is Retain"
	case !v.Provisioned:
		return "it may have been made by hand, or for another claim"
	}
	return ""
}

// String names the volume as people know it.
func (v VolumeObject) String() string {
	if v.Claim == "" {
		return "PersistentVolume " + v.Name
	}
	return "PersistentVolumeClaim " + v.Claim
}

// Controllers are the names by which the controllers of a cloud mark objects. Empty ones match nothing.
type Controllers struct {
	// VolumeDriver is the name of the CSI driver.
	VolumeDriver string
	// InTreeEBS says that Kubernetes hands PersistentVolumes with awsElasticBlockStore to that driver.
	InTreeEBS bool
	// BalancerID is the annotation of a Service with the id of its load balancer.
	BalancerID string
}

// ControllerResource is a resource in the cloud that a controller of a cluster has made, or may have made.
type ControllerResource struct {
	// Kind is ResourceKindVolume, or the cloud's name for a load balancer or a part of one.
	Kind string `json:"kind"`
	ID   string `json:"id"`
	// Name is for people: its object, or else its name in the cloud.
	Name string `json:"name"`
	// Stays says why it is not deleted; empty if it is.
	Stays string `json:"stays,omitempty"`
}

// ResourceKindVolume is the kind of volumes.
const ResourceKindVolume = "volume"

func (r ControllerResource) String() string { return r.Kind + " " + r.ID + " (" + r.Name + ")" }
