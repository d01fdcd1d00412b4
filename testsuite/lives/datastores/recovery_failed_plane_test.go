package datastores

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// losesPlaneInRecovery interrupts a recovery when its etcd runs, and strikes a new control plane.
func (s *stricken) losesPlaneInRecovery(strike func(name string)) (key, plane string) {
	key = s.backUp()
	s.LoseTemporal()
	s.vanish(s.Names(lives.Planes)...)
	s.StartByHand(api.TypeRecoverCluster, `{"cluster": "demo", "key": "`+key+`"}`)
	s.Soon("etcd runs", func() bool { return s.World.Quorum(lives.Demo) })
	s.does("cancel demo")
	time.Sleep(5 * time.Minute)
	plane = s.Names(lives.Planes)[0]
	strike(plane)
	time.Sleep(20 * time.Minute)
	return key, plane
}

// finishesRecovery follows what a repair has said.
func (s *stricken) finishesRecovery(said, failed string, survivors []string) {
	planesBefore := s.Names(lives.Planes)
	s.follow(said, "To finish the recovery", remedy.Recover(lives.Demo))
	s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
	if got := s.Names(lives.Workers); !slices.Equal(got, survivors) || !slices.Equal(s.Names(lives.Planes), planesBefore) || slices.Contains(planesBefore,
		failed) {
		s.T.Fatalf("the worker nodes are %s, not %s, and the control planes %s", got, survivors, s.Names(lives.Planes))
	}
}

func TestRecoveryLosesItsControlPlane(t *testing.T) {
	// replaces follows the advice of the repeated recovery. A dead machine needs the consent that the restore asks for.
	replaces := func(s *stricken, key string, dead bool) string {
		restore := remedy.RestoreFrom(lives.Demo, key)
		if a := s.types("recover", lives.Demo, "--yes"); a.Code == 0 || !strings.Contains(a.ErrOut, string(restore)) {
			s.T.Fatalf("exit code %d, without %q:\n%s", a.Code, restore, a.ErrOut)
		}
		if dead {
			confirmed := remedy.ConfirmLoss(lives.Demo, key)
			s.exits(lives.ExitConflict, strings.TrimPrefix(string(restore), "ichor ")+" --yes", string(confirmed))
			restore = confirmed
		}
		return s.does(strings.TrimPrefix(string(restore), "ichor ") + " --yes")
	}
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(lives.ShopObject)
			survivors := s.Names(lives.Workers)
			_, failed := s.losesPlaneInRecovery(s.World.Vanish)
			s.finishesRecovery(replaces(s.stricken, "", false), failed, survivors)
			s.serves(lives.ShopObject)
		})
	})
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
			s.db.SetObject(lives.ShopObject, true)
			survivors := s.Names(lives.Workers)
			_, failed := s.losesPlaneInRecovery(s.World.Kill)
			s.finishesRecovery(replaces(s, "", true), failed, survivors)
			s.wantObjects(lives.ShopObject)
		})
	})
	t.Run("etcd", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			survivors := s.Names(lives.Workers)
			key, failed := s.losesPlaneInRecovery(s.World.Kill)
			s.finishesRecovery(replaces(s, key, true), failed, survivors)
		})
	})
	t.Run("one of three", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 3)
			survivors := s.Names(lives.Workers)
			_, failed := s.losesPlaneInRecovery(s.World.Vanish)
			said := s.does("replace demo " + failed)
			s.File.Max++
			s.exits(lives.ExitConflict, lives.ApplyFile, "its recovery has not finished", string(remedy.Recover(lives.Demo)))
			s.File.Max--
			s.finishesRecovery(said, failed, survivors)
		})
	})
}

// The record must go on naming the old control plane, by which the restore finds its successor.
func TestRecoveryWaitsForItsRestore(t *testing.T) {
	story := func(s *stricken, restores func()) {
		survivors := s.Names(lives.Workers)
		_, failed := s.losesPlaneInRecovery(s.World.SwitchOff)
		restores()
		s.Soon("etcd is restored", func() bool { return s.Record().BootstrapsSuccessor() && s.World.Quorum(lives.Demo) })
		s.does("cancel demo")
		time.Sleep(5 * time.Minute)
		said := s.exits(lives.ExitConflict, "recover demo --yes")
		s.finishesRecovery(s.follow(said, "a restore has not finished", remedy.Restore(lives.Demo)), failed, survivors)
	}
	t.Run("etcd", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := withEtcd(t, 1)
			story(s, func() { s.does("restore demo --yes --detach") })
		})
	})
	t.Run("sqlite", func(t *testing.T) {
		withSQLite(t, func(s *replicated) {
			s.put(lives.ShopObject)
			story(s.stricken, func() {
				s.blocks("restore demo", "may have later writes")
				s.does("resume demo")
			})
			s.serves(lives.ShopObject)
		})
	})
}

func TestRecoveryWithAHarmfulPatch(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		survivors := s.Names(lives.Workers)
		s.backUp()
		s.breakByPatch()
		s.LoseTemporal()
		s.vanish(s.Names(lives.Planes)...)
		s.exits(1, "recover demo --yes", "its config breaks it", "correct it; then run: ichor apply")
		s.does(lives.ApplyFile)
		s.serves(lives.LastObject)
		s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
		if got := s.Names(lives.Workers); !slices.Equal(got, survivors) {
			s.T.Fatalf("the worker nodes are %s, not %s", got, survivors)
		}
	})
}

// The restore has to end without a ready node, since the recovery and the correction wait for it.
func TestRecoveryWithAHarmfulPatchLosesItsControlPlane(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.breakByPatch()
		s.losesPlaneInRecovery(s.World.SwitchOff)
		s.blocks("restore demo", "may have later writes")
		s.does("resume demo")
		s.Slowly("the restore ends", s.Idle)
		s.exits(1, "recover demo --yes", "its config breaks it", "correct it; then run: ichor apply")
		s.does(lives.ApplyFile)
		s.serves(lives.LastObject)
		s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
	})
}

func withEtcd(t *testing.T, replicas int) *stricken {
	l := lives.NewLife(t, nil)
	l.File = lives.File{Planes: replicas, Max: 3}
	s := &stricken{Life: l, types: func(args ...string) lives.Answer {
		defer l.SlowQueries()()
		return l.RunWith(l.File.String(), args...)
	}}
	s.does(lives.ApplyFile)
	return s
}
