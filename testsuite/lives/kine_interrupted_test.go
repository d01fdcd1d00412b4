package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// blocks starts a command, and waits until its run is blocked with these texts.
func (s *stricken) blocks(command string, want ...string) {
	s.t.Helper()
	s.does(command + " --yes --detach")
	s.isBlocked(want...)
}

func (s *stricken) isBlocked(want ...string) {
	s.t.Helper()
	var p api.Progress
	s.await("the run is blocked", func() bool {
		v, err := s.client.QueryWorkflow(s.t.Context(), cluster.LifecycleID(demo), "", api.QueryProgress)
		s.must(err)
		s.must(v.Get(&p))
		return p.Blocked != ""
	})
	if why := p.Blocked; slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(why, w) }) {
		s.t.Fatalf("the run is blocked without %q: %s", want, why)
	}
}

func (s *stricken) runningPlanes() (names []string) {
	for _, m := range s.machines(planes) {
		if m.Alive {
			names = append(names, m.Name)
		}
	}
	return names
}

func TestKineRestoreWithoutABackupOfThePresent(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		s.db.SetObject(shopObject, true)
		key := s.backUp()
		s.db.SetObject(lastObject, true)
		s.db.Damage()
		s.blocks("restore demo --snapshot "+key, "invalid page", "loses them for good", "ichor resume demo", "ichor restore demo")
		s.does("cancel demo")
		s.does("restore demo --yes")
		s.wantObjects(shopObject, lastObject)

		s.blocks("restore demo --snapshot "+key, "invalid page")
		s.does("resume demo")
		if time.Sleep(10 * time.Minute); !s.db.HasObject(lastObject) {
			s.t.Fatal("the objects were replaced without a consent")
		}
		skip := string(remedy.RestoreWithoutBackup(demo, key, false))
		s.isBlocked("invalid page", "ichor cancel demo", skip)
		s.does("cancel demo")
		s.does(strings.TrimPrefix(skip, "ichor ") + " --yes --detach")
		s.soon("the objects are replaced", func() bool { return !s.db.HasObject(lastObject) })

		// The raise of the revision names a database that does not answer.
		s.world.Set(world.DatabaseUnrouted, true)
		s.isBlocked("raising the revision", "no route to host")
		s.world.Set(world.DatabaseUnrouted, false)
		s.does("cancel demo")
		if said := s.does("restore demo --yes --snapshot " + key); undoAdvice.MatchString(said) {
			s.t.Fatalf("the restored objects pass for the replaced ones:\n%s", said)
		}
		s.wantObjects(shopObject)
	})
}

func TestKineRestoreIsAbandoned(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		key, old := s.backUp(), s.names(planes)[0]
		s.cancelWhen("restore demo --snapshot "+key, "the restore is recorded", func() bool { return s.record().Restoring.Key == key })
		if s.backUp(); s.record().Restoring.Key != key {
			s.t.Fatal("a backup has ended the restore, although its control planes are off")
		}
		s.world.SwitchOn(old)
		s.soon("the old control plane serves", func() bool { return s.world.Quorum(demo) })
		s.db.SetObject(lastObject, true)
		s.does("restore demo --yes --snapshot latest", s.backUp())
		s.wantObjects(lastObject)
	})
}

// changesItsKey interrupts a restore when its control planes serve, and repeats it with another backup.
func (s *stricken) changesItsKey() {
	first := s.backUp()
	s.db.SetObject(shopObject, true)
	second, old := s.backUp(), s.record().BootstrapMachine
	s.cancelWhen("restore demo --snapshot "+first, "the API is back", func() bool { return s.record().BootstrapMachine != old && s.world.Quorum(demo) })
	s.cancelWhen("restore demo --snapshot "+second, "the objects are replaced", func() bool {
		replaced := s.db.HasObject(shopObject)
		if replaced && s.world.Quorum(demo) {
			s.t.Fatalf("the objects were replaced under %v", s.runningPlanes())
		}
		return replaced
	})
	s.does("restore demo --yes --snapshot latest", second)
	s.wantObjects(shopObject)
	for name := range s.world.NodeObjects(demo) {
		if !slices.ContainsFunc(s.world.Machines(), func(m world.Machine) bool { return m.Name == name }) {
			s.t.Fatalf("the Node object %s is left", name)
		}
	}
	if left := s.names(planes); len(left) != 1 {
		s.t.Fatalf("the control planes are %v", left)
	}
}

func TestKineRestoreChangesItsKey(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, (*stricken).changesItsKey)
	onPool(t, poolCluster{planes: 1, datastore: restoredKine}, boxes(3), func(p *pool) { newStricken(p.life, p.run).changesItsKey() })
}

func TestKineTablesAreKeptDespiteALostResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.file = file{planes: 1, max: 3}
		l.losingResults([]string{"ClaimDatabase", "KeepTables"}, func() {
			s := newStricken(l, func(args ...string) answer {
				defer l.slowQueries()()
				return l.runWith(l.file.String()+restoredKine, args...)
			})
			if !s.db.IsKept() {
				t.Fatal("the tables are not marked")
			}
		})
	})
}
