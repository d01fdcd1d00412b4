package datastores

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// No worker starts the groups of a cluster that does not answer.
func TestRestoreAfterTheLossOfTemporal(t *testing.T) {
	// story strikes the first control planes, and has a restore put others in their place.
	story := func(s *stricken, dead int, strike func(name string), restores func()) {
		survivors, old := s.Names(lives.Workers), s.Names(lives.Planes)
		s.backUp()
		s.LoseTemporal()
		for _, name := range old[:dead] {
			strike(name)
		}
		time.Sleep(20 * time.Minute)
		restores()
		s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
		got := s.Names(lives.Planes)
		stays := slices.ContainsFunc(old, func(n string) bool { return slices.Contains(got, n) })
		if !slices.Equal(s.Names(lives.Workers), survivors) || len(got) != len(old) || stays {
			s.T.Fatalf("the worker nodes %s are now %s, and the control planes %s are %s", survivors, s.Names(lives.Workers), old, got)
		}
	}
	restore := func(s *stricken) func() { return func() { s.does("restore demo --yes --unreachable-is-lost") } }
	t.Run("the only one hangs", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, 1, s.World.Kill, restore(s))
		})
	})
	t.Run("two of three are gone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 3)
			story(s, 2, s.World.Vanish, restore(s))
		})
	})
	t.Run("none is left", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, 1, s.World.Vanish, func() {
				s.follow(s.exits(lives.ExitConflict, "restore demo --yes"), "no node group runs", remedy.Recover(lives.Demo))
			})
		})
	})
	t.Run("the removal of a group is cut off", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			s.File.Batch = true
			s.does(lives.ApplyFile)
			s.backUp()
			s.File.Batch = false
			s.does(lives.ApplyFile + " --detach")
			s.Soon("the recorded spec lacks the group", func() bool { return len(s.Record().Spec.NodeGroups) == 1 })
			s.LoseTemporal()
			s.World.Kill(s.Names(lives.Planes)[0])
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes --unreachable-is-lost", "group batch is not removed yet")
			s.does("unprotect demo")
			s.does(lives.ApplyFile)
			s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
		})
	})
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
			s.db.SetObject(lives.ShopObject, true)
			story(s, 1, s.World.Kill, restore(s))
			s.wantObjects(lives.ShopObject)
		})
	})
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(lives.ShopObject)
			story(s.stricken, 1, s.World.Kill, restore(s.stricken))
			s.serves(lives.ShopObject)
		})
	})
}
