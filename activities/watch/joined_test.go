package watch

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestJoined(t *testing.T) {
	const id = "cloudscale://1"
	for _, tc := range []struct {
		name  string
		node  cluster.KubeNode
		ready bool
		want  string
	}{
		{"complete", cluster.KubeNode{Ready: true, ProviderID: id}, true, ""},
		{"no CNI", cluster.KubeNode{Reason: "cni"}, false, "not Ready: cni"},
		{"no cloud controller", cluster.KubeNode{Ready: true, Uninitialized: true}, false, "not initialised"},
		{"no provider ID", cluster.KubeNode{Ready: true}, false, "no provider ID"},
		{"of another machine", cluster.KubeNode{Ready: true, ProviderID: "openstack://1"}, false, "the machine " + id},
	} {
		ready, why := joined(tc.node, id)
		if ready != tc.ready || !strings.Contains(why, tc.want) {
			t.Errorf("%s: %v, %q", tc.name, ready, why)
		}
	}
}

func TestUninitialisedNodeOnAWSNamesTheInstanceProfile(t *testing.T) {
	for id, want := range map[string]bool{"aws:///eu-central-1a/i-1": true, "cloudscale://1": false} {
		if _, why := joined(cluster.KubeNode{Ready: true, Uninitialized: true}, id); strings.Contains(why, "instance profile") != want {
			t.Errorf("%s: %q", id, why)
		}
	}
}
