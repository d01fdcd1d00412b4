package plan

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

func TestOnlyResizes(t *testing.T) {
	spec := func() (s cluster.Spec) {
		s.Cloud.Provider, s.Cloud.Pool = "machines", cluster.Source{Ref: "a", SHA256: "a"}
		s.ControlPlane.Replicas, s.NodeGroups = 3, []cluster.NodeGroup{{Name: "worker", Flavor: "large", Min: 2, Max: 2}}
		return s
	}
	for name, c := range map[string]struct {
		edit func(*cluster.Spec)
		want bool
	}{
		"nothing":              {func(*cluster.Spec) {}, false},
		"the pool":             {func(s *cluster.Spec) { s.Cloud.Pool = cluster.Source{Ref: "b", SHA256: "b"} }, true},
		"min":                  {func(s *cluster.Spec) { s.NodeGroups[0].Min = 1 }, true},
		"fewer control planes": {func(s *cluster.Spec) { s.ControlPlane.Replicas = 1 }, true},
		"more control planes":  {func(s *cluster.Spec) { s.ControlPlane.Replicas = 5 }, false},
		"min and a flavor":     {func(s *cluster.Spec) { s.NodeGroups[0].Min, s.NodeGroups[0].Flavor = 1, "small" }, false},
		"a group is removed":   {func(s *cluster.Spec) { s.NodeGroups = nil }, false},
	} {
		want := spec()
		if c.edit(&want); OnlyResizes(spec(), want) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

func TestOneAtATime(t *testing.T) {
	s := OneAtATime(UpgradeStrategy{MaxUnavailable: "3", Groups: []GroupStrategy{{Group: "surge", Surge: 2}}}, []string{"surge", "plain"})
	for group, want := range map[string]int{"surge": 1, "plain": 1, "other": 3} {
		if got := MaxUnavailable(s, group, 10); got != want {
			t.Errorf("%s: %d at a time, want %d", group, got, want)
		}
	}
}
