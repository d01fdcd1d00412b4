package gitops

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

func setsNothing(cluster.Source) decode.DocumentSettings { return nil }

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
			return ChangeOf(spec(name), want, setsNothing)
		}
		a, b := of("lpg1"), of("rma1")
		if a != b || seen[a] != "" {
			t.Errorf("%s is %q and %q, the same as %q", what, a, b, seen[a])
		}
		seen[a] = what
	}
	swapped := spec("a")
	p := swapped.Spec.Talos.Patches
	if p[0], p[1] = p[1], p[0]; ChangeOf(spec("a"), swapped, setsNothing) == "" || ChangeOf(swapped, swapped, setsNothing) != "" {
		t.Error("the order of patches does not count, or an equal spec is a change")
	}
}

// A base replaces one of its documents. A cluster with a document of its own has the same change as one without, unless that overrides it.
func TestOverriddenChanges(t *testing.T) {
	const (
		old    = "machine: {sysctls: {a: '1', b: '1'}}\n---\n{apiVersion: v1alpha1, kind: K, name: n, size: 1}"
		next   = "machine: {sysctls: {a: '2', b: '1'}}\n---\n{apiVersion: v1alpha1, kind: K, name: n, size: 2}"
		setsA  = "machine: {sysctls: {a: '1'}}"
		ofKind = "{apiVersion: v1alpha1, kind: K, size: 1, name: "
	)
	texts := map[string]string{}
	list := func(all ...string) (out []cluster.Source) {
		for _, text := range all {
			sum := cluster.Digest([]byte(text))
			texts[sum], out = text, append(out, cluster.Source{SHA256: sum})
		}
		return out
	}
	type place func(base string, own ...string) cluster.Spec
	var (
		after place = func(base string, own ...string) cluster.Spec {
			return cluster.Spec{Talos: cluster.Talos{Patches: append(list(base), list(own...)...)}}
		}
		before place = func(base string, own ...string) cluster.Spec {
			return cluster.Spec{Talos: cluster.Talos{Patches: append(list(own...), list(base)...)}}
		}
		inGroup place = func(base string, own ...string) cluster.Spec {
			return cluster.Spec{Talos: cluster.Talos{Patches: list(base)}, NodeGroups: []cluster.NodeGroup{{Name: "db", Patches: list(own...)}}}
		}
		forAll place = func(base string, own ...string) cluster.Spec {
			return cluster.Spec{Talos: cluster.Talos{Patches: list(own...)}, ControlPlane: cluster.ControlPlane{Patches: list(base)}}
		}
		inValues place = func(base string, own ...string) cluster.Spec {
			return cluster.Spec{Addons: []cluster.Addon{{Name: "shop", Values: append(list(base), list(own...)...)}}}
		}
	)
	for name, c := range map[string]struct {
		in        place
		own       string
		overrides bool
	}{
		"a later patch":                 {after, setsA, true},
		"a patch of a group":            {inGroup, setsA, true},
		"later values":                  {inValues, setsA, true},
		"a deleted mapping":             {after, "machine: {sysctls: {$patch: delete}}", true},
		"values that are null":          {inValues, "machine: null", true},
		"a document of the same name":   {after, ofKind + "n}", true},
		"a text that is not YAML":       {after, "{", true},
		"a document of another name":    {after, ofKind + "m}", false},
		"a setting that stays":          {after, "machine: {sysctls: {b: '5', ab: '5'}}", false},
		"an earlier patch":              {before, setsA, false},
		"a patch for all, before those": {forAll, setsA, false},
	} {
		change := func(own ...string) string {
			return ChangeOf(cluster.Cluster{Spec: c.in(old, own...)}, cluster.Cluster{Spec: c.in(next, own...)},
				func(d cluster.Source) decode.DocumentSettings {
					return decode.SettingsOfDocument([]byte(texts[d.SHA256]))
				})
		}
		if differs := change(c.own) != change(); differs != c.overrides {
			t.Errorf("%s makes it another change: %t", name, differs)
		}
	}
}
