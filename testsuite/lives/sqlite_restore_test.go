package lives

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

var replicaActivities = []string{"FindReplica", "CloseReplica", "FillReplica"}

func TestSQLiteRestore(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		key := s.backUp()
		s.put(shopObject)
		s.losingResults(replicaActivities, func() { s.does("restore demo --yes", noWriteLost) })
		s.serves(shopObject)
		s.wantProtected(0)

		// The bucket is lost to the control plane too late for the first question.
		s.world.CutOffDatabase(true, s.names(planes)...)
		s.put(lastObject)
		s.blocks("restore demo", "may have later writes", "stops serving when it reaches the bucket")
		s.exits(6, "backup demo", "the last write in the replica")
		s.does("status demo", "stops serving as soon as it reaches its replica")
		s.resumes()
		s.serves(shopObject)
		s.wantProtected(2)

		var said string
		s.losingResults(replicaActivities, func() { said = s.does("restore demo --yes --snapshot "+key, "from before the restore back") })
		s.serves()
		s.follow(said, "from before the restore", remedy.RestoreFrom(demo, undoAdvice.FindStringSubmatch(said)[1]))
		s.serves(shopObject)
		if all, _ := s.world.Bucket().Generations(); all != 5 {
			s.t.Fatalf("four restores have left %d generations", all)
		}

		s.vanish(s.names(planes)...)
		s.world.Bucket().Erase()
		s.follow(s.refuses("restore demo --yes"), "is empty", remedy.RestoreFrom(demo, "latest"))
		s.serves(shopObject)
	})
}

func TestSQLiteRestoreIsInterrupted(t *testing.T) {
	withSQLite(t, func(s *replicated) {
		first := s.backUp()
		s.put(shopObject)
		s.closeReplica()
		time.Sleep(5 * time.Minute)
		s.does("status demo", "a restore has closed the replica", string(remedy.Restore(demo)))
		s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.record().Replica.Generation > 1 })
		s.follow(s.exits(exitConflict, applyFile), "is not finished", remedy.Restore(demo))
		s.serves(shopObject)
		s.wantProtected(0)

		second, old := s.backUp(), s.record().BootstrapMachine
		writes := func() bool {
			return s.record().BootstrapMachine != old && s.world.PutObject(s.record().Ref, lastObject)
		}
		s.cancelWhen("restore demo --snapshot "+first, "the API is back", writes)
		s.does("restore demo --yes --snapshot latest", first)
		s.serves(lastObject)

		old = s.record().BootstrapMachine
		s.cancelWhen("restore demo --snapshot "+first, "the API is back", writes)
		s.does("restore demo --yes --snapshot " + second)
		s.serves(shopObject)
	})
}

func TestSQLiteRecovery(t *testing.T) {
	const recovery = "recover demo --yes"
	withSQLite(t, func(s *replicated) {
		lose := func() {
			s.loseTemporal()
			s.vanish(s.names(planes)...)
		}
		key := s.backUp()
		s.vanish(s.names(planes)...)
		s.does(recovery+" --backup "+key, lastWriteOf, "The backup was not loaded")
		s.wantProtected(2)
		s.does("unprotect demo")

		// The copy of the record names the first generation.
		s.put(shopObject)
		lose()
		s.world.LoseStore()
		s.losingResults([]string{"FindBackup", "CloseReplica", "FillReplica"}, func() { s.does(recovery, lastWriteOf) })
		s.serves(shopObject)
		s.wantProtected(2)

		s.backUp()
		s.put(lastObject)
		s.does("delete demo --yes", "stays in s3://replicas/shop/"+s.record().Ref.UID+" ")
		s.startByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
		s.soon("there is a control plane", func() bool { return len(s.names(planes)) > 0 })
		s.does("cancel demo")
		s.startByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
		s.soon("the API is back", func() bool { return s.world.PutObject(s.record().Ref, lastObject) })
		s.does("cancel demo")
		s.does(recovery, noWriteLost)
		s.serves(shopObject, lastObject)

		lose()
		s.world.Bucket().Erase()
		s.refuses(recovery, "is empty", string(remedy.RecoverFrom(demo, "latest")))
		s.does(recovery + " --backup " + key)
		s.serves()

		s.world.Bucket().SetAway(true)
		s.does("delete demo --yes --skip-failed-backup", "No last backup was taken", "It may lack the last writes")
	})
}

// The pool has no spare machine, so the control plane is taken again.
func TestSQLiteOnAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1, datastore: kineLines(cluster.DatastoreSQLite)}, boxes(1), func(p *pool) {
		s := &replicated{stricken: &stricken{life: p.life, types: p.run}}
		s.useBucketSecret(databasePassword)
		s.does(applyFile)
		s.backUp()
		s.put(shopObject)
		s.losingResults(replicaActivities, func() { s.does("restore demo --yes", noWriteLost) })
		s.put(lastObject)
		s.does("delete demo --yes")
		s.does("recover demo --yes", noWriteLost)
		s.serves(shopObject, lastObject)

		p.cluster.morePlanes = ", patches: [{inline: 'machine: {kubelet: {extraArgs: {cgroup-root: /" + world.Broken + "}}}'}]"
		s.failRestoreByPatch()
		p.cluster.morePlanes = ""
		s.exits(exitConflict, applyFile, "were recorded")
		s.does("restore demo --yes")
		s.serves(shopObject, lastObject)
	})
}

// closeReplica cancels a restore after that step.
func (s *replicated) closeReplica() {
	s.cancelWhen("restore demo", "the replica is closed", func() bool { _, open := s.world.Bucket().Generations(); return open == 0 })
}

// breakByPatch has a recorded patch break the control plane and its successors, and takes it out of the file.
func (s *replicated) breakByPatch() {
	s.put(lastObject)
	s.file.breaks = planes
	s.cancelWhen("apply -f -", "it is broken", func() bool { return strings.Contains(s.machines(planes)[0].Config, world.Broken) })
	s.soon("the run ends", s.idle)
	s.file.breaks = ""
}

func (s *replicated) failRestoreByPatch() {
	s.breakByPatch()
	s.exits(1, "restore demo --yes", "its config breaks it")
}

// The old control plane never serves again, so each of these needs a way forward.
func TestSQLiteRestoreMeetsObstacles(t *testing.T) {
	for name, story := range map[string]func(*replicated){
		"the key has changed": func(s *replicated) {
			s.useBucketSecret(laterPassword)
			s.put(lastObject)
			s.does("restore demo --yes", noWriteLost)
		},
		"the flavor is sold out": func(s *replicated) {
			s.edits = []string{"replicas: 1, flavor: " + flavors[0], "replicas: 1, flavor: " + flavors[1]}
			s.exits(1, applyFile)
			s.world.SellOut(flavors[1])
			s.put(lastObject)
			s.exits(1, "restore demo --yes")
			s.edits = nil
			s.exits(exitConflict, applyFile, "were recorded")
			s.does("restore demo --yes", noWriteLost)
		},
		"the image is missing": func(s *replicated) {
			s.put(lastObject)
			s.edits = []string{"ichor-kine:v1", "ichor-kine:" + world.MissingTag}
			s.blocks("apply -f -")
			s.does("cancel demo")
			s.blocks("restore demo", "may have later writes")
			s.does("resume demo")
			s.soon("there is a new control plane", func() bool { return len(s.names(planes)) == 2 })
			s.does("cancel demo")
			s.edits = nil
			s.exits(exitConflict, applyFile, "were recorded")
			s.does("restore demo --yes", lastWriteOf)
		},
		"a patch breaks the control plane": func(s *replicated) {
			s.failRestoreByPatch()
			s.losingResults([]string{"RecordDatabase", "FreezeLeg", "CommitLeg"}, func() {
				s.exits(exitConflict, applyFile, "were recorded", "the next one replaces it")
			})
			s.losingResults([]string{"CloseReplica", "FillReplica", "StopControlPlanes", "ReplaceMember", "UpdateRecord"}, func() {
				s.does("restore demo --yes")
			})
			s.does(applyFile)
		},
		"the failed machine is deleted": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(exitConflict, applyFile)
			s.vanish(s.runningPlanes()...)
			s.does("restore demo --yes")
		},
		"the restore that replaces a failed machine is interrupted": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(exitConflict, applyFile)
			s.closeReplica()
			s.cancelWhen("restore demo", "the first machine is gone", func() bool { return len(s.names(planes)) == 1 })
			s.cancelWhen("restore demo", "the failed machine counts as old", func() bool { return !s.record().BootstrapsSuccessor() })
			s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.record().Replica.Generation > 2 })
			s.does("restore demo --yes", noWriteLost)
		},
		"a recovery is repeated after its machine has failed": func(s *replicated) {
			s.backUp()
			s.breakByPatch()
			s.vanish(s.names(planes)...)
			s.exits(1, "recover demo --yes", "its config breaks it")
			s.exits(1, "recover demo --yes", "its config breaks it")
			s.put(lastObject) // it still serves
			s.follow(s.exits(exitConflict, applyFile), "is not finished", remedy.Restore(demo))
		},
		"the machine that has loaded a backup fails": func(s *replicated) {
			s.put(lastObject)
			restore := "restore demo --yes --snapshot " + s.backUp()
			s.breakByPatch()
			s.exits(1, restore, "its config breaks it")
			began := s.record().Restoring.Since
			s.exits(exitConflict, applyFile)
			s.does(restore, "the first backup since "+began.Format(time.RFC3339), "from before this run back")
		},
		"the failed machine is dead": func(s *replicated) {
			s.failRestoreByPatch()
			s.exits(exitConflict, applyFile)
			s.world.Kill(s.runningPlanes()[0])
			s.blocks("restore demo --unreachable-is-lost", "may have later writes")
			s.resumes()
			s.soon("its group has deleted it", func() bool { return len(s.names(planes)) == 1 })
		},
		"a patch needs a newer Kubernetes": func(s *replicated) {
			s.put(lastObject)
			s.closeReplica()
			s.file.kubernetes = 1
			s.edits = []string{"replicas: 1, flavor: " + flavors[0] + ", patches: [", "replicas: 1, flavor: " + flavors[0] +
				", patches: [{inline: 'cluster: {apiServer: {extraArgs: {feature-gates: ImageVolumeWithDigest=true}}}'}, "}
			s.exits(exitConflict, applyFile, "a file with the present versions")
			s.does("restore demo --yes", noWriteLost)
		},
		"a patch needs a trial": func(s *replicated) {
			const network = "192.0.2.0/24"
			s.put(lastObject)
			s.closeReplica()
			s.edits = []string{"contract: v1.13}", "contract: v1.13, patches: [{inline: '" + blackhole(network) + "'}]}"}
			s.exits(exitConflict, applyFile, "spec.talos.patches wait")
			s.does("restore demo --yes", noWriteLost)
			s.does("scale demo/worker --to 3 --wait")
			for _, m := range s.world.Machines() {
				if strings.Contains(m.Config, network) {
					s.t.Errorf("%s has a patch that no node has tried", m.Name)
				}
			}
		},
		"Temporal is lost": func(s *replicated) {
			s.put(lastObject)
			s.cancelWhen("restore demo", "the next generation is recorded", func() bool { return s.record().Replica.Generation > 1 })
			s.loseTemporal()
			s.follow(s.exits(exitConflict, applyFile), "is not finished", remedy.Restore(demo))
		},
		"the new machine is lost": func(s *replicated) {
			old := s.record().BootstrapMachine
			s.cancelWhen("restore demo", "the API is back", func() bool {
				return s.record().BootstrapMachine != old && s.world.PutObject(s.record().Ref, lastObject)
			})
			s.vanish(s.runningPlanes()...)
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes", lastWriteOf)
			s.wantProtected(2)
		},
		"a loss is two runs ago": func(s *replicated) {
			key := s.backUp()
			s.vanish(s.names(planes)...)
			s.cancelWhen("restore demo", "the API is back", func() bool { return s.world.PutObject(s.record().Ref, lastObject) })
			s.cancelWhen("restore demo --snapshot "+key, "the replica is closed", func() bool { _, open := s.world.Bucket().Generations(); return open == 0 })
			s.does("restore demo --yes", lastWriteOf)
			s.does("restore demo --yes", noWriteLost)
		},
		"the store is lost after a backup was loaded": func(s *replicated) {
			s.does("restore demo --yes --snapshot " + s.backUp())
			s.put(lastObject)
			s.loseTemporal()
			s.vanish(s.names(planes)...)
			s.world.LoseStore()
			s.does("recover demo --yes", lastWriteOf)
		},
		"the machine that has loaded a backup is lost": func(s *replicated) {
			old := s.record().BootstrapMachine
			s.cancelWhen("restore demo --snapshot "+s.backUp(), "the API is back", func() bool {
				return s.record().BootstrapMachine != old && s.world.PutObject(s.record().Ref, lastObject)
			})
			s.vanish(s.runningPlanes()...)
			time.Sleep(20 * time.Minute)
			s.does("restore demo --yes", "may have loaded", "an earlier run has loaded", "other writes are lost")
		},
		"only the former disk was given up": func(s *replicated) {
			key := s.backUp()
			s.vanish(s.names(planes)...)
			s.cancelWhen("restore demo", "the API is back", func() bool { return s.world.PutObject(s.record().Ref, lastObject) })
			s.world.CutOffDatabase(true, s.names(planes)...)
			time.Sleep(2 * time.Minute)
			s.blocks("restore demo --unreachable-is-lost --snapshot "+key, "may have later writes")
			s.does("cancel demo")
			s.does("restore demo --yes")
		},
		"a recovery is repeated while uploads fail": func(s *replicated) {
			s.backUp()
			s.does("delete demo --yes")
			s.startByHand(api.TypeRecoverCluster, `{"cluster": "demo"}`)
			s.soon("the API is back", func() bool { return s.world.PutObject(s.record().Ref, "Namespace early") })
			s.does("cancel demo")
			s.useBucketSecret(laterPassword)
			s.put(lastObject)
			s.does("recover demo --yes", noWriteLost)
		},
		"the last generation is deleted": func(s *replicated) {
			s.put(lastObject)
			s.backUp()
			s.does("restore demo --yes")
			s.does("delete demo --yes")
			s.world.Bucket().Delete(2)
			s.exits(exitInvalid, "recover demo --yes", "/2 is empty")
			s.does("recover demo --yes --backup latest")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSQLite(t, func(s *replicated) {
				story(s)
				s.serves(lastObject)
				if nodes := s.world.NodeObjects(demo); len(nodes) != len(s.world.Machines()) {
					s.t.Errorf("the Node objects are %v", slices.Sorted(maps.Keys(nodes)))
				}
			})
		})
	}
}
