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
		l := lives.NewLife(t, nil)
		l.File = lives.File{Max: 3}
		l.ProvideDatastore(cluster.DatastoreSQLite)
		s := &replicated{stricken: &stricken{Life: l}}
		var said []string
		s.types = func(args ...string) lives.Answer {
			defer l.SlowQueries()()
			a := l.RunWith(strings.NewReplacer(s.edits...).Replace(l.File.String()), args...)
			said = append(said, a.Out+a.ErrOut)
			return a
		}
		story(s)
		wantNoPassword(s.Life, said...)
	})
}

func withSQLite(t *testing.T, story func(*replicated)) {
	beforeSQLite(t, func(s *replicated) {
		s.does(lives.ApplyFile)
		story(s)
	})
}

func (s *replicated) put(name string) {
	s.T.Helper()
	if !s.World.PutObject(s.Record().Ref, name) {
		s.T.Fatal("the Kubernetes API is down")
	}
}

// serves wants one control plane on one open generation, with only these of the stories' objects.
func (s *replicated) serves(want ...string) {
	s.T.Helper()
	s.put("Namespace probe")
	for _, name := range []string{lives.ShopObject, lives.LastObject} {
		if _, has := s.World.Objects(lives.Demo)[name]; has != slices.Contains(want, name) {
			s.T.Fatalf("the API has %s: %t; want only %q", name, has, want)
		}
	}
	if _, open := s.World.Bucket().Generations(); open != 1 || len(s.Names(lives.Planes)) != 1 {
		s.T.Fatalf("%d generations are in use, by %v", open, s.Names(lives.Planes))
	}
}

func (s *replicated) wantProtected(nodes int) {
	s.T.Helper()
	if got := s.Record().Survivors.Nodes; len(got) != nodes {
		s.T.Fatalf("the protected nodes are %v, want %d", got, nodes)
	}
}

func (s *replicated) resumes() {
	s.does("resume demo")
	s.Soon("the run ends", s.Idle)
}

func TestSQLiteCreation(t *testing.T) {
	beforeSQLite(t, func(s *replicated) {
		s.World.Bucket().SetSecret(lives.LaterPassword)
		for _, command := range []string{planKine, lives.ApplyFile} {
			s.exits(lives.ExitInvalid, command, cluster.KineURLField, "correct the secret")
		}
		s.UseBucketSecret(lives.DatabasePassword)
		s.edits = []string{"replicas: 1", "replicas: 3"}
		s.exits(lives.ExitInvalid, lives.ApplyFile, "spec.controlPlane.replicas", "must be 1")
		if s.edits = nil; len(s.World.Events()) > 0 {
			s.T.Fatalf("there were machines: %v", s.World.Events())
		}

		s.cancelWhen("apply -f -", "there is a control plane", func() bool { return len(s.Names(lives.Planes)) > 0 })
		if left, _ := s.World.Bucket().Generations(); left > 0 {
			s.T.Fatal("the rollback has left a replica")
		}
		s.LosingResults([]string{"ClaimDatabase", "KeepTables"}, func() { s.does(lives.ApplyFile) })
		s.serves()
		s.does(planKine, "No changes")
		time.Sleep(3 * time.Minute)
		s.does("status demo", "/"+s.Record().Ref.UID+"/1: less than a minute behind")
	})
}

func TestSQLiteChanges(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(lives.ShopObject)
		s.UseBucketSecret(lives.LaterPassword)
		time.Sleep(5 * time.Minute)
		s.does("status demo", "correct the secret", "for a new key")
		s.File.Talos, s.File.Kubernetes, s.edits = 1, 1, []string{"ichor-kine:v1", "ichor-kine:v2"}
		s.does(lives.ApplyFile, "kine has new settings")
		s.does("rotate demo kubernetes-ca --yes")
		if s.serves(lives.ShopObject); s.Record().Replica.Generation != 1 {
			s.T.Fatalf("the replica is %+v", s.Record().Replica)
		}
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.LaterPassword, "other"))
		s.refuses("restore demo --yes --snapshot latest", "still answers")
		s.does(lives.ApplyFile, "kine has new settings")
		s.vanish(s.Names(lives.Planes)...)
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.LaterPassword, "third"))
		s.exits(lives.ExitConflict, lives.ApplyFile, "is empty", "cannot fill that")
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.LaterPassword, "other"))
		s.does("restore demo --yes")
		s.serves(lives.ShopObject)
	})
}

func TestSQLiteNeverHasTwoControlPlanes(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		since := len(s.World.Events())
		s.exits(lives.ExitConflict, "replace demo "+s.Names(lives.Planes)[0], string(remedy.Restore(lives.Demo)))
		s.File.RepairsPlanes, s.edits = true, []string{"replicas: 1, flavor: " + lives.Flavors[0], "replicas: 1, flavor: " + lives.Flavors[1]}
		s.does(planKine, "apply only records it")
		s.exits(1, lives.ApplyFile, "does not match its spec")
		said := s.exits(1, lives.ApplyFile)
		s.WantEvents(since, world.Created, 0)
		s.put(lives.LastObject)
		s.follow(said, "former settings", remedy.Restore(lives.Demo))
		if s.serves(lives.LastObject); s.Machines(lives.Planes)[0].Flavor != lives.Flavors[1] {
			s.T.Fatalf("the control plane is %+v", s.Machines(lives.Planes)[0])
		}
		s.does(lives.ApplyFile)
		s.does(planKine, "No changes")

		s.World.BreakKubelet(s.Names(lives.Planes)[0])
		time.Sleep(2 * time.Hour)
		s.WantEvents(since, world.Created, 1)
	})
}

func TestSQLiteBucketOutage(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		told, since, plane := s.Notify(), len(s.World.Events()), s.Names(lives.Planes)[0]
		for cause, cut := range map[string]func(bool){
			"does not answer":               s.World.Bucket().SetAway,
			"the last write in the replica": func(off bool) { s.World.CutOffDatabase(off, plane) },
		} {
			cut(true)
			told(10*time.Minute, "ReplicaBehind begun")
			s.put(lives.ShopObject)
			s.does("status demo", cause, "only on the control plane's disk")
			s.File.Talos = 0
			s.does(planKine, "Warnings", cause)
			s.File.Talos = 1
			s.exits(lives.ExitConflict, lives.ApplyFile, cause)
			cut(false)
			told(4*time.Minute, "ReplicaBehind over")
		}
		s.World.Bucket().SetAway(true)
		s.File.Talos, s.File.Max = 0, 4
		s.does(lives.ApplyFile)
		s.World.Bucket().SetAway(false)
		s.WantEvents(since, world.Rebooted, 0)

		s.World.CutOffDatabase(true, plane)
		s.put(lives.LastObject)
		s.exits(6, "backup demo", "the last write in the replica")
		s.blocks("restore demo", "may have later writes", "Nothing has been changed yet")
		s.does("cancel demo")
		s.serves(lives.ShopObject, lives.LastObject)
		s.blocks("restore demo --unreachable-is-lost", plane, "ichor resume demo")
		s.World.CutOffDatabase(false, plane)
		s.resumes()
		s.serves(lives.ShopObject, lives.LastObject)
		s.wantProtected(0)
	})
}

// The former prefix keeps an open generation with the same number.
func TestSQLiteStaysAwayFromAFormerReplica(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.DatabasePassword, "other"))
		s.does(lives.ApplyFile)
		s.put(lives.LastObject)
		s.vanish(s.Names(lives.Planes)...)
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.DatabasePassword, "shop"))
		s.exits(lives.ExitConflict, lives.ApplyFile, "lacks writes")
		s.refuses("restore demo --yes", "lacks writes")
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.DatabasePassword, "other"))
		s.does("restore demo --yes")
		s.serves(lives.LastObject)
	})
}

func TestSQLiteRecoversFromItsLastBucket(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.backUp()
		s.World.SetSecret("env:OTHER_URL", world.BucketURL(lives.DatabasePassword, "other"))
		s.edits = []string{lives.RestoredURL, "env:OTHER_URL"}
		s.does(lives.ApplyFile)
		s.put(lives.LastObject)
		s.does("delete demo --yes", "stays in s3://replicas/other/")
		s.does("recover demo --yes", noWriteLost)
		s.serves(lives.LastObject)
		s.does(planKine, "No changes")
	})
}

// Nothing changes the spec of an unfinished recovery.
func TestSQLiteRecoversWithTheImageOfItsBackup(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.backUp()
		s.put(lives.LastObject)
		s.edits = []string{"ichor-kine:v1", "ichor-kine:" + world.MissingTag}
		s.blocks("apply -f -")
		s.does("cancel demo")
		s.does("delete demo --yes")
		s.does("recover demo --yes")
		s.serves(lives.LastObject)
	})
}

func TestSQLiteNeedsAPatchForANewBucket(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.World.CutOffDatabase(true, s.Names(lives.Planes)...)
		s.World.SetSecret(lives.RestoredURL, world.BucketURL(lives.DatabasePassword, "other"))
		s.File.Network = "machine: {network: {nameservers: [192.0.2.53]}}"
		s.exits(1, lives.ApplyFile, "revert the change")
		s.exits(lives.ExitConflict, lives.ApplyFile, "with the former URL first")
		s.UseBucketSecret(lives.DatabasePassword)
		s.World.CutOffDatabase(false, s.Names(lives.Planes)...)
		s.does(lives.ApplyFile)
	})
}

func TestSQLiteGetsAConfigWhileItIsBehind(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.World.CutOffDatabase(true, s.Names(lives.Planes)...)
		time.Sleep(5 * time.Minute)
		s.File.Network = "machine: {network: {nameservers: [192.0.2.53]}}"
		s.does(lives.ApplyFile, "may have the only copy")

		s.World.Bucket().SetAway(true)
		s.File.Sysctl++
		s.exits(lives.ExitConflict, lives.ApplyFile, "nothing was changed", "does not answer")
	})
}

func TestSQLiteIsNotHandedOverDuringARestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.cancelWhen("restore demo", "the replica is closed", func() bool { _, open := s.World.Bucket().Generations(); return open == 0 })
		s.follow(s.exits(lives.ExitConflict, "export demo --unmanage --yes"), "is not finished", remedy.Restore(lives.Demo))
		s.serves()
	})
}

func TestSQLiteLosesItsBucketAndItsControlPlane(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(lives.ShopObject)
		s.backUp()
		s.vanish(s.Names(lives.Planes)...)
		s.World.Bucket().Delete(1)
		other := world.BucketURL(lives.DatabasePassword, "other")
		s.World.SetSecret("env:OTHER_URL", other)
		s.edits = []string{lives.RestoredURL, "env:OTHER_URL"}
		said := s.exits(lives.ExitConflict, lives.ApplyFile, "give the new URL to the cluster's present reference "+lives.RestoredURL)
		s.World.SetSecret(lives.RestoredURL, other)
		s.follow(said, "cannot fill that", remedy.RestoreFrom(lives.Demo, "latest"))
		s.does(lives.ApplyFile)
		s.serves(lives.ShopObject)
	})
}

func TestSQLiteGetsAnotherDiskLayoutByARestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		s.put(lives.LastObject)
		s.File.Ephemeral[0] = 1
		s.does(lives.ApplyFile)
		s.follow(s.does(planKine), "needs a new machine", remedy.Restore(lives.Demo))
		if said := s.does(planKine, "No changes"); strings.Contains(said, "needs a new machine") {
			s.T.Fatal(said)
		}
		s.serves(lives.LastObject)
	})
}
