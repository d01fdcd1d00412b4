package preview

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPlanWarnsOfLessCapacity(t *testing.T) {
	type groups = []cluster.NodeGroup
	was := cluster.Spec{NodeGroups: groups{{Name: "a", Min: 1, Max: 6}}}
	for name, tc := range map[string]struct {
		want  groups
		sizes map[string]int
		warns bool
	}{
		"renamed":               {groups{{Name: "b", Min: 1}}, map[string]int{"a": 3}, true},
		"renamed, with a count": {groups{{Name: "b", Min: 1, Count: new(3)}}, map[string]int{"a": 3}, false},
		"split":                 {groups{{Name: "b", Min: 1}, {Name: "c", Min: 2}}, map[string]int{"a": 3}, false},
		"reverted":              {groups{{Name: "b", Min: 1}}, map[string]int{"a": 3, "b": 3}, false},
		"offline":               {groups{{Name: "b"}}, nil, true},
		"only removed":          {nil, map[string]int{"a": 3}, false},
		"only added":            {groups{{Name: "a", Min: 1}, {Name: "b"}}, map[string]int{"a": 3}, false},
	} {
		if got := capacityWarnings(was, cluster.Spec{NodeGroups: tc.want}, tc.sizes); len(got) > 0 != tc.warns {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestGroupsNameTheirMachines(t *testing.T) {
	var names []string
	for i := range 12 {
		names = append(names, fmt.Sprint("m", i))
	}
	rec := cluster.Record{Spec: specOf(3, cluster.NodeGroup{Name: "db", Max: 3}, cluster.NodeGroup{Name: "web", Max: 3})}
	p := Of(rec, specOf(3, cluster.NodeGroup{Name: "web", Max: 2}, cluster.NodeGroup{Name: "back", Max: 2}), Observed{
		Sizes: map[string]int{"db": 12, "web": 3}, Machines: map[string][]string{"db": names, "web": names, "back": names[:2]},
	})
	got := map[string]string{}
	for _, c := range p.Changes {
		got[c.Field] = EffectText(c)
	}
	if diff := cmp.Diff(map[string]string{
		"spec.nodeGroups[db]":      "drains and deletes 12 machines: m0, m1, m2, m3, m4, m5, m6, m7, m8, m9 and 2 more",
		"spec.nodeGroups[web].max": "drains and deletes 1 machine: the group has 3; ichor upgrade keeps them",
		"spec.nodeGroups[back]":    "at once: its removal is canceled, and it keeps 2 machines",
	}, got); diff != "" {
		t.Error(diff)
	}
}
