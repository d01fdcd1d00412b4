package cluster

import (
	"cmp"
	"time"
)

// NodeResources are the resources of a node in Kubernetes' units.
type NodeResources struct {
	MilliCPU     int64 `json:"milliCPU"`
	MemoryBytes  int64 `json:"memoryBytes"`
	StorageBytes int64 `json:"storageBytes"` // ephemeral
	Pods         int64 `json:"pods"`
	// GPUs and the name of the resource that counts them, "nvidia.com/gpu".
	GPUs        int64  `json:"gpus,omitempty"`
	GPUResource string `json:"gpuResource,omitempty"`
}

// NodeTemplate describes the next node of a group to the Cluster Autoscaler. Its resources are never more
// than real nodes of the group had.
type NodeTemplate struct {
	Capacity    NodeResources `json:"capacity"`
	Allocatable NodeResources `json:"allocatable"`
	Labels      []Tag         `json:"labels,omitempty"` // sorted by key
	Taints      []Taint       `json:"taints,omitempty"`
	// Observed is true when the resources were corrected by those of real nodes.
	Observed bool `json:"observed,omitempty"`
	// ExtraResources are huge pages of each size and the resources that the group names, sorted by name. All of each is
	// allocatable. One with the name of the GPUs replaces their number.
	ExtraResources []Amount `json:"further,omitempty"`
	// SizeDigest is a digest of all that decides the resources, so nodes of templates with the same one are of one size.
	SizeDigest string `json:"basis,omitempty"`
	// Hardware is a digest of the part of the SizeDigest that decides the capacity of memory and storage.
	Hardware string `json:"hardware,omitempty"`
	// Real is the size of the smallest node that the group has had with this SizeDigest. Until there is one, it follows from a
	// node of the same Hardware.
	Real *NodeSize `json:"real,omitempty"`
	// Mixed says that the group's nodes may be in other zones, or of other flavors, than the template.
	Mixed bool `json:"mixed,omitempty"`
	// Incomplete says that the labels of Talos' extensions are missing, because the Image Factory did not answer.
	Incomplete bool `json:"incomplete,omitempty"`
}

// NodeSize are the resources that a node has reported.
type NodeSize struct {
	Capacity    NodeResources `json:"capacity"`
	Allocatable NodeResources `json:"allocatable"`
}

// Least returns the lower of each resource. Either size may be nil.
func (s *NodeSize) Least(o *NodeSize) *NodeSize {
	if s == nil || o == nil {
		return cmp.Or(s, o)
	}
	return &NodeSize{Capacity: s.Capacity.AtMost(o.Capacity), Allocatable: s.Allocatable.AtMost(o.Allocatable)}
}

// Under returns the size of such a node under the settings of an estimate: it keeps its capacity of memory and storage, and
// offers the estimate's share of them. It is nil for nil.
func (s *NodeSize) Under(estimate NodeTemplate) *NodeSize {
	if s == nil {
		return nil
	}
	out := NodeSize{Capacity: estimate.Capacity, Allocatable: estimate.Allocatable}
	keep := func(capacity, allocatable *int64, real int64) {
		if real > 0 && *capacity > 0 {
			*capacity, *allocatable = real, int64(float64(*allocatable)*float64(real)/float64(*capacity))
		}
	}
	keep(&out.Capacity.MemoryBytes, &out.Allocatable.MemoryBytes, s.Capacity.MemoryBytes)
	keep(&out.Capacity.StorageBytes, &out.Allocatable.StorageBytes, s.Capacity.StorageBytes)
	return &out
}

// AtMost lowers CPU, memory, storage and pods to those of a limit, in which zero means unknown.
func (r NodeResources) AtMost(limit NodeResources) NodeResources {
	lower := func(x *int64, y int64) {
		if y > 0 && y < *x {
			*x = y
		}
	}
	lower(&r.MilliCPU, limit.MilliCPU)
	lower(&r.MemoryBytes, limit.MemoryBytes)
	lower(&r.StorageBytes, limit.StorageBytes)
	lower(&r.Pods, limit.Pods)
	return r
}

// Autoscaling overrides defaults of the Cluster Autoscaler for one group. All fields are required, since
// the autoscaler takes missing ones as zero.
type Autoscaling struct {
	// ScaleDownUtilizationThreshold is a fraction; a node whose utilization is below it may be removed.
	ScaleDownUtilizationThreshold float64 `json:"scaleDownUtilizationThreshold,omitempty" jsonschema:"minimum=0,maximum=1"`
	// ScaleDownGPUUtilizationThreshold is the same for nodes with GPUs.
	ScaleDownGPUUtilizationThreshold float64 `json:"scaleDownGPUUtilizationThreshold,omitempty" jsonschema:"minimum=0,maximum=1"`
	// ScaleDownUnneededTime is how long a node must be unneeded before it is
	// removed, for example "10m".
	ScaleDownUnneededTime Duration `json:"scaleDownUnneededTime,omitempty" jsonschema:"type=string"`
	// ScaleDownUnreadyTime is how long a node must be not ready before it is
	// removed, for example "20m".
	ScaleDownUnreadyTime Duration `json:"scaleDownUnreadyTime,omitempty" jsonschema:"type=string"`
	// MaxNodeProvisionTime is how long the autoscaler waits for a node.
	MaxNodeProvisionTime Duration `json:"maxNodeProvisionTime,omitempty" jsonschema:"type=string"`
	// IgnoreDaemonSetsUtilization ignores pods of DaemonSets when utilization is computed.
	IgnoreDaemonSetsUtilization bool `json:"ignoreDaemonSetsUtilization,omitempty"`
}

// Duration is a time span that is written as "10m".
type Duration time.Duration

// MarshalText writes the span as "10m0s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText reads "10m".
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}
