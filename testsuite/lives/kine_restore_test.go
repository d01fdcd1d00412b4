package lives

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
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	restoredURL  = "env:RESTORED_URL"
	restoredKine = "  datastore: kine\n  kine: {url: '" + restoredURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
	// Objects that no spec has, so that only the database or a backup can bring them back.
	shopObject, lastObject = "Namespace shop", "Namespace last"
)

// stricken is a cluster with kine that loses machines or objects.
type stricken struct {
	*life
	db *world.Database
	// types runs a command with the cluster's spec as its input.
	types func(args ...string) answer
}

func newStricken(l *life, types func(args ...string) answer) *stricken {
	s := &stricken{life: l, types: types}
	s.use("first", l.world.AddDatabase("first", databasePassword))
	s.does(applyFile)
	return s
}

func strickenInACloud(t *testing.T, f file, story func(*stricken)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.file = f
		s := newStricken(l, func(args ...string) answer {
			defer l.slowQueries()()
			return l.runWith(l.file.String()+restoredKine, args...)
		})
		story(s)
		s.wantNoPassword()
	})
}

// use makes the reference name a database.
func (s *stricken) use(host string, db *world.Database) {
	s.db = db
	s.world.SetSecret(restoredURL, world.DatabaseURL(host, databasePassword))
}

func (s *stricken) exits(code int, command string, want ...string) string {
	s.t.Helper()
	a := s.types(strings.Fields(command)...)
	said := a.out + a.errOut
	if a.code != code || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) }) {
		s.t.Fatalf("ichor %s exits with %d, want %d and %q:\n%s", command, a.code, code, want, said)
	}
	if broken := s.world.Violations(); len(broken) > 0 {
		s.t.Fatal(strings.Join(broken, "\n"))
	}
	return said
}

func (s *stricken) does(command string, want ...string) string {
	s.t.Helper()
	return s.exits(0, command, want...)
}

// refuses wants that a command changes neither a machine nor the record.
func (s *stricken) refuses(command string, want ...string) string {
	s.t.Helper()
	events, before := len(s.world.Events()), s.record().UpdatedAt
	said := s.exits(exitInvalid, command, want...)
	if len(s.world.Events()) != events || !s.record().UpdatedAt.Equal(before) {
		s.t.Fatalf("ichor %s has changed the record or machines: %v", command, s.world.Events()[events:])
	}
	return said
}

// follow types the remedy that a text has, and returns what that command says.
func (s *stricken) follow(text, problem string, r remedy.Remedy) (said string) {
	s.t.Helper()
	advice.Follow(s.t, advice.Person{
		Sees: func() string { return text },
		Types: func(words []string) string {
			said = s.does(strings.Join(words[1:], " ") + " --yes")
			text = s.types("status", demo).out
			return said
		},
	}, problem, r)
	return said
}

func (s *stricken) wantObjects(want ...string) {
	s.t.Helper()
	served := s.world.Objects(demo)
	for _, name := range []string{shopObject, lastObject} {
		if _, has := served[name]; has != slices.Contains(want, name) || has != s.db.HasObject(name) {
			s.t.Fatalf("the API has %s: %t, and the database: %t; want only %q", name, has, s.db.HasObject(name), want)
		}
	}
}

// wantNoLoss wants nothing of what is for objects that go back.
func (s *stricken) wantNoLoss(said string) {
	s.t.Helper()
	rec := s.record()
	if !strings.Contains(said, "with the objects in its database") || strings.Contains(said, "are lost.") || strings.Contains(said, "changes are lost") ||
		!rec.Survivors.Since.IsZero() {
		s.t.Fatalf("the survivors are %v after:\n%s", rec.Survivors, said)
	}
	for name := range s.world.NodeObjects(demo) {
		if groupOf(name) == planes && !slices.Contains(s.names(planes), name) {
			s.t.Fatalf("the Node object %s is left", name)
		}
	}
}

func (s *stricken) backUp() string {
	s.does("backup " + demo)
	keys := slices.DeleteFunc(s.backupKeys(), func(key string) bool { return !strings.Contains(key, "asked") })
	return slices.Max(keys)
}

func (s *stricken) deleteBackups() {
	time.Sleep(5 * time.Minute) // for the first one
	for _, key := range s.backupKeys() {
		s.must(s.world.Observed().Backups().Delete(s.t.Context(), key))
	}
}

func (s *stricken) vanish(names ...string) {
	for _, name := range names {
		s.world.Vanish(name)
	}
}

// cancelWhen starts a command, and cancels its run at a moment.
func (s *stricken) cancelWhen(command, what string, now func() bool) {
	s.does(command + " --yes --detach")
	s.soon(what, now)
	s.does("cancel " + demo)
}

var undoAdvice = regexp.MustCompile(`from before the restore back, run:\s+ichor restore demo --snapshot (\S+?)\.?\s`)

func TestKineRestore(t *testing.T) {
	strickenInACloud(t, file{planes: 3, max: 3}, func(s *stricken) {
		s.deleteBackups()
		s.exits(exitConflict, "restore demo --yes", "Etcd works")
		s.db.SetObject(shopObject, true)
		s.vanish(s.names(planes)[:2]...)
		time.Sleep(10 * time.Minute)
		status := s.types("status", demo).out
		if strings.Contains(status, "--snapshot") {
			s.t.Fatalf("the advice loses objects:\n%s", status)
		}
		s.losingResults([]string{"FindObjects", "PrepareDatabase", "RestoreEtcd"}, func() {
			s.wantNoLoss(s.follow(status, "deleted outside of Ichor", remedy.Restore(demo)))
		})
		s.wantObjects(shopObject)

		// The cluster is healthy.
		key := s.backUp()
		s.db.SetObject(shopObject, false)
		s.damageBackup(key, flippedBackup)
		s.refuses("restore demo --yes --snapshot "+key, "damaged")
		s.damageBackup(key, flippedBackup) // back
		old := s.record().BootstrapMachine
		s.cancelWhen("restore demo --snapshot "+key, "the API is back", func() bool { return s.record().BootstrapMachine != old && s.world.Quorum(demo) })
		s.db.SetObject(lastObject, true)
		said := s.does("restore demo --yes --snapshot latest", key, "later changes are lost", "ichor unprotect demo")
		s.wantObjects(shopObject, lastObject)

		undo := undoAdvice.FindStringSubmatch(said)
		if undo == nil {
			s.t.Fatalf("the restore cannot be undone:\n%s", said)
		}
		s.losingResults([]string{"StopControlPlanes", "TakeBackup", "RestoreObjects"}, func() {
			s.follow(said, "from before the restore", remedy.RestoreFrom(demo, undo[1]))
		})
		s.wantObjects()
	})
}

func TestKineRestoreIntoAnEmptyDatabase(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		s.db.SetObject(shopObject, true)
		key := s.backUp()
		s.db.Erase()
		s.follow(s.refuses("restore demo --yes"), "is empty", remedy.RestoreFrom(demo, "latest"))
		s.wantObjects(shopObject)

		s.db.SetObject(lastObject, true)
		first := s.db
		s.use("second", s.world.AddDatabase("second", databasePassword))
		s.refuses("restore demo --yes", "still answers")
		s.does("restore demo --yes --snapshot " + key)
		if s.wantObjects(shopObject); !first.HasObject(lastObject) {
			s.t.Fatal("the former database was changed")
		}

		// The same backup on the next day is another restore. What it replaces does not become the latest backup.
		for _, snapshot := range []string{key, "latest"} {
			s.db.SetObject(shopObject, false)
			s.does("restore demo --yes --snapshot " + snapshot)
			s.wantObjects(shopObject)
		}
	})
}

// The lost database is found while a restore into an empty one is interrupted.
func TestKineRestoreSavesWhatItFindsLater(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		key := s.backUp()
		s.db.SetObject(lastObject, true)
		found := s.db.CopyTo("found")
		s.db.Erase()
		s.cancelWhen("restore demo --snapshot "+key, "the restore is recorded", func() bool { return s.record().Restoring.Key == key })
		s.use("found", found)
		said := s.does("restore demo --yes --snapshot " + key)
		s.wantObjects()
		undo := regexp.MustCompile(`from before this run back, run:\s+ichor restore demo --snapshot (\S+?)\.?\s`).FindStringSubmatch(said)
		if undo == nil {
			s.t.Fatalf("the objects have no backup:\n%s", said)
		}
		s.does("restore demo --yes --snapshot " + undo[1])
		s.wantObjects(lastObject)
	})
}

// An API server must not be older than one that has written the objects.
func TestKineRestoreDuringAnUpgrade(t *testing.T) {
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		runsNewer := func() bool {
			return slices.ContainsFunc(s.machines(planes), func(m world.Machine) bool { return m.Alive && m.APIServer == kubernetesVersions[1] })
		}
		s.file.kubernetes = 1
		s.cancelWhen("apply -f -", "the API server is newer", runsNewer)
		s.db.SetObject(lastObject, true)
		s.vanish(s.names(planes)...)
		// The database moves while the restore is interrupted, and its control plane has the former host.
		s.cancelWhen("restore demo", "there is a new control plane", func() bool { return len(s.names(planes)) > 0 })
		first := s.db
		s.use("copy", first.CopyTo("copy"))
		first.SetAway(true)
		s.wantNoLoss(s.does("restore demo --yes"))
		if s.wantObjects(lastObject); !runsNewer() {
			s.t.Fatal("the API server is older than its objects")
		}
		snapshot := regexp.MustCompile(`has stored the snapshot (\S+)`).FindStringSubmatch(s.does("backups demo", "An upgrade has stored"))
		s.does("restore demo --yes --snapshot " + snapshot[1])
		if s.wantObjects(); runsNewer() {
			s.t.Fatalf("the upgrade is not undone: %s has %+v since %s", s.record().Pinned.KubernetesVersion, s.record().Ahead, s.record().AheadSince)
		}
	})
}

func TestKineRecovery(t *testing.T) {
	const recovery = "recover demo --yes"
	strickenInACloud(t, file{planes: 1, max: 3}, func(s *stricken) {
		lose := func() {
			s.loseTemporal()
			s.vanish(s.names(planes)...)
		}
		s.deleteBackups()
		s.db.SetObject(shopObject, true)
		lose()
		first := s.db
		s.use("copy", first.CopyTo("copy"))
		s.refuses(recovery, "still answers")
		first.SetAway(true)
		s.losingResults([]string{"FindBackup", "PrepareDatabase", "RestoreEtcd"}, func() { s.wantNoLoss(s.does(recovery)) })
		s.wantObjects(shopObject)

		// A backup that is named replaces no object, whether the node groups run or not.
		key := s.backUp()
		s.db.SetObject(lastObject, true)
		s.vanish(s.names(planes)...)
		s.does(recovery+" --backup "+key, "The backup was not loaded")
		lose()
		run, err := s.client.ExecuteWorkflow(s.t.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID(demo), TaskQueue: "ichor"},
			api.TypeRecoverCluster, api.RecoverInput{Cluster: demo, Key: key})
		s.must(err)
		var out api.RecoverResult
		s.must(run.Get(s.t.Context(), &out))
		if s.wantNoLoss(out.Message); !strings.Contains(out.Message, "The backup was not loaded") {
			s.t.Fatal(out.Message)
		}
		s.wantObjects(shopObject, lastObject)

		s.does("delete demo --yes")
		s.does(recovery, "with the objects in its database")
		s.wantObjects(shopObject, lastObject)

		s.backUp()
		s.db.SetObject(shopObject, false)
		lose()
		s.db.Erase()
		refusal := s.refuses(recovery)
		s.losingResults([]string{"RestoreObjects"}, func() { s.follow(refusal, "is empty", remedy.RecoverFrom(demo, "latest")) })
		if s.wantObjects(shopObject, lastObject); len(s.record().Survivors.Nodes) != 2 {
			s.t.Fatalf("the survivors are %v", s.record().Survivors)
		}
	})
}

// The pool has spare machines, which could join the old etcd.
func TestKineRestoreOnAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 3, datastore: restoredKine}, boxes(5), func(p *pool) {
		p.entry("node4").Flavor, p.entry("node5").Flavor = "small", "small"
		s := newStricken(p.life, p.run)
		s.db.SetObject(shopObject, true)
		key := s.backUp()
		s.db.SetObject(shopObject, false)
		since := len(s.world.Events())
		s.losingResults([]string{"DeleteMachines", "RestoreObjects"}, func() { s.does("restore demo --yes --snapshot "+key, "are reset first") })
		s.wantObjects(shopObject)
		s.wantEvents(since, world.MemberAdded, 3)

		s.db.SetObject(lastObject, true)
		for _, name := range s.names(planes)[:2] {
			s.world.BootISO(name, olderTalos, nil)
		}
		s.does("restore demo --yes --unreachable-is-lost", "with the objects in its database")
		s.wantObjects(shopObject, lastObject)

		s.loseTemporal()
		s.world.LoseStore()
		for _, name := range s.names(planes) {
			s.world.Vanish(name)
			s.world.MendBox(name, olderTalos)
		}
		s.does("recover demo --yes", "with the objects in its database")
		s.wantObjects(shopObject, lastObject)
	})
}
