package datastores

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// stricken is a cluster with kine that loses machines or objects.
type stricken struct {
	*lives.Life
	db *world.Database
	// types runs a command with the cluster's spec as its input.
	types func(args ...string) lives.Answer
}

func newStricken(l *lives.Life, types func(args ...string) lives.Answer) *stricken {
	s := &stricken{Life: l, types: types}
	s.use("first", l.World.AddDatabase("first", lives.DatabasePassword))
	s.does(lives.ApplyFile)
	return s
}

func strickenInACloud(t *testing.T, f lives.File, story func(*stricken)) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.File = f
		s := newStricken(l, func(args ...string) lives.Answer {
			defer l.SlowQueries()()
			return l.RunWith(l.File.String()+lives.RestoredKine, args...)
		})
		story(s)
		wantNoPassword(s.Life)
	})
}

// use makes the reference name a database.
func (s *stricken) use(host string, db *world.Database) {
	s.db = db
	s.World.SetSecret(lives.RestoredURL, world.DatabaseURL(host, lives.DatabasePassword))
}

func (s *stricken) exits(code int, command string, want ...string) string {
	s.T.Helper()
	a := s.types(strings.Fields(command)...)
	said := a.Out + a.ErrOut
	if a.Code != code || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) }) {
		s.T.Fatalf("ichor %s exits with %d, want %d and %q:\n%s", command, a.Code, code, want, said)
	}
	if broken := s.World.Violations(); len(broken) > 0 {
		s.T.Fatal(strings.Join(broken, "\n"))
	}
	return said
}

func (s *stricken) does(command string, want ...string) string {
	s.T.Helper()
	return s.exits(0, command, want...)
}

// refuses wants that a command changes neither a machine nor the record.
func (s *stricken) refuses(command string, want ...string) string {
	s.T.Helper()
	events, before := len(s.World.Events()), s.Record().UpdatedAt
	said := s.exits(lives.ExitInvalid, command, want...)
	if len(s.World.Events()) != events || !s.Record().UpdatedAt.Equal(before) {
		s.T.Fatalf("ichor %s has changed the record or machines: %v", command, s.World.Events()[events:])
	}
	return said
}

// follow types the remedy that a text has, and returns what that command says.
func (s *stricken) follow(text, problem string, r remedy.Remedy) (said string) {
	s.T.Helper()
	advice.Follow(s.T, advice.Person{
		Sees: func() string { return text },
		Types: func(words []string) string {
			said = s.does(strings.Join(words[1:], " ") + " --yes")
			text = s.types("status", lives.Demo).Out
			return said
		},
	}, problem, r)
	return said
}

func (s *stricken) wantObjects(want ...string) {
	s.T.Helper()
	served := s.World.Objects(lives.Demo)
	for _, name := range []string{lives.ShopObject, lives.LastObject} {
		if _, has := served[name]; has != slices.Contains(want, name) || has != s.db.HasObject(name) {
			s.T.Fatalf("the API has %s: %t, and the database: %t; want only %q", name, has, s.db.HasObject(name), want)
		}
	}
}

// wantNoLoss wants nothing of what is for objects that go back.
func (s *stricken) wantNoLoss(said string) {
	s.T.Helper()
	rec := s.Record()
	if !strings.Contains(said, "with the objects in its database") || strings.Contains(said, "are lost.") || strings.Contains(said, "changes are lost") ||
		!rec.Survivors.Since.IsZero() {
		s.T.Fatalf("the survivors are %v after:\n%s", rec.Survivors, said)
	}
	for name := range s.World.NodeObjects(lives.Demo) {
		if lives.GroupOf(name) == lives.Planes && !slices.Contains(s.Names(lives.Planes), name) {
			s.T.Fatalf("the Node object %s is left", name)
		}
	}
}

func (s *stricken) backUp() string {
	s.does("backup " + lives.Demo)
	keys := slices.DeleteFunc(s.BackupKeys(), func(key string) bool { return !strings.Contains(key, "asked") })
	return slices.Max(keys)
}

func (s *stricken) deleteBackups() {
	time.Sleep(5 * time.Minute) // for the first one
	for _, key := range s.BackupKeys() {
		s.Must(s.World.Observed().Backups().Delete(s.T.Context(), key))
	}
}

func (s *stricken) vanish(names ...string) {
	for _, name := range names {
		s.World.Vanish(name)
	}
}

// cancelWhen starts a command, and cancels its run at a moment.
func (s *stricken) cancelWhen(command, what string, now func() bool) {
	s.does(command + " --yes --detach")
	s.Soon(what, now)
	s.does("cancel " + lives.Demo)
}

var undoAdvice = regexp.MustCompile(`from before the restore back, run:\s+ichor restore demo --snapshot (\S+?)\.?\s`)

func TestKineRestore(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 3, Max: 3}, func(s *stricken) {
		s.deleteBackups()
		s.exits(lives.ExitConflict, "restore demo --yes", "Etcd works")
		s.db.SetObject(lives.ShopObject, true)
		s.vanish(s.Names(lives.Planes)[:2]...)
		time.Sleep(10 * time.Minute)
		status := s.types("status", lives.Demo).Out
		if strings.Contains(status, "--snapshot") {
			s.T.Fatalf("the advice loses objects:\n%s", status)
		}
		s.LosingResults([]string{"FindObjects", "PrepareDatabase", "RestoreEtcd"}, func() {
			s.wantNoLoss(s.follow(status, "deleted outside of Ichor", remedy.Restore(lives.Demo)))
		})
		s.wantObjects(lives.ShopObject)

		// The cluster is healthy.
		key := s.backUp()
		s.db.SetObject(lives.ShopObject, false)
		s.DamageBackup(key, lives.FlippedBackup)
		s.refuses("restore demo --yes --snapshot "+key, "damaged")
		s.DamageBackup(key, lives.FlippedBackup) // back
		old := s.Record().BootstrapMachine
		s.cancelWhen("restore demo --snapshot "+key, "the API is back", func() bool { return s.Record().BootstrapMachine != old && s.World.Quorum(lives.Demo) })
		s.db.SetObject(lives.LastObject, true)
		said := s.does("restore demo --yes --snapshot latest", key, "later changes are lost", "ichor unprotect demo")
		s.wantObjects(lives.ShopObject, lives.LastObject)

		undo := undoAdvice.FindStringSubmatch(said)
		if undo == nil {
			s.T.Fatalf("the restore cannot be undone:\n%s", said)
		}
		s.LosingResults([]string{"StopControlPlanes", "TakeBackup", "RestoreObjects"}, func() {
			s.follow(said, "from before the restore", remedy.RestoreFrom(lives.Demo, undo[1]))
		})
		s.wantObjects()
	})
}

func TestKineRestoreIntoAnEmptyDatabase(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		s.db.SetObject(lives.ShopObject, true)
		key := s.backUp()
		s.db.Erase()
		s.follow(s.refuses("restore demo --yes"), "is empty", remedy.RestoreFrom(lives.Demo, "latest"))
		s.wantObjects(lives.ShopObject)

		s.db.SetObject(lives.LastObject, true)
		first := s.db
		s.use("second", s.World.AddDatabase("second", lives.DatabasePassword))
		s.refuses("restore demo --yes", "still answers")
		s.does("restore demo --yes --snapshot " + key)
		if s.wantObjects(lives.ShopObject); !first.HasObject(lives.LastObject) {
			s.T.Fatal("the former database was changed")
		}

		// The same backup on the next day is another restore. What it replaces does not become the latest backup.
		for _, snapshot := range []string{key, "latest"} {
			s.db.SetObject(lives.ShopObject, false)
			s.does("restore demo --yes --snapshot " + snapshot)
			s.wantObjects(lives.ShopObject)
		}
	})
}

// The lost database is found while a restore into an empty one is interrupted.
func TestKineRestoreSavesWhatItFindsLater(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		key := s.backUp()
		s.db.SetObject(lives.LastObject, true)
		found := s.db.CopyTo("found")
		s.db.Erase()
		s.cancelWhen("restore demo --snapshot "+key, "the restore is recorded", func() bool { return s.Record().Restoring.Key == key })
		s.use("found", found)
		said := s.does("restore demo --yes --snapshot " + key)
		s.wantObjects()
		undo := regexp.MustCompile(`from before this run back, run:\s+ichor restore demo --snapshot (\S+?)\.?\s`).FindStringSubmatch(said)
		if undo == nil {
			s.T.Fatalf("the objects have no backup:\n%s", said)
		}
		s.does("restore demo --yes --snapshot " + undo[1])
		s.wantObjects(lives.LastObject)
	})
}

// An API server must not be older than one that has written the objects.
func TestKineRestoreDuringAnUpgrade(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		runsNewer := func() bool {
			return slices.ContainsFunc(s.Machines(lives.Planes), func(m world.Machine) bool { return m.Alive && m.APIServer == lives.KubernetesVersions[1] })
		}
		s.File.Kubernetes = 1
		s.cancelWhen("apply -f -", "the API server is newer", runsNewer)
		s.db.SetObject(lives.LastObject, true)
		s.vanish(s.Names(lives.Planes)...)
		// The database moves while the restore is interrupted, and its control plane has the former host.
		s.cancelWhen("restore demo", "there is a new control plane", func() bool { return len(s.Names(lives.Planes)) > 0 })
		first := s.db
		s.use("copy", first.CopyTo("copy"))
		first.SetAway(true)
		s.wantNoLoss(s.does("restore demo --yes"))
		if s.wantObjects(lives.LastObject); !runsNewer() {
			s.T.Fatal("the API server is older than its objects")
		}
		snapshot := regexp.MustCompile(`has stored the snapshot (\S+)`).FindStringSubmatch(s.does("backups demo", "An upgrade has stored"))
		s.does("restore demo --yes --snapshot " + snapshot[1])
		if s.wantObjects(); runsNewer() {
			s.T.Fatalf("the upgrade is not undone: %s has %+v since %s", s.Record().Pinned.KubernetesVersion, s.Record().VersionsAhead, s.Record().AheadSince)
		}
	})
}

func TestKineRecovery(t *testing.T) {
	const recovery = "recover demo --yes"
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		lose := func() {
			s.LoseTemporal()
			s.vanish(s.Names(lives.Planes)...)
		}
		s.deleteBackups()
		s.db.SetObject(lives.ShopObject, true)
		lose()
		first := s.db
		s.use("copy", first.CopyTo("copy"))
		s.refuses(recovery, "still answers")
		first.SetAway(true)
		s.LosingResults([]string{"FindBackup", "PrepareDatabase", "RestoreEtcd"}, func() { s.wantNoLoss(s.does(recovery)) })
		s.wantObjects(lives.ShopObject)

		// A backup that is named replaces no object, whether the node groups run or not.
		key := s.backUp()
		s.db.SetObject(lives.LastObject, true)
		s.vanish(s.Names(lives.Planes)...)
		s.does(recovery+" --backup "+key, "The backup was not loaded")
		lose()
		run, err := s.Client.ExecuteWorkflow(s.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(lives.Demo), TaskQueue: "ichor"},
			api.TypeRecoverCluster, api.RecoverInput{Cluster: lives.Demo, Key: key})
		s.Must(err)
		var out api.RecoverResult
		s.Must(run.Get(s.T.Context(), &out))
		if s.wantNoLoss(out.Message); !strings.Contains(out.Message, "The backup was not loaded") {
			s.T.Fatal(out.Message)
		}
		s.wantObjects(lives.ShopObject, lives.LastObject)

		s.does("delete demo --yes")
		s.does(recovery, "with the objects in its database")
		s.wantObjects(lives.ShopObject, lives.LastObject)

		s.backUp()
		s.db.SetObject(lives.ShopObject, false)
		lose()
		s.db.Erase()
		refusal := s.refuses(recovery)
		s.LosingResults([]string{"RestoreObjects"}, func() { s.follow(refusal, "is empty", remedy.RecoverFrom(lives.Demo, "latest")) })
		if s.wantObjects(lives.ShopObject, lives.LastObject); len(s.Record().Survivors.Nodes) != 2 {
			s.T.Fatalf("the survivors are %v", s.Record().Survivors)
		}
	})
}

// The lost database is found after a recovery has chosen the backup.
func TestKineRecoveryNoticesObjectsThatReturn(t *testing.T) {
	strickenInACloud(t, lives.File{Planes: 1, Max: 3}, func(s *stricken) {
		key := s.backUp()
		s.db.SetObject(lives.LastObject, true)
		found := s.db.CopyTo("found")
		s.LoseTemporal()
		s.vanish(s.Names(lives.Planes)...)
		s.db.Erase()
		var refusal error
		s.LosingResults(nil, func() { // so that each step takes time
			run, err := s.Client.ExecuteWorkflow(s.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(lives.Demo), TaskQueue: "ichor"},
				api.TypeRecoverCluster, api.RecoverInput{Cluster: lives.Demo, Key: key})
			s.Must(err)
			s.Soon("the recovery is recorded", func() bool { return s.Record().Recovery != nil })
			s.use("found", found)
			refusal = run.Get(s.T.Context(), nil)
		})
		if refusal == nil {
			s.T.Fatal("the recovery reports a backup that it has not loaded")
		}
		if said := s.follow(refusal.Error(), "objects by now", remedy.Recover(lives.Demo)); !strings.Contains(said, "with the objects in its database") {
			s.T.Fatal(said)
		}
		s.wantObjects(lives.LastObject)
	})
}

// The pool has spare machines, which could join the old etcd.
func TestKineRestoreOnAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3, Datastore: lives.RestoredKine}, lives.Boxes(5), func(p *lives.Pool) {
		p.Entry("node4").Flavor, p.Entry("node5").Flavor = "small", "small"
		s := newStricken(p.Life, p.Run)
		s.db.SetObject(lives.ShopObject, true)
		key := s.backUp()
		s.db.SetObject(lives.ShopObject, false)
		since := len(s.World.Events())
		s.LosingResults([]string{"DeleteMachines", "RestoreObjects"}, func() { s.does("restore demo --yes --snapshot "+key, "are reset first") })
		s.wantObjects(lives.ShopObject)
		s.WantEvents(since, world.MemberAdded, 3)

		s.db.SetObject(lives.LastObject, true)
		for _, name := range s.Names(lives.Planes)[:2] {
			s.World.BootISO(name, lives.OlderTalos, nil)
		}
		s.does("restore demo --yes --unreachable-is-lost", "with the objects in its database")
		s.wantObjects(lives.ShopObject, lives.LastObject)

		s.LoseTemporal()
		s.World.LoseStore()
		for _, name := range s.Names(lives.Planes) {
			s.World.Vanish(name)
			s.World.MendBox(name, lives.OlderTalos)
		}
		s.does("recover demo --yes", "with the objects in its database")
		s.wantObjects(lives.ShopObject, lives.LastObject)
	})
}

func TestKineRestoreSkipsAFailedBackup(t *testing.T) {
	lives.BeforeCreation(t, "the rows cannot be read", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, More: lives.RestoredKine}
		s := newStricken(l, l.Run)
		key := s.backUp()
		s.db.SetObject(lives.LastObject, true)
		s.db.Damage()
		s.does("restore demo --yes --skip-failed-backup --snapshot "+key, "could not be backed up")
		s.wantObjects()
	})
}
