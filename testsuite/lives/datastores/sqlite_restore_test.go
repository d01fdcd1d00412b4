package datastores

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

var replicaActivities = []string{"FindReplica", "CloseReplica", "FillReplica"}

func TestSQLiteRestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		key := s.backUp()
		s.put(lives.ShopObject)
		s.LosingResults(replicaActivities, func() { s.does("restore demo --yes", noWriteLost) })
		s.serves(lives.ShopObject)
		s.wantProtected(0)

		// The bucket is lost to the control plane too late for the first question.
		s.World.CutOffDatabase(true, s.Names(lives.Planes)...)
		s.put(lives.LastObject)
		s.blocks("restore demo", "may have later writes", "stops serving when it reaches the bucket")
		s.exits(6, "backup demo", "the last write in the replica")
		s.does("status demo", "stops serving as soon as it reaches its replica")
		s.resumes()
		s.serves(lives.ShopObject)
		s.wantProtected(2)

		var said string
		s.LosingResults(replicaActivities, func() { said = s.does("restore demo --yes --snapshot "+key, "from before the restore back") })
		s.serves()
		s.follow(said, "from before the restore", remedy.RestoreFrom(lives.Demo, undoAdvice.FindStringSubmatch(said)[1]))
		s.serves(lives.ShopObject)
		if all, _ := s.World.Bucket().Generations(); all != 5 {
			s.T.Fatalf("four restores have left %d generations", all)
		}

		s.vanish(s.Names(lives.Planes)...)
		s.World.Bucket().Erase()
		s.follow(s.refuses("restore demo --yes"), "is empty", remedy.RestoreFrom(lives.Demo, "latest"))
		s.serves(lives.ShopObject)
	})
}

func TestSQLiteRestoreIsInterrupted(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		first := s.backUp()
		s.put(lives.ShopObject)
		s.closeReplica()
		time.Sleep(5 * time.Minute)
		s.does("status demo", "a restore has closed the replica", string(remedy.Restore(lives.Demo)))
		s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.Record().Replica.Generation > 1 })
		s.follow(s.exits(lives.ExitConflict, lives.ApplyFile), "is not finished", remedy.Restore(lives.Demo))
		s.serves(lives.ShopObject)
		s.wantProtected(0)

		second, old := s.backUp(), s.Record().BootstrapMachine
		writes := func() bool {
			return s.Record().BootstrapMachine != old && s.World.PutObject(s.Record().Ref, lives.LastObject)
		}
		s.cancelWhen("restore demo --snapshot "+first, "the API is back", writes)
		s.does("restore demo --yes --snapshot latest", first)
		s.serves(lives.LastObject)

		old = s.Record().BootstrapMachine
		s.cancelWhen("restore demo --snapshot "+first, "the API is back", writes)
		s.does("restore demo --yes --snapshot " + second)
		s.serves(lives.ShopObject)
	})
}

func TestSQLiteRecovery(t *testing.T) {
	const recovery = "recover demo --yes"
	withSQLite(t, func(s *replicated) {
		lose := func() {
			s.LoseTemporal()
			s.vanish(s.Names(lives.Planes)...)
		}
		key := s.backUp()
		s.vanish(s.Names(lives.Planes)...)
		s.does(recovery+" --backup "+key, lastWriteOf, "The backup was not loaded")
		s.wantProtected(2)
		s.does("unprotect demo")

		// The copy of the record names the first generation.
		s.put(lives.ShopObject)
		lose()
		s.World.LoseStore()
		s.LosingResults([]string{"FindBackup", "CloseReplica", "FillReplica"}, func() { s.does(recovery, lastWriteOf) })
		s.serves(lives.ShopObject)
		s.wantProtected(2)

		s.backUp()
		s.put(lives.LastObject)
		s.does("delete demo --yes", "stays in s3://replicas/shop/"+s.Record().Ref.UID+" ")
		s.StartByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
		s.Soon("there is a control plane", func() bool { return len(s.Names(lives.Planes)) > 0 })
		s.does("cancel demo")
		s.StartByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
		s.Soon("the API is back", func() bool { return s.World.PutObject(s.Record().Ref, lives.LastObject) })
		s.does("cancel demo")
		s.does(recovery, noWriteLost)
		s.serves(lives.ShopObject, lives.LastObject)

		lose()
		s.World.Bucket().Erase()
		s.refuses(recovery, "is empty", string(remedy.RecoverFrom(lives.Demo, "latest")))
		s.does(recovery + " --backup " + key)
		s.serves()

		s.World.Bucket().SetAway(true)
		s.does("delete demo --yes --skip-failed-backup", "No last backup was taken", "It may lack the last writes")
	})
}

// The pool has no spare machine, so the control plane is taken again.
func TestSQLiteOnAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: lives.KineLines(cluster.DatastoreSQLite)}, lives.Boxes(1), func(p *lives.Pool) {
		s := &replicated{stricken: &stricken{Life: p.Life, types: p.Run}}
		s.UseBucketSecret(lives.DatabasePassword)
		s.does(lives.ApplyFile)
		s.backUp()
		s.put(lives.ShopObject)
		s.LosingResults(replicaActivities, func() { s.does("restore demo --yes", noWriteLost) })
		s.put(lives.LastObject)
		s.does("delete demo --yes")
		s.does("recover demo --yes", noWriteLost)
		s.serves(lives.ShopObject, lives.LastObject)

		p.Cluster.MorePlanes = ", patches: [{inline: 'machine: {kubelet: {extraArgs: {cgroup-root: /" + world.Broken + "}}}'}]"
		s.failRestoreByPatch()
		p.Cluster.MorePlanes = ""
		s.exits(lives.ExitConflict, lives.ApplyFile, "were recorded")
		s.does("restore demo --yes")
		s.serves(lives.ShopObject, lives.LastObject)
	})
}

// closeReplica cancels a restore after that step.
func (s *replicated) closeReplica() {
	s.cancelWhen("restore demo", "the replica is closed", func() bool { _, open := s.World.Bucket().Generations(); return open == 0 })
}

// breakByPatch has a recorded patch break the control plane and its successors, and takes it out of the file.
func (s *replicated) breakByPatch() {
	s.put(lives.LastObject)
	s.File.Breaks = lives.Planes
	s.cancelWhen("apply -f -", "it is broken", func() bool { return strings.Contains(s.Machines(lives.Planes)[0].Config, world.Broken) })
	s.Soon("the run ends", s.Idle)
	s.File.Breaks = ""
}

func (s *replicated) failRestoreByPatch() {
	s.breakByPatch()
	s.exits(1, "restore demo --yes", "its config breaks it")
}

// repeatRecoveryWithoutReplica stops a recovery from a backup after a write, takes the replica from its machine, and repeats it.
func (s *replicated) repeatRecoveryWithoutReplica() {
	input := `{"cluster": "demo", "key": "` + s.backUp() + `"}`
	s.does("delete demo --yes")
	s.World.Bucket().Erase()
	s.StartByHand(api.TypeRecoverCluster, input)
	s.Soon("the API is back", func() bool { return s.World.PutObject(s.Record().Ref, lives.LastObject) })
	s.does("cancel demo")
	s.World.CutOffDatabase(true, s.Names(lives.Planes)...)
	s.World.Bucket().Erase()
	s.StartByHand(api.TypeRecoverCluster, input)
	s.isBlocked("may have later writes")
}

// The old control plane never serves again, so each of these needs a way forward.
func TestSQLiteRestoreMeetsObstacles(t *testing.T) {
	for name, story := range map[string]func(*replicated){
		"the key has changed": func(s *replicated) {
			s.UseBucketSecret(lives.LaterPassword)
			s.put(lives.LastObject)
			s.does("restore demo --yes", noWriteLost)
		},
		"the flavor is sold out": func(s *replicated) {
			s.edits = []string{"replicas: 1, flavor: " + lives.Flavors[0], "replicas: 1, flavor: " + lives.Flavors[1]}
			s.exits(1, lives.ApplyFile)
			s.World.SellOut(lives.Flavors[1])
			s.put(lives.LastObject)
			s.exits(1, "restore demo --yes")
			s.edits = nil
			s.exits(lives.ExitConflict, lives.ApplyFile, "were recorded")
			s.does("restore demo --yes", noWriteLost)
		},
		"the image is missing": func(s *replicated) {
			s.put(lives.LastObject)
			s.edits = []string{"ichor-kine:v1", "ichor-kine:" + world.MissingTag}
			s.blocks("apply -f -")
			s.does("cancel demo")
			s.blocks("restore demo", "may have later writes")
			s.does("resume demo")
			s.Soon("there is a new control plane", func() bool { return len(s.Names(lives.Planes)) == 2 })
			s.does("cancel demo")
			s.edits = nil
			s.exits(lives.ExitConflict, lives.ApplyFile, "were recorded")
			s.does("restore demo --yes", lastWriteOf)
		},
		"a patch breaks the control plane": func(s *replicated) {
			s.failRestoreByPatch()
			s.LosingResults([]string{"RecordDatabase", "FreezeLeg", "CommitLeg"}, func() {
				s.exits(lives.ExitConflict, lives.ApplyFile, "were recorded", "the next one replaces it")
			})
			s.LosingResults([]string{"CloseReplica", "FillReplica", "StopControlPlanes", "ReplaceMember", "UpdateRecord"}, func() {
				s.does("restore demo --yes")
			})
			s.does(lives.ApplyFile)
		},
		"the failed machine is deleted": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(lives.ExitConflict, lives.ApplyFile)
			s.vanish(s.runningPlanes()...)
			s.does("restore demo --yes")
		},
		"the restore that replaces a failed machine is interrupted": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(lives.ExitConflict, lives.ApplyFile)
			s.closeReplica()
			s.cancelWhen("restore demo", "the first machine is gone", func() bool { return len(s.Names(lives.Planes)) == 1 })
			s.cancelWhen("restore demo", "the failed machine counts as old", func() bool { return !s.Record().BootstrapsSuccessor() })
			s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.Record().Replica.Generation > 2 })
			s.does("restore demo --yes", noWriteLost)
		},
		"a recovery is repeated after its machine has failed": func(s *replicated) {
			s.backUp()
			s.breakByPatch()
			s.vanish(s.Names(lives.Planes)...)
			s.exits(1, "recover demo --yes", "its config breaks it")
			s.exits(1, "recover demo --yes", "its config breaks it")
			s.put(lives.LastObject) // it still serves
			s.follow(s.exits(lives.ExitConflict, lives.ApplyFile), "is not finished", remedy.Restore(lives.Demo))
		},
		"the machine that has loaded a backup fails": func(s *replicated) {
			s.put(lives.LastObject)
			restore := "restore demo --yes --snapshot " + s.backUp()
			s.breakByPatch()
			s.exits(1, restore, "its config breaks it")
			began := s.Record().Restoring.Since
			s.exits(lives.ExitConflict, lives.ApplyFile)
			s.does(restore, "the first backup since "+began.Format(time.RFC3339), "from before this run back")
		},
		"the failed machine is dead": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(lives.ExitConflict, lives.ApplyFile)
			s.World.Kill(s.runningPlanes()[0])
			s.blocks("restore demo --unreachable-is-lost", "may have later writes")
			s.resumes()
			s.Soon("its group has deleted it", func() bool { return len(s.Names(lives.Planes)) == 1 })
		},
		"a patch needs a newer Kubernetes": func(s *replicated) {
			s.put(lives.LastObject)
			s.closeReplica()
			s.File.Kubernetes = 1
			s.edits = []string{"replicas: 1, flavor: " + lives.Flavors[0] + ", patches: [", "replicas: 1, flavor: " + lives.Flavors[0] +
				", patches: [{inline: 'cluster: {apiServer: {extraArgs: {feature-gates: ImageVolumeWithDigest=true}}}'}, "}
			s.exits(lives.ExitConflict, lives.ApplyFile, "a file with the present versions")
			s.does("restore demo --yes", noWriteLost)
		},
		"a patch needs a trial": func(s *replicated) {
			const network = "192.0.2.0/24"
			s.put(lives.LastObject)
			s.closeReplica()
			s.edits = []string{"contract: v1.13}", "contract: v1.13, patches: [{inline: '" + lives.Blackhole(network) + "'}]}"}
			s.exits(lives.ExitConflict, lives.ApplyFile, "spec.talos.patches wait")
			s.does("restore demo --yes", noWriteLost)
			s.does("scale demo/worker --to 3 --wait")
			for _, m := range s.World.Machines() {
				if strings.Contains(m.Config, network) {
					s.T.Errorf("%s has a patch that no node has tried", m.Name)
				}
			}
		},
		"Temporal is lost": func(s *replicated) {
			s.put(lives.LastObject)
			s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.Record().Replica.Generation > 1 })
			s.LoseTemporal()
			s.follow(s.exits(lives.ExitConflict, lives.ApplyFile), "is not finished", remedy.Restore(lives.Demo))
		},
		"the new machine is lost": func(s *replicated) {
			old := s.Record().BootstrapMachine
			s.cancelWhen("restore demo", "the API is back", func() bool {
				return s.Record().BootstrapMachine != old && s.World.PutObject(s.Record().Ref, lives.LastObject)
			})
			s.vanish(s.runningPlanes()...)
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes", lastWriteOf)
			s.wantProtected(2)
		},
		"a loss is two runs ago": func(s *replicated) {
			key := s.backUp()
			s.vanish(s.Names(lives.Planes)...)
			s.cancelWhen("restore demo", "the API is back", func() bool { return s.World.PutObject(s.Record().Ref, lives.LastObject) })
			s.cancelWhen("restore demo --snapshot "+key, "the replica is closed", func() bool { _, open := s.World.Bucket().Generations(); return open == 0 })
			s.does("restore demo --yes", lastWriteOf)
			s.does("restore demo --yes", noWriteLost)
		},
		"the store is lost after a backup was loaded": func(s *replicated) {
			s.does("restore demo --yes --snapshot " + s.backUp())
			s.put(lives.LastObject)
			s.LoseTemporal()
			s.vanish(s.Names(lives.Planes)...)
			s.World.LoseStore()
			s.does("recover demo --yes", lastWriteOf)
		},
		"the machine that has loaded a backup is lost": func(s *replicated) {
			old := s.Record().BootstrapMachine
			s.cancelWhen("restore demo --snapshot "+s.backUp(), "the API is back", func() bool {
				return s.Record().BootstrapMachine != old && s.World.PutObject(s.Record().Ref, lives.LastObject)
			})
			s.vanish(s.runningPlanes()...)
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes", "may have loaded", "an earlier run has loaded", "other writes are lost")
		},
		"only the former disk was given up": func(s *replicated) {
			key := s.backUp()
			s.vanish(s.Names(lives.Planes)...)
			s.cancelWhen("restore demo", "the API is back", func() bool { return s.World.PutObject(s.Record().Ref, lives.LastObject) })
			s.World.CutOffDatabase(true, s.Names(lives.Planes)...)
			time.Sleep(2 * time.Minute)
			s.blocks("restore demo --unreachable-is-lost --snapshot "+key, "may have later writes")
			s.does("cancel demo")
			s.does("restore demo --yes")
		},
		"a recovery is repeated while uploads fail": func(s *replicated) {
			s.backUp()
			s.does("delete demo --yes")
			s.StartByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
			s.Soon("the API is back", func() bool { return s.World.PutObject(s.Record().Ref, "Namespace early") })
			s.does("cancel demo")
			s.UseBucketSecret(lives.LaterPassword)
			s.put(lives.LastObject)
			s.does("recover demo --yes", noWriteLost)
		},
		"a repeated recovery waits for the only copy of the objects": func(s *replicated) {
			s.repeatRecoveryWithoutReplica()
			s.World.CutOffDatabase(false, s.Names(lives.Planes)...)
			s.resumes()
		},
		"a repeated recovery gives up the only copy of the objects": func(s *replicated) {
			s.put(lives.LastObject)
			s.repeatRecoveryWithoutReplica()
			s.does("resume demo")
			s.Soon("the backup is loaded", func() bool { return s.Record().Replica.Generation > 2 })
			s.World.CutOffDatabase(false, s.Names(lives.Planes)...)
			s.Soon("the run ends", s.Idle)
		},
		"the last generation is deleted": func(s *replicated) {
			s.put(lives.LastObject)
			s.backUp()
			s.does("restore demo --yes")
			s.does("delete demo --yes")
			s.World.Bucket().Delete(2)
			s.exits(lives.ExitInvalid, "recover demo --yes", "/2 is empty")
			s.does("recover demo --yes --backup latest")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSQLite(t, func(s *replicated) {
				story(s)
				s.serves(lives.LastObject)
				if nodes := s.World.NodeObjects(lives.Demo); len(nodes) != len(s.World.Machines()) {
					s.T.Errorf("the Node objects are %v", slices.Sorted(maps.Keys(nodes)))
				}
			})
		})
	}
}
