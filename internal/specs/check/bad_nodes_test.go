package check_test

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func TestBadNetworksAndGroups(t *testing.T) {
	checkBad(t, []badSpec{
		{
			name: "no network", edit: []string{"cidr: 10.200.0.0/24", "cidr:"},
			want: input.Problems{problem("spec.network.cidr", "is required, for example 10.200.0.0/24")},
		},
		{
			name: "CIDR syntax", edit: []string{"10.200.0.0/24", "10.200.0.0"},
			want: input.Problems{problem("spec.network.cidr", "needs a prefix length; a single address is 10.200.0.0/32")},
		},
		{
			name: "loopback on a cloud", edit: []string{"10.200.0.0/24", "127.77.0.0/24"},
			want: input.Problems{problem("spec.network.cidr", "must be an IPv4 range for a private network")},
		},
		{
			name: "host bits", edit: []string{"10.200.0.0/24", "10.200.0.7/24"},
			want: input.Problems{problem("spec.network.cidr", "has host bits set; did you mean 10.200.0.0/24?")},
		},
		{
			name: "subnet too small", edit: []string{"10.200.0.0/24", "10.200.0.0/28"},
			want: input.Problems{
				problem("spec.network.cidr", "is too small: it has 13 addresses, and the spec needs up to 16 for 12 machines"),
				problem("spec.network.cidr", "has a prefix of 28 bits, and cloudscale makes networks of 8 to 24"),
			},
		},
		{
			name: "subnet without room for its groups", edit: []string{"max: 4", "max: 200"},
			want: input.Problems{problem("spec.network.cidr",
				"is too small: cloudscale gives at most 145 machines an address in a /24, and the spec needs up to 208; take a /23")},
		},
		{
			name: "subnet in the service range", edit: []string{"10.200.0.0/24", "10.100.0.0/24"},
			want: input.Problems{problem("spec.network.serviceCIDR", "10.96.0.0/12 overlaps with 10.100.0.0/24 of spec.network.cidr")},
		},
		{
			name: "subnet in the pod range", edit: []string{"10.200.0.0/24", "10.244.3.0/24"},
			want: input.Problems{problem("spec.network.podCIDR", "10.244.0.0/16 overlaps with 10.244.3.0/24 of spec.network.cidr")},
		},
		{
			name: "pods and services overlap", edit: []string{"cidr: 10.200.0.0/24", "cidr: 10.200.0.0/24\n    podCIDR: 10.96.0.0/16"},
			want: input.Problems{problem("spec.network.serviceCIDR", "10.96.0.0/12 overlaps with 10.96.0.0/16 of spec.network.podCIDR")},
		},
		{
			name: "too few pod ranges", edit: []string{"cidr: 10.200.0.0/24", "cidr: 10.200.0.0/24\n    podCIDR: 10.244.0.0/21"},
			want: input.Problems{problem("spec.network.podCIDR", "is too small: every node takes a /24 of it, and the spec allows 12 machines")},
		},
		{
			name: "service range too large", edit: []string{"cidr: 10.200.0.0/24", "cidr: 10.200.0.0/24\n    serviceCIDR: 172.0.0.0/8"},
			want: input.Problems{problem("spec.network.serviceCIDR", "is too large: Kubernetes takes at most a /12")},
		},
		{
			name: "network made and brought",
			edit: []string{"cidr: 10.200.0.0/24", "cidr: 10.200.0.0/24\n    existing: {network: n, subnet: s, cidr: 10.201.0.0/24}"},
			want: input.Problems{problem("spec.network.cidr", "cannot be combined with existing; the range belongs in existing.cidr")},
		},
		{name: "network half brought", edit: []string{"cidr: 10.200.0.0/24", "existing: {network: n}"}, want: input.Problems{
			problem("spec.network.existing.subnet", "is required: the cloud's id of the subnet"),
			problem("spec.network.existing.cidr", "is required, for example 10.200.0.0/24"),
		}},
		{
			name: "no admins", edit: []string{"[192.0.2.0/24]", "[]"},
			want: input.Problems{problem("spec.network.adminCIDRs",
				"is required: list the ranges that may reach the machine API and the Kubernetes API, the worker's own address among them")},
		},
		{
			name: "the world", edit: []string{"192.0.2.0/24", "0.0.0.0/0"},
			want: input.Problems{problem("spec.network.adminCIDRs[0]",
				"opens the machine API and the Kubernetes API to the whole internet; narrow it, or set spec.network.allowWorld: true if you want that")},
		},
		{name: "the world in halves", edit: []string{"192.0.2.0/24", "192.0.2.0/24, 0.0.0.0/1, \"::/0\""}, want: input.Problems{
			problem("spec.network.adminCIDRs[1]",
				"opens the machine API and the Kubernetes API to the whole internet; narrow it, or set spec.network.allowWorld: true if you want that"),
			problem("spec.network.adminCIDRs[2]",
				"opens the machine API and the Kubernetes API to the whole internet; narrow it, or set spec.network.allowWorld: true if you want that"),
		}},
		{
			name: "admins among pods", edit: []string{"192.0.2.0/24", "10.244.0.0/24"},
			want: input.Problems{problem("spec.network.adminCIDRs[0]", "10.244.0.0/24 overlaps with 10.244.0.0/16 of spec.network.podCIDR")},
		},
		{
			name: "admin twice", edit: []string{"192.0.2.0/24", "192.0.2.0/24, 192.0.2.0/24"},
			want: input.Problems{problem("spec.network.adminCIDRs[1]", "is listed twice, first as spec.network.adminCIDRs[0]")},
		},
		{
			name: "endpoint twice", edit: []string{"  controlPlane:", "  endpoint: {loadBalancer: {}, address: api.example.com}\n  controlPlane:"},
			want: input.Problems{problem("spec.endpoint", "takes either loadBalancer or address, not both")},
		},
		{
			name: "endpoint with a port", edit: []string{"  controlPlane:", "  endpoint: {address: \"api.example.com:6443\"}\n  controlPlane:"},
			want: input.Problems{problem("spec.endpoint.address", "must be a host name or an IP address without a port; the port is 6443")},
		},
		{
			name: "endpoint as URL", edit: []string{"  controlPlane:", "  endpoint: {address: \"https://api.example.com\"}\n  controlPlane:"},
			want: input.Problems{problem("spec.endpoint.address", "must be a host name or an IP address without scheme and path")},
		},
		{
			name: "kine without a database", edit: []string{"  controlPlane:", "  datastore: kine\n  kine: {image: 'ichor-kine:v1'}\n  controlPlane:"},
			want: input.Problems{problem("spec.kine.url", "is required for kine: a reference such as env:DATABASE_URL, never the URL itself")},
		},
		{
			name: "another datastore", edit: []string{"  controlPlane:", "  datastore: mysql\n  controlPlane:"},
			want: input.Problems{problem("spec.datastore", "must be etcd, kine or sqlite; see docs/guides/choose-datastore.md")},
		},
		{
			name: "two control planes", edit: []string{"replicas: 3", "replicas: 2"},
			want: input.Problems{problem("spec.controlPlane.replicas", "must be 1, 3 or 5, not 2: etcd needs an odd number to keep its quorum")},
		},
		{
			name: "no flavor", edit: []string{"flavor: flex-4-2", "flavor:"},
			want: input.Problems{problem("spec.controlPlane.flavor", "is required, for example flex-4-2")},
		},
		{
			name: "small disk", edit: []string{"flavor: flex-4-2", "flavor: flex-4-2\n    diskGiB: 8"},
			want: input.Problems{problem("spec.controlPlane.diskGiB", "must be at least 10")},
		},
		{
			name: "group named cp", edit: []string{"name: large", "name: cp"},
			want: input.Problems{problem("spec.nodeGroups[1].name", "cp is the name of the control plane's own group")},
		},
		{
			name: "group name twice", edit: []string{"name: large", "name: general"},
			want: input.Problems{problem("spec.nodeGroups[1].name", "is used twice, first by spec.nodeGroups[0]")},
		},
		{
			name: "long group name", edit: []string{"name: large", "name: " + long(21)},
			want: input.Problems{problem("spec.nodeGroups[1].name", "is too long: it has 21 characters, at most 20 are allowed")},
		},
		{
			name: "min above max", edit: []string{"min: 0", "min: 9"},
			want: input.Problems{problem("spec.nodeGroups[1].min", "is 9, more than max, which is 4")},
		},
		{name: "negative min", edit: []string{"min: 0", "min: -1"}, want: input.Problems{problem("spec.nodeGroups[1].min", "must not be negative")}},
		{name: "no max", edit: []string{"max: 4", "max: 0"}, want: input.Problems{problem("spec.nodeGroups[1].max", "must be at least 1")}},
		{
			name: "count above max", edit: []string{"count: 3", "count: 6"},
			want: input.Problems{problem("spec.nodeGroups[0].count", "is 6, which is not between min 1 and max 5")},
		},
		{name: "label syntax", edit: []string{"example.com/tier: general", "-tier: general"}, want: input.Problems{problem("spec.nodeGroups[0].labels.-tier",
			"must have a name of 1 to 63 letters, digits, '-', '_' and '.', beginning and ending with a letter or digit")}},
		{
			name: "label value", edit: []string{"example.com/tier: general", "example.com/tier: a b"},
			want: input.Problems{problem(`spec.nodeGroups[0].labels["example.com/tier"]`,
				"has a value that is not a label value: at most 63 letters, digits, '-', '_' and '.', beginning and ending with a letter or digit")},
		},
		{
			name: "role label", edit: []string{"example.com/tier", "node-role.kubernetes.io/worker"},
			want: input.Problems{problem(`spec.nodeGroups[0].labels["node-role.kubernetes.io/worker"]`,
				"is a label that Kubernetes forbids nodes to set on themselves (NodeRestriction); use a prefix of your own or node.kubernetes.io/")},
		},
		{
			name: "zone label", edit: []string{"example.com/tier", "topology.kubernetes.io/zone"},
			want: input.Problems{problem(`spec.nodeGroups[0].labels["topology.kubernetes.io/zone"]`, "is set by the cloud controller manager")},
		},
		{
			name: "taint effect", edit: []string{"effect: NoSchedule", "effect: Never"},
			want: input.Problems{problem("spec.nodeGroups[0].taints[0].effect", "must be NoSchedule, PreferNoSchedule or NoExecute")},
		},
		{
			name: "taint of Kubernetes", edit: []string{"key: example.com/only", "key: node.kubernetes.io/not-ready"},
			want: input.Problems{problem("spec.nodeGroups[0].taints[0].key", "is set and removed by Kubernetes itself")},
		},
		{name: "reserved tag", edit: []string{"team: infra", "Ichor/cluster: x"}, want: input.Problems{problem("spec.nodeGroups[0].tags.Ichor/cluster",
			"begins with ichor/, which is reserved: Ichor finds its resources by those tags")}},
	})
}
