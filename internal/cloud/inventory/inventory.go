// Package inventory implements cloud.Infrastructure for clouds whose resources have tags: it finds
// resources by their identity tags, corrects their settings, creates them at most once and deletes
// them. A provider describes each type of resource by a Kind, whose functions make one request
// each.
package inventory

import (
	"context"
	"net/netip"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of steps that mean the same on every cloud.
const (
	ParamZone     = "zone"
	ParamCIDR     = "cidr"
	ParamExisting = "existing" // the id of an existing resource
)

// AttrCIDR and AttrAddress are attributes of networks and of endpoints.
const (
	AttrCIDR    = "cidr"
	AttrAddress = "address"
)

// Item is a resource as the cloud shows it. D has the settings that only kinds of one cloud have.
type Item[D any] struct {
	ID, Name, Zone, Parent, State string
	Tags                          map[string]string
	// CreatedAt is the time of the create, zero if it is not known.
	CreatedAt time.Time
	Ready     bool
	// Fresh says that this process has just created the resource and not changed it since: its
	// settings are the cloud's defaults, and reads may not find it yet.
	Fresh               bool
	Attributes, Machine []cluster.Tag
	Detail              D
}

// Attribute returns the value of an attribute, "" if there is none.
func (i *Item[D]) Attribute(key string) string { return cloud.TagValue(i.Attributes, key) }

// Attribute returns the value of an attribute of a resource, "" if there is none.
func Attribute(r cloud.Resource, key string) string { return cloud.TagValue(r.Attributes, key) }

// EndpointHost returns the address of the first resource of a kind that has one.
func EndpointHost(have []cloud.Resource, kind string) string {
	for _, r := range have {
		if host := Attribute(r, AttrAddress); r.Kind == kind && host != "" {
			return host
		}
	}
	return ""
}

// Step returns a step. Its parameters have to be sorted by key.
func Step(kind, key, name, title string, params ...cluster.Tag) cloud.Step {
	return cloud.Step{Kind: kind, Key: key, Name: name, Title: title, Params: params}
}

// Covers reports whether one range of addresses contains another.
func Covers(outer, inner string) bool {
	o, err := netip.ParsePrefix(outer)
	if err != nil {
		return false
	}
	i, err := netip.ParsePrefix(inner)
	return err == nil && o.Bits() <= i.Bits() && o.Contains(i.Addr())
}

// Kind is a type of resource.
type Kind[D any] struct {
	Name string
	// Within is the kind of the resource that contains this one, if any.
	Within string
	// Zonal says that the resource is for machines in its zone only.
	Zonal bool
	// EventuallyConsistent says that reads may not find a new resource.
	EventuallyConsistent bool
	// List returns all resources of the owner's cluster.
	List func(ctx context.Context, o cloud.Owner) ([]Item[D], error)
	Get  func(ctx context.Context, id string) (Item[D], error)
	// Tags reads the tags of a resource if Get does not return them. It may be nil.
	Tags func(ctx context.Context, id string) (map[string]string, error)
	// Create creates a resource with one request, which is sent before sendBy or not at all. It is
	// nil for resources that Ichor only deletes.
	Create func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (Item[D], error)
	// Reconcile changes the settings of a resource to those of the step. It may be nil.
	Reconcile func(ctx context.Context, req cloud.EnsureResourceRequest, i *Item[D]) error
	// Compare returns the settings that Reconcile would change, and changes nothing. It may be nil.
	Compare func(ctx context.Context, req cloud.EnsureResourceRequest, i *Item[D]) ([]cloud.Deviation, error)
	// Remove requests the deletion of a resource. It succeeds if the resource does not exist.
	Remove func(ctx context.Context, i *Item[D]) error
	// Deletion is that of resources of this kind. With WithParent, the parent is of the kind Within.
	Deletion *cloud.Deletion
}
