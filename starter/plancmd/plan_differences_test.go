package plancmd

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestDifferencesNameFields(t *testing.T) {
	a := cluster.Spec{Talos: cluster.Talos{Version: "v1.13.5", Extensions: []string{"a/b"}}, NodeGroups: []cluster.NodeGroup{{Name: "x", Max: 3}}}
	b := a
	b.Talos.Version, b.Talos.Extensions = "v1.13.6", nil
	b.NodeGroups = []cluster.NodeGroup{{Name: "x", Max: 4}, {Name: "y", Max: 1, Flavor: "f"}}
	got := Differences(a, b)
	for _, want := range []string{
		"spec.nodeGroups[0].max is 4, was 3", "spec.nodeGroups[1].name is new: y",
		"spec.talos.extensions[0] is removed, was a/b", "spec.talos.version is v1.13.6, was v1.13.5",
	} {
		if !strings.Contains(strings.Join(got, "\n"), want) {
			t.Errorf("%q is not among:\n%s", want, strings.Join(got, "\n"))
		}
	}
	if same := Differences(a, a); len(same) > 0 {
		t.Errorf("equal specs differ: %v", same)
	}
}
