package poolplan

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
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
	s := OneAtATime(upgradeplan.UpgradeStrategy{MaxUnavailable: "3", Groups: []upgradeplan.GroupStrategy{{Group: "surge", Surge: 2}}},
		[]string{"surge", "plain"})
	for group, want := range map[string]int{"surge": 1, "plain": 1, "other": 3} {
		if got := upgradeplan.MaxUnavailable(s, group, 10); got != want {
			t.Errorf("%s: %d at a time, want %d", group, got, want)
		}
	}
}

func TestWaysPastUnreachable(t *testing.T) {
	rec, want := cluster.Record{Ref: cluster.Ref{Name: "demo"}}, cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "worker", Max: 1}}}
	rec.Spec.Cloud.Provider, rec.Spec.Cloud.Pool, want.ControlPlane.Replicas = "machines", cluster.Source{Ref: "a", SHA256: "a"}, 1
	node := func(id, group string, role cluster.Role, problem string) (n upgradeplan.UpgradeNode) {
		n.Name, n.Machine, n.Group, n.Role, n.Problem = "node-"+id, id, group, role, problem
		return n
	}
	got := WaysPastUnreachable(rec, want, []upgradeplan.UpgradeNode{
		node("a", "worker", cluster.RoleWorker, "silent"), node("b", "worker", cluster.RoleWorker, "silent"),
		node("c", "cp", cluster.RoleControlPlane, "silent"), node("d", "cp", cluster.RoleControlPlane, ""), node("e", "cp", cluster.RoleControlPlane, ""),
	})
	for _, text := range []string{"ichor scale demo/worker --delete a", "ichor replace demo demo-worker-b;", "ichor replace demo demo-cp-c"} {
		if !strings.Contains(got, text) {
			t.Errorf("%q lacks %q", got, text)
		}
	}
}
