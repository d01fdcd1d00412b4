package plan

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

// Each edit is the same change in two clusters that differ otherwise, and no two edits are.
func TestChangeOf(t *testing.T) {
	document := func(of, text string) cluster.Source {
		return cluster.Source{Ref: of + "/" + text, SHA256: cluster.Digest([]byte(text))}
	}
	spec := func(name string) cluster.Cluster {
		return cluster.Cluster{Metadata: cluster.Metadata{Name: name}, Spec: cluster.Spec{
			Cloud:      cluster.Cloud{Provider: "cloudscale", Zone: name},
			Talos:      cluster.Talos{Version: "v1.13.5", Patches: []cluster.Source{document(name, "base"), document(name, name)}},
			NodeGroups: []cluster.NodeGroup{{Name: "worker", Flavor: name, Max: 3}, {Name: name}},
			Addons:     []cluster.Addon{{Name: "shop", Values: []cluster.Source{document(name, name)}, Rendered: cluster.Rendering{From: name}}},
		}}
	}
	seen := map[string]string{"": "no edit"}
	for what, change := range map[string]func(name string, s *cluster.Spec){
		"a version":        func(_ string, s *cluster.Spec) { s.Talos.Version = "v1.13.9" },
		"another version":  func(_ string, s *cluster.Spec) { s.Talos.Version = "v1.13.8" },
		"a group's max":    func(_ string, s *cluster.Spec) { s.NodeGroups[0].Max++ },
		"a label":          func(_ string, s *cluster.Spec) { s.NodeGroups[0].Labels = map[string]string{"a": ""} },
		"a new group":      func(_ string, s *cluster.Spec) { s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "gpu"}) },
		"a removed group":  func(_ string, s *cluster.Spec) { s.NodeGroups = s.NodeGroups[1:] },
		"a patch":          func(n string, s *cluster.Spec) { s.Talos.Patches[0] = document(n, "new") },
		"one more patch":   func(n string, s *cluster.Spec) { s.Talos.Patches = append(s.Talos.Patches, document(n, "new")) },
		"one patch less":   func(_ string, s *cluster.Spec) { s.Talos.Patches = s.Talos.Patches[1:] },
		"a chart's number": func(n string, s *cluster.Spec) { s.Addons[0].Chart.Version, s.Addons[0].Rendered.From = "2.0.0", n+"2" },
		"a patch that another takes back": func(n string, s *cluster.Spec) {
			s.Talos.Patches[0], s.ControlPlane.Patches = document(n, "new"), []cluster.Source{document(n, "base")}
		},
	} {
		of := func(name string) string {
			want := spec(name)
			change(name, &want.Spec)
			return ChangeOf(spec(name), want)
		}
		a, b := of("lpg1"), of("rma1")
		if a != b || seen[a] != "" {
			t.Errorf("%s is %q and %q, the same as %q", what, a, b, seen[a])
		}
		seen[a] = what
	}
	swapped := spec("a")
	p := swapped.Spec.Talos.Patches
	if p[0], p[1] = p[1], p[0]; ChangeOf(spec("a"), swapped) == "" || ChangeOf(swapped, swapped) != "" {
		t.Error("the order of patches does not count, or an equal spec is a change")
	}
}
