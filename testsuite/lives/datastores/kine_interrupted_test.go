package datastores

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// blocks starts a command, and waits until its run is blocked with these texts.
func (s *stricken) blocks(command string, want ...string) {
	s.T.Helper()
	s.does(command + " --yes --detach")
	s.isBlocked(want...)
}

func (s *stricken) isBlocked(want ...string) {
	s.T.Helper()
	var p api.Progress
	s.Await("the run is blocked", func() bool {
		v, err := s.Client.QueryWorkflow(s.T.Context(), cluster.LifecycleID(lives.Demo), "", api.QueryProgress)
		s.Must(err)
		s.Must(v.Get(&p))
		return p.Blocked != ""
	})
	if why := p.Blocked; slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(why, w) }) {
		s.T.Fatalf("the run is blocked without %q: %s", want, why)
	}
}

func (s *stricken) runningPlanes() (names []string) {
	for _, m := range s.Machines(lives.Planes) {
		if m.Alive {
			names = append(names, m.Name)
		}
	}
	return names
}

func TestKineRestoreWithoutABackupOfThePresent(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		s.db.SetObject(lives.ShopObject, true)
		key := s.backUp()
		s.db.SetObject(lives.LastObject, true)
		s.db.Damage()
		s.blocks("restore demo --snapshot "+key, "invalid page", "loses them for good", "ichor resume demo", "ichor restore demo")
		s.does("cancel demo")
		s.does("restore demo --yes")
		s.wantObjects(lives.ShopObject, lives.LastObject)

		s.blocks("restore demo --snapshot "+key, "invalid page")
		s.does("resume demo")
		if time.Sleep(10 * time.Minute); !s.db.HasObject(lives.LastObject) {
			s.T.Fatal("the objects were replaced without a consent")
		}
		skip := string(remedy.RestoreWithoutBackup(lives.Demo, key, false))
		s.isBlocked("invalid page", "ichor cancel demo", skip)
		s.does("cancel demo")
		s.does(strings.TrimPrefix(skip, "ichor ") + " --yes --detach")
		s.Soon("the objects are replaced", func() bool { return !s.db.HasObject(lives.LastObject) })

		// The raise of the revision names a database that does not answer.
		s.World.Set(world.DatabaseUnrouted, true)
		s.isBlocked("raising the revision", "no route to host")
		s.World.Set(world.DatabaseUnrouted, false)
		s.does("cancel demo")
		if said := s.does("restore demo --yes --snapshot " + key); undoAdvice.MatchString(said) {
			s.T.Fatalf("the restored objects pass for the replaced ones:\n%s", said)
		}
		s.wantObjects(lives.ShopObject)
	})
}

func TestKineRestoreIsAbandoned(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		key, old := s.backUp(), s.Names(lives.Planes)[0]
		s.cancelWhen("restore demo --snapshot "+key, "the restore is recorded", func() bool { return s.Record().Restoring.Key == key })
		if s.backUp(); s.Record().Restoring.Key != key {
			s.T.Fatal("a backup has ended the restore, although its control planes are off")
		}
		s.World.SwitchOn(old)
		s.Soon("the old control plane serves", func() bool { return s.World.Quorum(lives.Demo) })
		s.db.SetObject(lives.LastObject, true)
		s.does("restore demo --yes --snapshot latest", s.backUp())
		s.wantObjects(lives.LastObject)
	})
}

// changesItsKey interrupts a restore when its control planes serve, and repeats it with another backup.
func (s *stricken) changesItsKey() {
	first := s.backUp()
	s.db.SetObject(lives.ShopObject, true)
	second, old := s.backUp(), s.Record().BootstrapMachine
	s.cancelWhen("restore demo --snapshot "+first, "the API is back", func() bool { return s.Record().BootstrapMachine != old && s.World.Quorum(lives.Demo) })
	s.cancelWhen("restore demo --snapshot "+second, "the objects are replaced", func() bool {
		replaced := s.db.HasObject(lives.ShopObject)
		if replaced && s.World.Quorum(lives.Demo) {
			s.T.Fatalf("the objects were replaced under %v", s.runningPlanes())
		}
		return replaced
	})
	s.does("restore demo --yes --snapshot latest", second)
	s.wantObjects(lives.ShopObject)
	for name := range s.World.NodeObjects(lives.Demo) {
		if !slices.ContainsFunc(s.World.Machines(), func(m world.Machine) bool { return m.Name == name }) {
			s.T.Fatalf("the Node object %s is left", name)
		}
	}
	if left := s.Names(lives.Planes); len(left) != 1 {
		s.T.Fatalf("the control planes are %v", left)
	}
}

func TestKineRestoreChangesItsKey(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, (*stricken).changesItsKey)
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: lives.RestoredKine}, lives.Boxes(3),
		func(p *lives.Pool) { newStricken(p.Life, p.Run).changesItsKey() })
}

func TestKineTablesAreKeptDespiteALostResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.File = lives.File{Planes: 1, Max: 3}
		l.LosingResults([]string{"ClaimDatabase", "KeepTables"}, func() {
			s := newStricken(l, func(args ...string) lives.Answer {
				return l.RunWith(l.File.String()+lives.RestoredKine, args...)
			})
			if !s.db.IsKept() {
				t.Fatal("the tables are not marked")
			}
		})
	})
}
