package harness

import (
	"context"
	"net/url"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	volumes      = "volumes"
	interfaces   = "network interfaces"
	targetGroups = "target groups"
)

// perPlacementGroup is how many instances one zone takes of a spread group.
const perPlacementGroup = 7

var aws = cloudFacts{
	flavors: [2]string{"m6i.xlarge", "c6i.xlarge"},
	admitted: func(ctx context.Context, h *Harness) (string, error) {
		out, err := h.EC2(ctx, "DescribeSecurityGroups", url.Values{})
		return string(out), err
	},
	wanted: func(h *Harness) map[string]int {
		zones := len(h.zones())
		return map[string]int{
			// The load balancer has an interface in each zone.
			stack.Machines: h.machines(), volumes: h.machines(), interfaces: h.machines() + zones,
			stack.Networks: 1, "internet gateways": 1, "route tables": 1, stack.Subnets: zones, "security groups": 1,
			"placement groups": h.shards(perPlacementGroup),
			// The control planes' image is published; that of the group is imported.
			stack.Images: 1, "snapshots": 1,
			stack.LoadBalancers: 1, targetGroups: 1, "listeners": 1,
			stack.Roles: 2, stack.InstanceProfiles: 2, stack.OIDCProviders: 1, stack.Buckets: 1,
		}
	},
	untagged: []string{stack.Images, "snapshots", interfaces, volumes, stack.Buckets},
	// Load balancers and their parts have unique names.
	creates: map[string]string{
		"RunInstances": stack.Machines, "CreateVpc": stack.Networks, "CreateInternetGateway": "internet gateways",
		"CreateRouteTable": "route tables", "CreateSubnet": stack.Subnets, "CreateSecurityGroup": "security groups",
		"CreatePlacementGroup": "placement groups", "RegisterImage": stack.Images, "StartSnapshot": "snapshots",
	},
	born:          "RunInstances",
	dead:          []string{"instance_is_ending", "instance_is_terminated"},
	machineCreate: "RunInstances",
	forwards: func(_ context.Context, _ *Harness, s State) (have, want []string, err error) {
		_, ids, _ := strings.Cut(s.Kind(targetGroups)[0].Detail, ": ")
		have = strings.Fields(ids)
		for _, i := range s.Kind(interfaces) {
			if i.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup {
				want = append(want, i.Detail)
			}
		}
		return have, want, nil
	},
	// Three control planes have two processors each, two workers four.
	limitMachines: func(ctx context.Context, h *Harness) error {
		return h.SetAWS(ctx, "vcpus", map[string]int{"standard": 3*2 + 2*4 - 1})
	},
	extensions: []string{"siderolabs/intel-ucode"},
}
