package cloud

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Infrastructure is implemented by clouds whose networks, endpoints and placement groups Ichor
// manages. The provider decides which resources a cluster needs, and the workflow creates them.
type Infrastructure interface {
	// PlanInfrastructure returns the resources of a cluster in the order of creation. It makes no
	// requests and returns the same for the same spec.
	PlanInfrastructure(spec InfrastructureSpec) ([]Step, error)
	// PlacementStep returns the resource that spreads the machines of one shard of a node group
	// over hosts.
	PlacementStep(owner Owner, zone string, shard int) (Step, error)
	// EnsureResource does for one resource what EnsureMachine does for a machine. It also corrects
	// the settings of an existing resource.
	EnsureResource(ctx context.Context, req EnsureResourceRequest) (ResourceResult, error)
	// GetResource reads one resource again, to find out whether it is Ready.
	GetResource(ctx context.Context, r Resource) (Resource, error)
	// EndpointHost returns the host of the Kubernetes API, "" if none of the resources is an
	// endpoint.
	EndpointHost(have []Resource) string
	// SyncMembers makes the endpoint forward to exactly these members. It adds new members before
	// it removes others. It succeeds without an endpoint if there are no members.
	SyncMembers(ctx context.Context, req SyncMembersRequest) (MembersStatus, error)
	// ListResources returns all resources with the owner's cluster tag except machines and images,
	// in the order of deletion, or an error. It may leave out those that the cloud deletes together
	// with a parent, if there is no such parent.
	ListResources(ctx context.Context, owner Owner) ([]Resource, error)
	// DeleteResource requests the deletion of a resource. It is called until it returns true, which
	// it does for a resource that does not exist.
	DeleteResource(ctx context.Context, r Resource) (gone bool, err error)
}

// InfrastructureSpec is the infrastructure that a cluster needs.
type InfrastructureSpec struct {
	Owner Owner  `json:"owner"`
	Zone  string `json:"zone"`
	// Zones are all zones of the cluster's machines, sorted; empty means Zone.
	Zones    []string                 `json:"zones,omitempty"`
	CIDR     string                   `json:"cidr,omitempty"`
	Existing *cluster.ExistingNetwork `json:"existing,omitempty"`
	// PrivateNodes says that machines have no public address. They reach the internet through the NAT of Existing.
	PrivateNodes bool `json:"privateNodes,omitempty"`
	// DirectAddresses says that spec.network.publicAddresses is "direct".
	DirectAddresses bool `json:"directAddresses,omitempty"`
	// PublicNetwork, NameServers and VolumeType are those of the spec.
	PublicNetwork string   `json:"publicNetwork,omitempty"`
	NameServers   []string `json:"nameServers,omitempty"`
	VolumeType    string   `json:"volumeType,omitempty"`
	// LoadBalancer is nil when the spec has the address of an endpoint.
	LoadBalancer *cluster.LoadBalancer `json:"loadBalancer,omitempty"`
	// AllowedCIDRs may connect to the endpoint, in addition to the nodes.
	AllowedCIDRs []string `json:"allowedCIDRs,omitempty"`
	// Ports are open to clients outside the cluster, where the cloud has a firewall.
	Ports []cluster.Port `json:"ports,omitempty"`
	// FormerCIDRs were allowed by an earlier spec and are removed. Other ranges, which were added
	// by other means, stay.
	FormerCIDRs []string `json:"formerCIDRs,omitempty"`
}

// Step is one resource of a plan.
type Step struct {
	// Kind is the cloud's name for this type of resource ("network"). Key is unique in the cluster.
	Kind string `json:"kind"`
	Key  string `json:"key"`
	Name string `json:"name"`
	// Title is for people: "load balancer demo-api".
	Title string `json:"title"`
	// Params are pinned parameters of the cloud, sorted by key.
	Params []cluster.Tag `json:"params,omitempty"`
	// Needs are the keys of the earlier steps whose resources this one needs. Steps that do not need each other are
	// created at the same time. If no step of a plan has any, each needs all before it.
	Needs []string `json:"needs,omitempty"`
	// Later says that neither machines nor EndpointHost need the resource, so that machines are created beside it.
	Later bool `json:"later,omitempty"`
}

// After returns the step with the keys of those that it needs.
func (s Step) After(keys ...string) Step {
	s.Needs = keys
	return s
}

// EnsureResourceRequest requests the resource of one step.
type EnsureResourceRequest struct {
	Owner Owner      `json:"owner"`
	Step  Step       `json:"step"`
	Have  []Resource `json:"have,omitempty"` // of other steps, among them all that this one needs
	// Create is set only when no earlier create of this resource can still take effect.
	Create bool `json:"create"`
	// Deleting says that the resource will be deleted. Its settings are not corrected, so that an
	// error in them cannot prevent the deletion.
	Deleting bool `json:"doomed,omitempty"`
}

// Param returns a parameter, "" if there is none with this key.
func (s Step) Param(key string) string { return TagValue(s.Params, key) }

// Need returns the id of the resource of a kind from an earlier step. The error is Internal if
// there is none, since the provider itself ordered the steps.
func (r EnsureResourceRequest) Need(kind string) (string, error) {
	id := IDOf(r.Have, kind)
	if id == "" {
		return "", fault.New(fault.Internal, "create "+r.Step.Title, "it needs a %s, but no earlier step created one", kind)
	}
	return id, nil
}

// IDOf returns the id of the first resource of a kind, "" if there is none.
func IDOf(have []Resource, kind string) string {
	i := slices.IndexFunc(have, func(r Resource) bool { return r.Kind == kind })
	if i < 0 {
		return ""
	}
	return have[i].ID
}

// Resource is an infrastructure resource as the cloud shows it.
type Resource struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	Name string `json:"name"`
	ID   string `json:"id"`
	// Cluster is the uid of its cluster.
	Cluster string `json:"cluster,omitempty"`
	// Parent is the id of the resource that contains this one.
	Parent string `json:"parent,omitempty"`
	// Ready says that later steps can use it. State is the cloud's name for its state.
	Ready      bool          `json:"ready"`
	State      string        `json:"state,omitempty"`
	Attributes []cluster.Tag `json:"attributes,omitempty"` // sorted by key
	// Zone is set for subnets of one zone. Machines in other zones are not attached to them.
	Zone string `json:"zone,omitempty"`
	// Machine are the parameters that all machines of the cluster get because of this resource.
	// They are pinned in MachineSpec.Params.
	Machine []cluster.Tag `json:"machine,omitempty"`
	// Foreign says that the resource existed before the cluster. It is never deleted.
	Foreign bool `json:"foreign,omitempty"`
	// Deletion says when the resource can be deleted. Only ListResources sets it. Without it the
	// resource can be deleted after all machines, and after all resources that are listed before it.
	Deletion *Deletion `json:"deletion,omitempty"`
}

// Deletion says what has to be deleted before a resource.
type Deletion struct {
	// WithParent says that the cloud deletes the resource together with its parent.
	WithParent bool `json:"withParent,omitempty"`
	// After are the kinds of resources whose deletion the cloud has to accept before.
	After []string `json:"after,omitempty"`
	// Machines says that the machines of the cluster have to be gone before.
	Machines bool `json:"machines,omitempty"`
}

// Named reports whether tags are those of the resource, so that it may be deleted. Resources that
// older releases stored have no cluster, and match the tags of any.
func (r Resource) Named(tags map[string]string) bool {
	uid := tags[cluster.TagCluster]
	return !r.Foreign && uid != "" && (r.Cluster == "" || r.Cluster == uid) && tags[cluster.TagKey] == r.Key
}

// ResourceResult is the result of EnsureResource.
type ResourceResult struct {
	Resource *Resource `json:"resource,omitempty"`
	Created  bool      `json:"created,omitempty"`
	Removed  int       `json:"removed,omitempty"`
}

// Member is a control plane to which the endpoint forwards.
type Member struct {
	MachineID string `json:"machineID"`
	Name      string `json:"name"`
	Address   string `json:"address"` // in the cluster's network
}

// SyncMembersRequest has all members that the endpoint should have.
type SyncMembersRequest struct {
	Owner   Owner      `json:"owner"`
	Have    []Resource `json:"have,omitempty"`
	Members []Member   `json:"members,omitempty"`
}

// MembersStatus is the number of members after a sync.
type MembersStatus struct {
	Total   int `json:"total"`
	Healthy int `json:"healthy"`
}

// KindSubnet is the only kind of resource that workflows know. Machines are attached to all
// resources of this kind in their zone.
const KindSubnet = "subnet"
