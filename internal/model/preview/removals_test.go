package preview

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func specOf(planes int, groups ...cluster.NodeGroup) cluster.Spec {
	return cluster.Spec{ControlPlane: cluster.ControlPlane{Replicas: planes}, NodeGroups: groups}
}

func TestRemovals(t *testing.T) {
	web, db := cluster.NodeGroup{Name: "web", Max: 3}, cluster.NodeGroup{Name: "db", Max: 3}
	withAddon := specOf(3, web)
	withAddon.Addons = []cluster.Addon{{Name: "shop"}}
	for name, tc := range map[string]struct {
		was, want     cluster.Spec
		workflows     []string
		sizes         map[string]int
		names, toName []string
	}{
		"the same":                   {was: specOf(3, web), want: specOf(3, web), workflows: []string{"web", cluster.ControlPlaneGroup}},
		"a group":                    {was: specOf(3, web, db), want: specOf(3, web), workflows: []string{"db"}, names: []string{"db"}, toName: []string{"db"}},
		"a group of an earlier spec": {was: specOf(3, web), want: specOf(3, web), workflows: []string{"db"}, names: []string{"db"}},
		"control planes":             {was: specOf(3), want: specOf(1), names: []string{cluster.ControlPlaneGroup}},
		"control planes that a stopped run has added": {
			was: specOf(1), want: specOf(1), sizes: map[string]int{cluster.ControlPlaneGroup: 3}, names: []string{cluster.ControlPlaneGroup},
		},
		"at its max":    {was: specOf(3, web), want: specOf(3, web), sizes: map[string]int{"web": 3}},
		"above its max": {was: specOf(3, web), want: specOf(3, web), sizes: map[string]int{"web": 4}, names: []string{"web/max"}},
		"an addon":      {was: withAddon, want: specOf(3, web), names: []string{"addon/shop"}},
	} {
		rec := cluster.Record{Spec: tc.was}
		for _, group := range tc.workflows {
			rec.GroupWorkflows = append(rec.GroupWorkflows, cluster.GroupID("demo", group))
		}
		got := RemovalsOf(rec, tc.want, tc.sizes)
		if diff := cmp.Diff([][]string{tc.names, tc.toName}, [][]string{got.Strings(), got.GroupsToConfirm()}); diff != "" {
			t.Errorf("%s:\n%s", name, diff)
		}
		if left := got.Without(tc.names); len(left) > 0 {
			t.Errorf("%s: an approval of all leaves %v", name, left)
		}
	}
}

func TestNamesOfRemovals(t *testing.T) {
	want := Removals{{Kind: Group, Name: "db"}, {Kind: ControlPlanes, Name: cluster.ControlPlaneGroup}, {Kind: AboveMax, Name: "web"}, {Kind: Addon, Name: "a"}}
	var got Removals
	text, err := json.Marshal(want)
	if err != nil || string(text) != `["db","`+cluster.ControlPlaneGroup+`","web/max","addon/a"]` || json.Unmarshal(text, &got) != nil || !slices.Equal(got, want) {
		t.Errorf("%s is read as %v: %v", text, got, err)
	}
	if both := ParseRemovals([]string{"addon/max"}); !both.Has(Addon) || !both.Has(AboveMax) {
		t.Errorf("addon/max is read as %+v", both)
	}
}
