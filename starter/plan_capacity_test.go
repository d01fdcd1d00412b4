package starter

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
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
