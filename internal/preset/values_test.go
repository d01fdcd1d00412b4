package preset

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/cluster"
)

// valueOf returns what a preset sets for a cluster at a path such as "a.b", as Helm reads it: the last document that has it wins.
func valueOf(t *testing.T, c cluster.Cluster, preset, path string) any {
	t.Helper()
	c.Spec.Addons = []cluster.Addon{{Preset: preset}}
	if problems := Expand(&c, "v1.14"); len(problems) > 0 {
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
