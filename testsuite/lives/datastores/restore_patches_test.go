package datastores

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// losesPlanesToAPatch records a patch with which a component exits, and loses all control planes. The file is corrected afterwards.
// It returns the newest backup, which may be a scheduled one.
func (s *stricken) losesPlanesToAPatch(component string) (key string) {
	s.backUp()
	s.World.SetExits(components.Exit{Component: component, Setting: world.Broken})
	s.File.Breaks = lives.Planes
	if component == components.Etcd { // it restarts only with the node
		s.File.Breaks, s.File.Network = "", "machine: {env: {GODEBUG: "+world.Broken+"}}"
	}
	s.cancelWhen("apply -f -", "a control plane has the patch", func() bool {
		return slices.ContainsFunc(s.Names(lives.Planes), s.hasBrokenConfig)
	})
	s.Slowly("the run ends", s.Idle)
	s.File.Breaks, s.File.Network = "", ""
	s.vanish(s.Names(lives.Planes)...)
	keys := s.BackupKeys()
	return keys[len(keys)-1]
}

func (s *stricken) hasBrokenConfig(name string) bool {
	for _, m := range s.Machines(lives.Planes) {
		if m.Name == name {
			return strings.Contains(m.Config, world.Broken)
		}
	}
	return false
}

// corrects types the advised command once the new control planes have failed. If they fail during that run, it asks to be repeated.
func (s *stricken) corrects(again remedy.Remedy, survivors []string) {
	time.Sleep(5 * time.Minute)
	command := strings.NewReplacer("ichor ", "", remedy.File, "-").Replace(string(again.WithPatches(true)))
	if s.Record().RestoresReplica() { // it replaces the failed control plane
		s.blocks(command, "may have later writes")
		s.does("resume demo")
		s.Slowly("the restore ends", s.Idle)
	} else {
		s.does(command + " --yes")
	}
	s.does(lives.ApplyFile)
	s.Await("the cluster is healthy", func() bool { return s.Unhealthy() == "" })
	if got := s.Names(lives.Workers); !slices.Equal(got, survivors) || slices.ContainsFunc(s.Names(lives.Planes), s.hasBrokenConfig) {
		s.T.Fatalf("the worker nodes are %s, not %s, or a control plane has the patch", got, survivors)
	}
}

func TestPatchThatStopsTheAPI(t *testing.T) {
	recovers := func(s *stricken, component string) {
		survivors := s.Names(lives.Workers)
		s.losesPlanesToAPatch(component)
		s.LoseTemporal()
		if a := s.types("recover", lives.Demo, "--yes"); a.Code == 0 || !strings.Contains(a.ErrOut, string(remedy.Recover(lives.Demo).WithPatches(true))) {
			s.T.Fatalf("exit code %d, without the way out:\n%s", a.Code, a.ErrOut)
		}
		s.corrects(remedy.Recover(lives.Demo), survivors)
	}
	restores := func(s *stricken, component string) {
		survivors, key := s.Names(lives.Workers), s.losesPlanesToAPatch(component)
		if s.Record().Spec.HasDatabase() {
			key = ""
		}
		again := remedy.RestoreFrom(lives.Demo, key)
		s.blocks("restore demo", string(again.WithPatches(true)))
		s.does("cancel demo")
		s.Slowly("the run ends", s.Idle)
		s.corrects(again, survivors)
		// With SQLite, the group keeps a control plane that was never ready, and whose machine is gone.
		if n := s.Temporal.Actions()[api.TypeScaleNodeGroup]; n > 2000 {
			s.T.Errorf("the groups have made %d actions, so one repeats a call without a pause", n)
		}
	}
	for name, story := range map[string]func(*stricken, string){"recover": recovers, "restore": restores} {
		for _, component := range []string{upgradeplan.ComponentAPIServer, components.Etcd} {
			t.Run(name+"/"+component, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { story(withEtcd(t, 3), component) })
			})
		}
		t.Run(name+"/postgres", func(t *testing.T) {
			strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
				s.db.SetObject(lives.ShopObject, true)
				story(s, upgradeplan.ComponentAPIServer)
				s.wantObjects(lives.ShopObject)
			})
		})
		t.Run(name+"/"+cluster.DatastoreSQLite, func(t *testing.T) {
			withSQLite(t, func(s *replicated) {
				s.put(lives.ShopObject)
				story(s.stricken, upgradeplan.ComponentAPIServer)
				s.serves(lives.ShopObject)
			})
		})
	}
}

func TestPatchesOfARestoreAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withEtcd(t, 1)
		s.backUp()
		digest := s.Record().SpecDigest
		s.exits(2, "restore demo --yes --patches", "add -f FILE")
		s.File.Sysctl++
		s.exits(lives.ExitConflict, "restore demo --yes -f - --patches", "Etcd works")
		s.World.Kill(s.Names(lives.Planes)[0])
		s.exits(lives.ExitConflict, "restore demo --yes -f - --patches", "1 instead of 1 in controlPlane.patches", "--unreachable-is-lost -f FILE --patches")
		s.vanish(s.Names(lives.Planes)...)
		s.File.Domain = true
		if a := s.types("restore", lives.Demo, "--yes", "-f", "-", "--patches"); a.Code == 0 || !strings.Contains(a.ErrOut, "dnsDomain") {
			t.Fatalf("exit code %d, without the fixed setting:\n%s", a.Code, a.ErrOut)
		}
		if s.Record().SpecDigest != digest {
			t.Fatal("a refused restore has recorded its patches")
		}
		s.File.Domain = false
		s.corrects(remedy.Restore(lives.Demo), s.Names(lives.Workers))
	})
}

// With kine, a restore stops control planes that work.
func TestRefusedPatchesStopNoControlPlane(t *testing.T) {
	story := func(s *stricken, flags string) {
		old := s.runningPlanes()
		s.File.Domain = true
		s.exits(3, "restore demo --yes -f - --patches"+flags, "dnsDomain")
		if got := s.runningPlanes(); len(got) != len(old) {
			s.T.Fatalf("of the control planes %s, these run: %s", old, got)
		}
	}
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) { story(s, " --snapshot "+s.backUp()) })
	})
	t.Run("sqlite", func(t *testing.T) { withSQLite(t, func(s *replicated) { story(s.stricken, "") }) })
}
