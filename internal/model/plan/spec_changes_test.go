package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A generated password makes each rendering of an addon another one.
func TestSameSpec(t *testing.T) {
	with := func(from, manifest string) cluster.Spec {
		return cluster.Spec{Addons: []cluster.Addon{{Name: "a", Rendered: cluster.Rendering{From: from, Manifest: cluster.Source{SHA256: manifest}}}}}
	}
	for _, tc := range []struct {
		was, want cluster.Spec
		same      bool
	}{
		{with("x", "1"), with("x", "1"), true},
		{with("x", "1"), with("x", "2"), true},
		{with("x", "1"), with("y", "1"), false},
		{cluster.Spec{}, with("x", "1"), false},
		{cluster.Spec{}, cluster.Spec{Backup: &cluster.Backup{Off: true}}, false},
	} {
		if got := SameSpec(tc.was, tc.want); got != tc.same {
			t.Errorf("%+v and %+v: %t", tc.was, tc.want, got)
		}
	}
}

func TestChanges(t *testing.T) {
	was := cluster.Spec{
		Network:      cluster.Network{AdminCIDRs: []string{"198.51.100.0/24"}},
		ControlPlane: cluster.ControlPlane{Replicas: 3},
		NodeGroups: []cluster.NodeGroup{
			{Name: "general", Flavor: "flex-8-4", Min: 1, Max: 6},
			{Name: "batch", Flavor: "flex-4-2", Max: 3},
		},
	}
	for name, tc := range map[string]struct {
		change func(*cluster.Spec)
		want   []string
	}{
		"nothing": {change: func(*cluster.Spec) {}},
		"written otherwise": {change: func(s *cluster.Spec) {
			s.NodeGroups = []cluster.NodeGroup{s.NodeGroups[1], s.NodeGroups[0]}
			s.NodeGroups[1].DiskGiB = cluster.DefaultDiskGiB
		}},
		"what stages show": {change: func(s *cluster.Spec) { s.Talos.Version, s.Manifests = "v1.14.1", []cluster.Manifest{{Name: "m"}} }},
		"bounds": {
			change: func(s *cluster.Spec) { s.NodeGroups[0].Min, s.NodeGroups[0].Max = 2, 8 },
			want:   []string{"spec.nodeGroups[general].min is 2, it was 1", "spec.nodeGroups[general].max is 8, it was 6"},
		},
		"groups": {
			change: func(s *cluster.Spec) {
				s.NodeGroups[1] = cluster.NodeGroup{Name: "db", Flavor: "flex-16-8", Min: 1, Max: 3, Count: new(2)}
			},
			want: []string{
				"spec.nodeGroups[db] is new: 1 to 3 machines flex-16-8, 2 at first",
				"spec.nodeGroups[batch] is removed, it was 0 to 3 machines flex-4-2",
			},
		},
		"labels and taints": {
			change: func(s *cluster.Spec) {
				s.NodeGroups[0].Labels = map[string]string{"b": "2", "a": "1"}
				s.NodeGroups[0].Taints = []cluster.Taint{{Key: "gpu", Value: "yes", Effect: "NoSchedule"}, {Key: "x", Effect: "NoExecute"}}
			},
			want: []string{"spec.nodeGroups[general].labels is new: a=1, b=2", "spec.nodeGroups[general].taints is new: gpu=yes:NoSchedule, x:NoExecute"},
		},
		"administrators": {
			change: func(s *cluster.Spec) { s.Network.AdminCIDRs = []string{"203.0.113.0/24", "198.51.100.0/24"} },
			want:   []string{"spec.network.adminCIDRs is 198.51.100.0/24, 203.0.113.0/24, it was 198.51.100.0/24"},
		},
		"autoscaling": {
			change: func(s *cluster.Spec) {
				s.NodeGroups[0].Autoscaling = &cluster.Autoscaling{ScaleDownUtilizationThreshold: 0.3}
				s.NodeGroups[0].Alternatives = []cluster.Alternative{{Flavor: "flex-8-2"}}
			},
			want: []string{
				"spec.nodeGroups[general].alternatives is new: flex-8-2 in the same zone",
				"spec.nodeGroups[general].autoscaling is new: scaleDownUtilizationThreshold 0.3",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := cluster.Cluster{Spec: was}.Normalise().Spec
			tc.change(&want)
			var got []string
			for _, c := range SettingChanges(was, want) {
				got = append(got, c.String())
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if n := len(SettingChanges(want, want)); n != 0 {
				t.Errorf("%d changes of nothing", n)
			}
		})
	}
}
