package harness

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// cloudFacts is what the checks need to know about a cloud, in addition to stack.Cloud.
type cloudFacts struct {
	// wanted counts the resources of a cluster by kind.
	wanted func(h *Harness) map[string]int
	// untagged are kinds of resources without the tag of the cluster.
	untagged []string
	// creates are the timeline's names of creates, with the kind of resource.
	creates map[string]string
	// born and dead are the timeline's names for the beginning and the end of a machine.
	// They are empty for a cloud in which a machine may exist twice until the product
	// deletes the duplicate.
	born string
	dead []string
	// machineCreate is the timeline's name for the create of a machine.
	machineCreate string
	// forwards returns the addresses that the endpoint forwards to, and those of
	// the control planes in the private network.
	forwards func(ctx context.Context, h *Harness, s State) (have, want []string, err error)
	// limitMachines implements Harness.LimitMachines.
	limitMachines func(ctx context.Context, h *Harness) error
	// extensions are those of the first group.
	extensions []string
	// admitted and flavors implement the methods of Harness with these names.
	admitted func(ctx context.Context, h *Harness) (string, error)
	flavors  [2]string
}

var clouds = map[string]cloudFacts{"cloudscale": cloudscale, "aws": aws}

// Addresses of administrators, before a change and after it.
const (
	FormerOffice = "198.51.100.0/24"
	NewOffice    = "203.0.113.0/24"
)

// Admitted returns a text with the addresses from which the cloud admits administrators.
func (h *Harness) Admitted(ctx context.Context) (string, error) { return h.cloud.admitted(ctx, h) }

// Flavors are two for workers that no control plane has.
func (h *Harness) Flavors() [2]string { return h.cloud.flavors }

// shards is how many placement groups the machines need when so many fit in one.
func (h *Harness) shards(limit int) (n int) {
	for name, size := range h.groups() {
		n += (max(size, h.Most[name]) + limit - 1) / limit
	}
	return n
}

func (h *Harness) machines() (n int) {
	for _, size := range h.groups() {
		n += size
	}
	return n
}

// zones are those that the cluster's machines may be in.
func (h *Harness) zones() []string {
	all := slices.Clone(h.Spec.Spec.ControlPlane.Zones)
	for _, g := range h.Spec.Spec.NodeGroups {
		all = append(all, g.Zones...)
	}
	if len(all) == 0 {
		all = append(all, h.Spec.Spec.Cloud.Zone)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// path is where the requests to the cloud begin.
func path(c stack.Cloud) string {
	return strings.TrimSuffix(strings.TrimPrefix(c.Routes.All, "* "), "**")
}
