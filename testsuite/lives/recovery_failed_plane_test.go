package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// losesPlaneInRecovery interrupts a recovery when its etcd runs, and strikes a new control plane.
func (s *stricken) losesPlaneInRecovery(strike func(name string)) (key, plane string) {
	key = s.backUp()
	s.loseTemporal()
	s.vanish(s.names(planes)...)
	s.startByHand(api.TypeRecoverCluster, `{"cluster": "demo", "key": "`+key+`"}`)
	s.soon("etcd runs", func() bool { return s.world.Quorum(demo) })
	s.does("cancel demo")
	time.Sleep(5 * time.Minute)
	plane = s.names(planes)[0]
	strike(plane)
	time.Sleep(20 * time.Minute)
	return key, plane
}

// finishesRecovery follows what a repair has said.
func (s *stricken) finishesRecovery(said, failed string, survivors []string) {
	planesBefore := s.names(planes)
	s.follow(said, "To finish the recovery", remedy.Recover(demo))
	s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
	if got := s.names(workers); !slices.Equal(got, survivors) || !slices.Equal(s.names(planes), planesBefore) || slices.Contains(planesBefore, failed) {
		s.t.Fatalf("the worker nodes are %s, not %s, and the control planes %s", got, survivors, s.names(planes))
	}
}

func TestRecoveryLosesItsControlPlane(t *testing.T) {
	// replaces follows the advice of the repeated recovery. A dead machine needs the consent that the restore asks for.
	replaces := func(s *stricken, key string, dead bool) string {
		restore := remedy.RestoreFrom(demo, key)
		if a := s.types("recover", demo, "--yes"); a.code == 0 || !strings.Contains(a.errOut, string(restore)) {
			s.t.Fatalf("exit code %d, without %q:\n%s", a.code, restore, a.errOut)
		}
		if dead {
			confirmed := remedy.ConfirmLoss(demo, key)
			s.exits(exitConflict, strings.TrimPrefix(string(restore), "ichor ")+" --yes", string(confirmed))
			restore = confirmed
		}
		return s.does(strings.TrimPrefix(string(restore), "ichor ") + " --yes")
	}
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(shopObject)
			survivors := s.names(workers)
			_, failed := s.losesPlaneInRecovery(s.world.Vanish)
			s.finishesRecovery(replaces(s.stricken, "", false), failed, survivors)
			s.serves(shopObject)
		})
	})
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
			s.db.SetObject(shopObject, true)
			survivors := s.names(workers)
			_, failed := s.losesPlaneInRecovery(s.world.Kill)
			s.finishesRecovery(replaces(s, "", true), failed, survivors)
			s.wantObjects(shopObject)
		})
	})
	t.Run("etcd", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			survivors := s.names(workers)
			key, failed := s.losesPlaneInRecovery(s.world.Kill)
			s.finishesRecovery(replaces(s, key, true), failed, survivors)
		})
	})
	t.Run("one of three", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 3)
			survivors := s.names(workers)
			_, failed := s.losesPlaneInRecovery(s.world.Vanish)
			said := s.does("replace demo " + failed)
			s.file.max++
			s.exits(exitConflict, applyFile, "its recovery has not finished", string(remedy.Recover(demo)))
			s.file.max--
			s.finishesRecovery(said, failed, survivors)
		})
	})
}

// The record must go on naming the old control plane, by which the restore finds its successor.
func TestRecoveryWaitsForItsRestore(t *testing.T) {
	story := func(s *stricken, restores func()) {
		survivors := s.names(workers)
		_, failed := s.losesPlaneInRecovery(s.world.SwitchOff)
		restores()
		s.soon("etcd is restored", func() bool { return s.record().BootstrapsSuccessor() && s.world.Quorum(demo) })
		s.does("cancel demo")
		time.Sleep(5 * time.Minute)
		said := s.exits(exitConflict, "recover demo --yes")
		s.finishesRecovery(s.follow(said, "a restore has not finished", remedy.Restore(demo)), failed, survivors)
	}
	t.Run("etcd", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, func() { s.does("restore demo --yes --detach") })
		})
	})
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(shopObject)
			story(s.stricken, func() {
				s.blocks("restore demo", "may have later writes")
				s.does("resume demo")
			})
			s.serves(shopObject)
		})
	})
}

func TestRecoveryWithAHarmfulPatch(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		survivors := s.names(workers)
		s.backUp()
		s.breakByPatch()
		s.loseTemporal()
		s.vanish(s.names(planes)...)
		s.exits(1, "recover demo --yes", "its config breaks it", "correct it; then run: ichor apply")
		s.does(applyFile)
		s.serves(lastObject)
		s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
		if got := s.names(workers); !slices.Equal(got, survivors) {
			s.t.Fatalf("the worker nodes are %s, not %s", got, survivors)
		}
	})
}

// The restore has to end without a ready node, since the recovery and the correction wait for it.
func TestRecoveryWithAHarmfulPatchLosesItsControlPlane(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.breakByPatch()
		s.losesPlaneInRecovery(s.world.SwitchOff)
		s.blocks("restore demo", "may have later writes")
		s.does("resume demo")
		s.slowly("the restore ends", s.idle)
		s.exits(1, "recover demo --yes", "its config breaks it", "correct it; then run: ichor apply")
		s.does(applyFile)
		s.serves(lastObject)
		s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
	})
}

func withEtcd(t *testing.T, replicas int) *stricken {
	l := newLife(t, nil)
	l.file = file{planes: replicas, max: 3}
	s := &stricken{life: l, types: func(args ...string) answer {
		defer l.slowQueries()()
		return l.runWith(l.file.String(), args...)
	}}
	s.does(applyFile)
	return s
}
