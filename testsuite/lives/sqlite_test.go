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
)

const noWriteLost, lastWriteOf = "no write was lost", "whose last write is of"

// replicated is a cluster with SQLite.
type replicated struct {
	*stricken
	// edits change the text of its file.
	edits []string
}

func beforeSQLite(t *testing.T, story func(*replicated)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.file = file{max: 3}
		l.provideDatastore(cluster.DatastoreSQLite)
		s := &replicated{stricken: &stricken{life: l}}
		var said []string
		s.types = func(args ...string) answer {
			defer l.slowQueries()()
			a := l.runWith(strings.NewReplacer(s.edits...).Replace(l.file.String()), args...)
			said = append(said, a.out+a.errOut)
			return a
		}
		story(s)
		s.wantNoPassword(said...)
	})
}

func withSQLite(t *testing.T, story func(*replicated)) {
	beforeSQLite(t, func(s *replicated) {
		s.does(applyFile)
		story(s)
	})
}

func (s *replicated) put(name string) {
	s.t.Helper()
	if !s.world.PutObject(s.record().Ref, name) {
		s.t.Fatal("the Kubernetes API is down")
	}
}

// serves wants one control plane on one open generation, with only these of the stories' objects.
func (s *replicated) serves(want ...string) {
	s.t.Helper()
	s.put("Namespace probe")
	for _, name := range []string{shopObject, lastObject} {
		if _, has := s.world.Objects(demo)[name]; has != slices.Contains(want, name) {
			s.t.Fatalf("the API has %s: %t; want only %q", name, has, want)
		}
	}
	if _, open := s.world.Bucket().Generations(); open != 1 || len(s.names(planes)) != 1 {
		s.t.Fatalf("%d generations are in use, by %v", open, s.names(planes))
	}
}

func (s *replicated) wantProtected(nodes int) {
	s.t.Helper()
	if got := s.record().Survivors.Nodes; len(got) != nodes {
		s.t.Fatalf("the protected nodes are %v, want %d", got, nodes)
	}
}

func (s *replicated) resumes() {
	s.does("resume demo")
	s.soon("the run ends", s.idle)
}

func TestSQLiteCreation(t *testing.T) {
	beforeSQLite(t, func(s *replicated) {
		s.world.Bucket().SetSecret(laterPassword)
		for _, command := range []string{planKine, applyFile} {
			s.exits(exitInvalid, command, cluster.KineURLField, "correct the secret")
		}
		s.useBucketSecret(databasePassword)
		s.edits = []string{"replicas: 1", "replicas: 3"}
		s.exits(exitInvalid, applyFile, "spec.controlPlane.replicas", "must be 1")
		if s.edits = nil; len(s.world.Events()) > 0 {
			s.t.Fatalf("there were machines: %v", s.world.Events())
		}

		s.cancelWhen("apply -f -", "there is a control plane", func() bool { return len(s.names(planes)) > 0 })
		if left, _ := s.world.Bucket().Generations(); left > 0 {
			s.t.Fatal("the rollback has left a replica")
		}
		s.losingResults([]string{"ClaimDatabase", "KeepTables"}, func() { s.does(applyFile) })
		s.serves()
		s.does(planKine, "No changes")
		time.Sleep(3 * time.Minute)
		s.does("status demo", "/"+s.record().Ref.UID+"/1: less than a minute behind")
	})
}

func TestSQLiteChanges(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(shopObject)
		s.useBucketSecret(laterPassword)
		time.Sleep(5 * time.Minute)
		s.does("status demo", "correct the secret", "for a new key")
		s.file.talos, s.file.kubernetes, s.edits = 1, 1, []string{"ichor-kine:v1", "ichor-kine:v2"}
		s.does(applyFile, "kine has new settings")
		s.does("rotate demo kubernetes-ca --yes")
		if s.serves(shopObject); s.record().Replica.Generation != 1 {
			s.t.Fatalf("the replica is %+v", s.record().Replica)
		}
		s.world.SetSecret(restoredURL, world.BucketURL(laterPassword, "other"))
		s.refuses("restore demo --yes --snapshot latest", "still answers")
		s.does(applyFile, "kine has new settings")
		s.vanish(s.names(planes)...)
		s.world.SetSecret(restoredURL, world.BucketURL(laterPassword, "third"))
		s.exits(exitConflict, applyFile, "is empty", "cannot fill that")
		s.world.SetSecret(restoredURL, world.BucketURL(laterPassword, "other"))
		s.does("restore demo --yes")
		s.serves(shopObject)
	})
}

func TestSQLiteNeverHasTwoControlPlanes(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		since := len(s.world.Events())
		s.exits(exitConflict, "replace demo "+s.names(planes)[0], string(remedy.Restore(demo)))
		s.file.repairsPlanes, s.edits = true, []string{"replicas: 1, flavor: " + flavors[0], "replicas: 1, flavor: " + flavors[1]}
		s.does(planKine, "apply only records it")
		s.exits(1, applyFile, "does not match its spec")
		said := s.exits(1, applyFile)
		s.wantEvents(since, world.Created, 0)
		s.put(lastObject)
		s.follow(said, "former settings", remedy.Restore(demo))
		if s.serves(lastObject); s.machines(planes)[0].Flavor != flavors[1] {
			s.t.Fatalf("the control plane is %+v", s.machines(planes)[0])
		}
		s.does(applyFile)
		s.does(planKine, "No changes")

		s.world.BreakKubelet(s.names(planes)[0])
		time.Sleep(2 * time.Hour)
		s.wantEvents(since, world.Created, 1)
	})
}

func TestSQLiteBucketOutage(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		told, since, plane := s.notify(), len(s.world.Events()), s.names(planes)[0]
		for cause, cut := range map[string]func(bool){
			"does not answer":               s.world.Bucket().SetAway,
			"the last write in the replica": func(off bool) { s.world.CutOffDatabase(off, plane) },
		} {
			cut(true)
			told(10*time.Minute, "ReplicaBehind begun")
			s.put(shopObject)
			s.does("status demo", cause, "only on the control plane's disk")
			s.file.talos = 0
			s.does(planKine, "Warnings", cause)
			s.file.talos = 1
			s.exits(exitConflict, applyFile, cause)
			cut(false)
			told(4*time.Minute, "ReplicaBehind over")
		}
		s.world.Bucket().SetAway(true)
		s.file.talos, s.file.max = 0, 4
		s.does(applyFile)
		s.world.Bucket().SetAway(false)
		s.wantEvents(since, world.Rebooted, 0)

		s.world.CutOffDatabase(true, plane)
		s.put(lastObject)
		s.exits(6, "backup demo", "the last write in the replica")
		s.blocks("restore demo", "may have later writes", "Nothing has been changed yet")
		s.does("cancel demo")
		s.serves(shopObject, lastObject)
		s.blocks("restore demo --unreachable-is-lost", plane, "ichor resume demo")
		s.world.CutOffDatabase(false, plane)
		s.resumes()
		s.serves(shopObject, lastObject)
		s.wantProtected(0)
	})
}

// The former prefix keeps an open generation with the same number.
func TestSQLiteStaysAwayFromAFormerReplica(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.world.SetSecret(restoredURL, world.BucketURL(databasePassword, "other"))
		s.does(applyFile)
		s.put(lastObject)
		s.vanish(s.names(planes)...)
		s.world.SetSecret(restoredURL, world.BucketURL(databasePassword, "shop"))
		s.exits(exitConflict, applyFile, "lacks writes")
		s.refuses("restore demo --yes", "lacks writes")
		s.world.SetSecret(restoredURL, world.BucketURL(databasePassword, "other"))
		s.does("restore demo --yes")
		s.serves(lastObject)
	})
}

func TestSQLiteRecoversFromItsLastBucket(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.backUp()
		s.world.SetSecret("env:OTHER_URL", world.BucketURL(databasePassword, "other"))
		s.edits = []string{restoredURL, "env:OTHER_URL"}
		s.does(applyFile)
		s.put(lastObject)
		s.does("delete demo --yes", "stays in s3://replicas/other/")
		s.does("recover demo --yes", noWriteLost)
		s.serves(lastObject)
		s.does(planKine, "No changes")
	})
}

// Nothing changes the spec of an unfinished recovery.
func TestSQLiteRecoversWithTheImageOfItsBackup(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.backUp()
		s.put(lastObject)
		s.edits = []string{"ichor-kine:v1", "ichor-kine:" + world.MissingTag}
		s.blocks("apply -f -")
		s.does("cancel demo")
		s.does("delete demo --yes")
		s.does("recover demo --yes")
		s.serves(lastObject)
	})
}

func TestSQLiteNeedsAPatchForANewBucket(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.world.CutOffDatabase(true, s.names(planes)...)
		s.world.SetSecret(restoredURL, world.BucketURL(databasePassword, "other"))
		s.file.network = "machine: {network: {nameservers: [192.0.2.53]}}"
		s.exits(1, applyFile, "revert the change")
		s.exits(exitConflict, applyFile, "with the former URL first")
		s.useBucketSecret(databasePassword)
		s.world.CutOffDatabase(false, s.names(planes)...)
		s.does(applyFile)
	})
}

func TestSQLiteGetsAConfigWhileItIsBehind(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.world.CutOffDatabase(true, s.names(planes)...)
		time.Sleep(5 * time.Minute)
		s.file.network = "machine: {network: {nameservers: [192.0.2.53]}}"
		s.does(applyFile, "may have the only copy")

		s.world.Bucket().SetAway(true)
		s.file.sysctl++
		s.exits(exitConflict, applyFile, "nothing was changed", "does not answer")
	})
}

func TestSQLiteIsNotHandedOverDuringARestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.cancelWhen("restore demo", "the replica is closed", func() bool { _, open := s.world.Bucket().Generations(); return open == 0 })
		s.follow(s.exits(exitConflict, "export demo --unmanage --yes"), "is not finished", remedy.Restore(demo))
		s.serves()
	})
}

func TestSQLiteLosesItsBucketAndItsControlPlane(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(shopObject)
		s.backUp()
		s.vanish(s.names(planes)...)
		s.world.Bucket().Delete(1)
		other := world.BucketURL(databasePassword, "other")
		s.world.SetSecret("env:OTHER_URL", other)
		s.edits = []string{restoredURL, "env:OTHER_URL"}
		said := s.exits(exitConflict, applyFile, "give the new URL to the cluster's present reference "+restoredURL)
		s.world.SetSecret(restoredURL, other)
		s.follow(said, "cannot fill that", remedy.RestoreFrom(demo, "latest"))
		s.does(applyFile)
		s.serves(shopObject)
	})
}

func TestSQLiteGetsAnotherDiskLayoutByARestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(lastObject)
		s.file.ephemeral[0] = 1
		s.does(applyFile)
		s.follow(s.does(planKine), "needs a new machine", remedy.Restore(demo))
		if said := s.does(planKine, "No changes"); strings.Contains(said, "needs a new machine") {
			s.t.Fatal(said)
		}
		s.serves(lastObject)
	})
}
