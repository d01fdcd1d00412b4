package lives

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// No worker starts the groups of a cluster that does not answer.
func TestRestoreAfterTheLossOfTemporal(t *testing.T) {
	// story strikes the first control planes, and has a restore put others in their place.
	story := func(s *stricken, dead int, strike func(name string), restores func()) {
		survivors, old := s.names(workers), s.names(planes)
		s.backUp()
		s.loseTemporal()
		for _, name := range old[:dead] {
			strike(name)
		}
		time.Sleep(20 * time.Minute)
		restores()
		s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
		got := s.names(planes)
		stays := slices.ContainsFunc(old, func(n string) bool { return slices.Contains(got, n) })
		if !slices.Equal(s.names(workers), survivors) || len(got) != len(old) || stays {
			s.t.Fatalf("the worker nodes %s are now %s, and the control planes %s are %s", survivors, s.names(workers), old, got)
		}
	}
	restore := func(s *stricken) func() { return func() { s.does("restore demo --yes --unreachable-is-lost") } }
	t.Run("the only one hangs", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, 1, s.world.Kill, restore(s))
		})
	})
	t.Run("two of three are gone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 3)
			story(s, 2, s.world.Vanish, restore(s))
		})
	})
	t.Run("none is left", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, 1, s.world.Vanish, func() {
				s.follow(s.exits(exitConflict, "restore demo --yes"), "no node group runs", remedy.Recover(demo))
			})
		})
	})
	t.Run("the removal of a group is cut off", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			s.file.batch = true
			s.does(applyFile)
			s.backUp()
			s.file.batch = false
			s.does(applyFile + " --detach")
			s.soon("the recorded spec lacks the group", func() bool { return len(s.record().Spec.NodeGroups) == 1 })
			s.loseTemporal()
			s.world.Kill(s.names(planes)[0])
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes --unreachable-is-lost", "group batch is not removed yet")
			s.does("unprotect demo")
			s.does(applyFile)
			s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
		})
	})
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
			s.db.SetObject(shopObject, true)
			story(s, 1, s.world.Kill, restore(s))
			s.wantObjects(shopObject)
		})
	})
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(shopObject)
			story(s.stricken, 1, s.world.Kill, restore(s.stricken))
			s.serves(shopObject)
		})
	})
}
