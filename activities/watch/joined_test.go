package watch

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestJoined(t *testing.T) {
	const id = "cloudscale://1"
	for _, tc := range []struct {
		name  string
		node  live.KubeNode
		ready bool
		want  string
	}{
		{"complete", live.KubeNode{Ready: true, ProviderID: id}, true, ""},
		{"no CNI", live.KubeNode{Reason: "cni"}, false, "not Ready: cni"},
		{"no cloud controller", live.KubeNode{Ready: true, Uninitialized: true}, false, "not initialised"},
		{"no provider ID", live.KubeNode{Ready: true}, false, "no provider ID"},
		{"of another machine", live.KubeNode{Ready: true, ProviderID: "openstack://1"}, false, "the machine " + id},
	} {
		ready, why := joined(tc.node, id)
		if ready != tc.ready || !strings.Contains(why, tc.want) {
			t.Errorf("%s: %v, %q", tc.name, ready, why)
		}
	}
}

func TestUninitialisedNodeOnAWSNamesTheInstanceProfile(t *testing.T) {
	for id, want := range map[string]bool{"aws:///eu-central-1a/i-1": true, "cloudscale://1": false} {
		if _, why := joined(live.KubeNode{Ready: true, Uninitialized: true}, id); strings.Contains(why, "instance profile") != want {
			t.Errorf("%s: %q", id, why)
		}
	}
}
