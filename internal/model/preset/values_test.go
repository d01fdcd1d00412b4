package preset

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// valueOf returns what a preset sets for a cluster at a path such as "a.b", as Helm reads it: the last document that has it wins.
func valueOf(t *testing.T, c cluster.Cluster, preset, path string) any {
	t.Helper()
	c.Spec.Addons = []cluster.Addon{{Preset: preset}}
	if problems := Expand(&c, Context{Contract: "v1.14"}); len(problems) > 0 {
		t.Fatal(problems)
	}
	var out any
	for _, s := range c.Spec.Addons[0].Values {
		var v any
		if err := yaml.Unmarshal([]byte(s.Inline), &v); err != nil {
			t.Fatal(err)
		}
		for key := range strings.SplitSeq(path, ".") {
			fields, _ := v.(map[string]any)
			v = fields[key]
		}
		if v != nil {
			out = v
		}
	}
	return out
}

// The firewall of Talos does not protect Cilium's node ports, so they exist only in the private network. Running pods get that setting, too.
func TestCiliumHasNodePortsInThePrivateNetwork(t *testing.T) {
	existing := testCluster()
	existing.Spec.Network = cluster.Network{Existing: &cluster.ExistingNetwork{CIDR: "172.16.4.0/22"}}
	for network, c := range map[string]cluster.Cluster{"10.200.0.0/24": testCluster(), "172.16.4.0/22": existing} {
		for path, want := range map[string]any{"nodePort.addresses": []any{network}, "rollOutCiliumPods": true, "operator.rollOutPods": true} {
			if diff := cmp.Diff(want, valueOf(t, c, "cilium", path)); diff != "" {
				t.Errorf("%s in %s (-want +got):\n%s", path, network, diff)
			}
		}
	}
}

func TestHubbleRenewsItsCertificates(t *testing.T) {
	if got := valueOf(t, testCluster(), "cilium", "hubble.tls.auto.method"); got != "cronJob" {
		t.Errorf("the method is %v", got)
	}
}

// A kubelet gets a certificate for every address that a node can have, and for none at which pods or nodes call the Kubernetes API by way of
// a Service or of localhost.
func TestAddressesOfKubeletCertificates(t *testing.T) {
	for name, tc := range map[string]struct {
		services, pods   string
		approved, denied []string
	}{
		"default ranges": {
			approved: []string{"10.200.0.7", "10.95.255.255", "10.112.0.0", "10.245.0.0", "192.168.1.1", "203.0.113.9", "128.0.0.0", "2001:db8::1", "fd00::1"},
			denied:   []string{"10.96.0.0", "10.96.0.1", "10.111.255.255", "10.244.3.4", "127.0.0.1", "127.255.255.255", "0.0.0.0", "::1", "::"},
		},
		"own ranges": {
			services: "172.20.0.16/28", pods: "100.64.0.0/14",
			approved: []string{"10.96.0.1", "10.244.3.4", "172.20.0.15", "172.20.0.32", "100.68.0.0"},
			denied:   []string{"172.20.0.17", "172.20.0.31", "100.67.255.255", "127.0.0.1"},
		},
		"ranges that validation refuses": {services: "none", pods: "fd00::/48", approved: []string{"10.200.0.7"}, denied: []string{"127.0.0.1"}},
	} {
		for _, provider := range []string{"aws", "cloudscale"} {
			c := testCluster()
			c.Spec.Cloud.Provider, c.Spec.Network.ServiceCIDR, c.Spec.Network.PodCIDR = provider, tc.services, tc.pods
			list, _ := valueOf(t, c, "kubelet-csr-approver", "providerIpPrefixes").([]any)
			got := slices.DeleteFunc(slices.Concat(tc.approved, tc.denied), func(address string) bool {
				return !slices.ContainsFunc(list, func(item any) bool {
					text, _ := item.(string)
					return netip.MustParsePrefix(text).Contains(netip.MustParseAddr(address))
				})
			})
			if diff := cmp.Diff(tc.approved, got); diff != "" {
				t.Errorf("%s on %s: approved (-want +got):\n%s", name, provider, diff)
			}
		}
	}
}

// Charts refuse a number or a boolean where they expect the name of the cluster.
func TestClusterNameStaysText(t *testing.T) {
	for _, name := range []string{"demo", "2026", "007", "1e3", "no", "null"} {
		c := testCluster()
		c.Metadata.Name, c.Spec.Cloud.Provider = name, "aws"
		for preset, path := range map[string]string{"external-dns": "txtOwnerId", "aws-load-balancer-controller": "clusterName"} {
			if got := valueOf(t, c, preset, path); got != name {
				t.Errorf("%s of %s is %#v, want %q", path, preset, got, name)
			}
		}
	}
}
