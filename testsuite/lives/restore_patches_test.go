package lives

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
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// losesPlanesToAPatch records a patch with which a component exits, and loses all control planes. The file is corrected afterwards.
func (s *stricken) losesPlanesToAPatch(component string) (key string) {
	key = s.backUp()
	s.world.SetExits(components.Exit{Component: component, Setting: world.Broken})
	s.file.breaks = planes
	if component == components.Etcd { // it restarts only with the node
		s.file.breaks, s.file.network = "", "machine: {env: {GODEBUG: "+world.Broken+"}}"
	}
	s.cancelWhen("apply -f -", "a control plane has the patch", func() bool {
		return slices.ContainsFunc(s.names(planes), s.hasBrokenConfig)
	})
	s.slowly("the run ends", s.idle)
	s.file.breaks, s.file.network = "", ""
	s.vanish(s.names(planes)...)
	return key
}

func (s *stricken) hasBrokenConfig(name string) bool {
	for _, m := range s.machines(planes) {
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
	if s.record().RestoresReplica() { // it replaces the failed control plane
		s.blocks(command, "may have later writes")
		s.does("resume demo")
		s.slowly("the restore ends", s.idle)
	} else {
		s.does(command + " --yes")
	}
	s.does(applyFile)
	s.await("the cluster is healthy", func() bool { return s.unhealthy() == "" })
	if got := s.names(workers); !slices.Equal(got, survivors) || slices.ContainsFunc(s.names(planes), s.hasBrokenConfig) {
		s.t.Fatalf("the worker nodes are %s, not %s, or a control plane has the patch", got, survivors)
	}
}

func TestPatchThatStopsTheAPI(t *testing.T) {
	recovers := func(s *stricken, component string) {
		survivors := s.names(workers)
		s.losesPlanesToAPatch(component)
		s.loseTemporal()
		if a := s.types("recover", demo, "--yes"); a.code == 0 || !strings.Contains(a.errOut, string(remedy.Recover(demo).WithPatches(true))) {
			s.t.Fatalf("exit code %d, without the way out:\n%s", a.code, a.errOut)
		}
		s.corrects(remedy.Recover(demo), survivors)
	}
	restores := func(s *stricken, component string) {
		survivors, key := s.names(workers), s.losesPlanesToAPatch(component)
		if s.record().Spec.HasDatabase() {
			key = ""
		}
		again := remedy.RestoreFrom(demo, key)
		s.blocks("restore demo", string(again.WithPatches(true)))
		s.does("cancel demo")
		s.slowly("the run ends", s.idle)
		s.corrects(again, survivors)
	}
	for name, story := range map[string]func(*stricken, string){"recover": recovers, "restore": restores} {
		for _, component := range []string{upgradeplan.ComponentAPIServer, components.Etcd} {
			t.Run(name+"/"+component, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { story(withEtcd(t, 3), component) })
			})
		}
		t.Run(name+"/postgres", func(t *testing.T) {
			strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
				s.db.SetObject(shopObject, true)
				story(s, upgradeplan.ComponentAPIServer)
				s.wantObjects(shopObject)
			})
		})
		t.Run(name+"/"+cluster.DatastoreSQLite, func(t *testing.T) {
			withSQLite(t, func(s *replicated) {
				s.put(shopObject)
				story(s.stricken, upgradeplan.ComponentAPIServer)
				s.serves(shopObject)
			})
		})
	}
}

func TestPatchesOfARestoreAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withEtcd(t, 1)
		s.backUp()
		digest := s.record().SpecDigest
		s.exits(2, "restore demo --yes --patches", "add -f FILE")
		s.file.sysctl++
		s.exits(exitConflict, "restore demo --yes -f - --patches", "Etcd works")
		s.world.Kill(s.names(planes)[0])
		s.exits(exitConflict, "restore demo --yes -f - --patches", "1 instead of 1 in controlPlane.patches", "--unreachable-is-lost -f FILE --patches")
		s.vanish(s.names(planes)...)
		s.file.domain = true
		if a := s.types("restore", demo, "--yes", "-f", "-", "--patches"); a.code == 0 || !strings.Contains(a.errOut, "dnsDomain") {
			t.Fatalf("exit code %d, without the fixed setting:\n%s", a.code, a.errOut)
		}
		if s.record().SpecDigest != digest {
			t.Fatal("a refused restore has recorded its patches")
		}
		s.file.domain = false
		s.corrects(remedy.Restore(demo), s.names(workers))
	})
}

// With kine, a restore stops control planes that work.
func TestRefusedPatchesStopNoControlPlane(t *testing.T) {
	story := func(s *stricken, flags string) {
		old := s.runningPlanes()
		s.file.domain = true
		s.exits(3, "restore demo --yes -f - --patches"+flags, "dnsDomain")
		if got := s.runningPlanes(); len(got) != len(old) {
			s.t.Fatalf("of the control planes %s, these run: %s", old, got)
		}
	}
	t.Run("postgres", func(t *testing.T) {
		strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) { story(s, " --snapshot "+s.backUp()) })
	})
	t.Run("sqlite", func(t *testing.T) { withSQLite(t, func(s *replicated) { story(s.stricken, "") }) })
}
