package activitytest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func groupIDs(groups ...string) (out []string) {
	for _, g := range groups {
		out = append(out, cluster.GroupID(ref.Name, g))
	}
	return out
}

// The secrets of a cluster are deleted by its uid, since another cluster may have its name.
func TestForgetNeedsTheUID(t *testing.T) {
	recorded.test(t, func(c *scene) {
		inPhase(cluster.PhaseDeleting)(c)
		act(c, c.ForgetCluster, activities.ForgetClusterInput{Ref: cluster.Ref{Name: ref.Name, UID: "of-a-former-one"}}, conflict())
		act(c, c.ForgetCluster, activities.ForgetClusterInput{Ref: cluster.Ref{Name: "unknown", UID: "u"}}, notFound())
		equal(c, 0, c.sent(""))
		act(c, c.ForgetCluster, activities.ForgetClusterInput{Ref: ref})
		c.want(c.Record().Phase == cluster.PhaseDeleted && !slices.Contains(c.StoreKeys(), c.Record().Pinned.Bundle), c.StoreKeys())
		c.want(!strings.Contains(fmt.Sprint(c.StoreKeys()), store.InstancePrefix(ref)), c.StoreKeys())
	})
}

// Groups and former administrators leave the record once, whenever the worker is killed.
func TestSettleRecord(t *testing.T) {
	recorded.everyMoment(t, moments{
		record(func(r *cluster.Record) {
			r.GroupWorkflows, r.Former.Admins = groupIDs("cp", "worker", "old"), []string{"192.0.2.0/28", "203.0.113.0/24"}
		}),
		func(ctx context.Context, c *scene) error {
			return with(ctx, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Groups: []string{"old"}, Admins: []string{"203.0.113.0/24"}})
		},
		func(c *scene) {
			rec := c.Record()
			c.want(slices.Equal(rec.GroupWorkflows, groupIDs("cp", "worker")) && slices.Equal(rec.Former.Admins, []string{"192.0.2.0/28"}) &&
				c.revision() == 3, rec)
			act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Groups: []string{"worker"}}, conflict("the record's spec has it"))
		},
	})
}

// The write of a pause comes after that of its end, as a late attempt does.
func TestPauseAndSoakAtEveryMoment(t *testing.T) {
	pause := cluster.Pause{Since: hour(1), Reason: "incident"}
	ended, soak := cluster.Pause{Since: pause.Since, Reason: pause.Reason, Ended: true}, cluster.Soak{Since: hour(2), Canary: "a"}
	recorded.everyMoment(t, moments{
		run: func(ctx context.Context, c *scene) (err error) {
			for _, in := range []activities.RecordChange{{Ref: ref, Pause: ended}, {Ref: ref, Soak: soak}, {Ref: ref, Pause: pause}} {
				err = errors.Join(err, with(ctx, c.UpdateRecord, in))
			}
			return err
		},
		check: func(c *scene) { equal(c, ended, c.Record().Pause); equal(c, soak, c.Record().Soak) },
	})
}

func TestOlderDataDropsAhead(t *testing.T) {
	for name, tc := range map[string]struct {
		since, taken time.Time
		stays        bool
	}{
		"older":             {since: hour(2), taken: hour(1)},
		"newer":             {since: hour(2), taken: hour(3), stays: true},
		"of an unknown age": {since: hour(2), stays: true},
		"set by hand":       {taken: hour(2), stays: true},
	} {
		recorded.run(t, name, func(c *scene) {
			ahead := record(func(r *cluster.Record) { r.VersionsAhead, r.AheadSince = newerAPIServer, tc.since })
			ahead(c)
			equal(c, tc.stays, act(c, c.UpdateRecord, activities.RecordChange{Ref: ref, Restored: tc.taken}).VersionsAhead == newerAPIServer)
			ahead(c)
			rec := act(c, c.ReopenRecord, activities.ReopenRecordInput{Ref: ref, Recovery: cluster.Recovery{ID: "run"}, TakenBy: tc.taken})
			equal(c, tc.stays, rec.VersionsAhead == newerAPIServer)
		})
	}
}

// Until etcd is restored, another backup may take the place of the first one, which turned out to be damaged.
func TestRecoveryChangesItsBackup(t *testing.T) {
	for machine, want := range map[string]cluster.Recovery{"": {ID: "run", Key: "second", Where: "s3://elsewhere"}, "m1": {ID: "run", Key: "first"}} {
		recorded.test(t, func(c *scene) {
			c.Edit(func(r *cluster.Record) {
				r.Phase, r.BootstrapMachine, r.Recovery = cluster.PhaseCreating, machine, &cluster.Recovery{ID: "run", Key: "first"}
			})
			got := act(c, c.ReopenRecord,
				activities.ReopenRecordInput{Ref: ref, Recovery: cluster.Recovery{ID: "other", Key: "second", Where: "s3://elsewhere"}})
			c.want(got.Recovery.ID == want.ID && got.Recovery.Key == want.Key && got.Recovery.Where == want.Where, got.Recovery)
		})
	}
}

// Epoch and time of a record only grow, whatever the clock of a worker says.
func TestRecordsAreOrdered(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.Endpoint, r.UpdatedAt = "one", time.Now().Add(time.Hour) })
		for epoch, edit := range []func(*cluster.Record){
			func(r *cluster.Record) { r.Endpoint = "another" },
			func(r *cluster.Record) { r.Rotation = &cluster.Rotation{} },
			func(r *cluster.Record) { r.Pinned.Bundle = "another" },
			func(r *cluster.Record) { r.Rotation = nil },
		} {
			before := c.Record()
			after, err := activities.SwapRecord(c.T.Context(), c.Kept, time.Now, ref, func(r *cluster.Record) (bool, error) { edit(r); return true, nil })
			c.want(err == nil && after.Epoch == epoch && after.UpdatedAt.After(before.UpdatedAt), after.Epoch, after.UpdatedAt, err)
		}
	})
}

// emptyReplica has no generation, as a bucket does while the first upload is under way.
type emptyReplica struct{ activities.Replica }

func (emptyReplica) Generations(context.Context) ([]int, error) { return nil, nil }

// An attempt that Temporal has given up still fills its generation, while the next one runs from start to end.
func TestTwoAttemptsMakeOneGeneration(t *testing.T) {
	recorded.test(t, func(c *scene) {
		d, filled := activities.DatabaseClients{Store: c.Kept}, []int{}
		attempt := func(by string, meanwhile func()) fault.Kind {
			_, err := d.NewGeneration(c.T.Context(), ref, activities.OpenedReplica{Replica: emptyReplica{}}, by, func(n int) (cluster.ReplicaState, error) {
				filled = append(filled, n)
				meanwhile()
				return cluster.ReplicaState{}, nil
			})
			return fault.KindOf(err)
		}
		equal(c, fault.NotYet, attempt("a", func() { equal(c, "", attempt("a", func() {})) }))
		equal(c, []fault.Kind{"", fault.Unsafe}, []fault.Kind{attempt("a", func() {}), attempt("b", func() {})})
		equal(c, cluster.Replica{Generation: 2, Reserved: 2, FilledBy: "a"}, c.Record().Replica)
		equal(c, []int{1, 2}, filled)
	})
}

func TestCommitStage(t *testing.T) {
	recorded.test(t, func(c *scene) {
		old, first := c.Record().Pinned, c.commit(c.stage("v1.14.1", kubernetesVersion))
		meanwhile := sync.OnceFunc(func() { c.Edit(func(r *cluster.Record) { r.Accounts = []string{"acc"} }) })
		c.Intercept(func(_ context.Context, call world.Call) error {
			if call.Writes {
				meanwhile()
			}
			return nil
		})
		rec := act(c, c.CommitLeg, first)
		c.want(rec.SpecDigest == first.SpecDigest && rec.BootstrapMachine == "1" && len(rec.Accounts) == 1 && rec.UpdatedAt.Equal(time.Now()), rec)
		equal(c, []cluster.FormerImage{{Image: old.Image, ImageURL: old.ImageURL, Schematic: old.Schematic, TalosVersion: talosVersion}}, rec.Former.Images)

		// The id of the image is recorded later, and a repeated call keeps it. A workflow that knows only the former image does not restore its id.
		act(c, c.UpdateRecord, activities.RecordChange{Ref: ref, Pinned: &cluster.Pinned{Image: first.Pinned.Image, ImageID: "img-2"}})
		equal(c, "img-2", act(c, c.CommitLeg, first).Pinned.ImageID)
		rec = act(c, c.UpdateRecord, activities.RecordChange{Ref: ref, Pinned: &cluster.Pinned{Image: old.Image, ImageID: "img-1"}, Released: old.Image})
		c.want(rec.Pinned.ImageID == "img-2" && len(rec.Former.Images) == 0, rec)

		rec = act(c, c.CommitLeg, c.commit(c.stage("v1.14.1", "v1.36.3")))
		act(c, c.CommitLeg, first, conflict("this stage begins at"))
		c.want(rec.Pinned.ImageID == "img-2" && c.Record().Pinned.KubernetesVersion == "v1.36.3", c.Record().Pinned)
	})
	var in activities.CommitStageInput
	recorded.everyMoment(t, moments{
		func(c *scene) { in = c.commit(c.stage("v1.14.1", kubernetesVersion)) },
		func(ctx context.Context, c *scene) error { return with(ctx, c.CommitLeg, in) },
		func(c *scene) { c.want(c.Record().SpecDigest == in.SpecDigest && c.revision() == 2, c.revision()) },
	})
}

func TestCommitStageRefuses(t *testing.T) {
	type input = activities.CommitStageInput
	to := func(talos, kubernetes, unused string) func(*scene, *input) {
		return func(_ *scene, in *input) {
			in.Pinned.TalosVersion, in.Pinned.KubernetesVersion, in.UnusedTalos = talos, kubernetes, unused
		}
	}
	for name, tc := range map[string]struct {
		edit func(*scene, *input)
		want outcome
	}{
		"another bundle":                        {func(_ *scene, in *input) { in.Pinned.Bundle = "other" }, unsafe()},
		"another contract":                      {func(_ *scene, in *input) { in.Pinned.Contract = "v1.14" }, unsafe()},
		"no base configs":                       {func(_ *scene, in *input) { in.Pinned.BaseConfig = nil }, internal()},
		"another cluster":                       {func(_ *scene, in *input) { in.Ref.UID = "u2" }, conflict()},
		"being deleted":                         {func(c *scene, _ *input) { inPhase(cluster.PhaseDeleting)(c) }, conflict()},
		"an older patch of Kubernetes":          {to(talosVersion, "v1.35.0", ""), unsafe()},
		"older Kubernetes with a newer Talos":   {to("v1.14.1", "v1.34.2", ""), unsafe()},
		"older Kubernetes with an unused Talos": {to("v1.13.0", "v1.34.2", talosVersion), unsafe()},
		"older Talos":                           {to("v1.13.0", "v1.36.3", ""), unsafe()},
		"older Talos, while another was unused": {to("v1.13.0", kubernetesVersion, "v1.13.4"), unsafe()},
		"older than one that no node runs":      {to("v1.13.0", kubernetesVersion, talosVersion), ok},
	} {
		recorded.run(t, name, func(c *scene) {
			in := c.commit(c.stage("v1.14.1", kubernetesVersion))
			tc.edit(c, &in)
			before := c.revision()
			for range 2 {
				act(c, c.CommitLeg, in, tc.want)
			}
			equal(c, tc.want.succeeds(), c.revision() > before)
		})
	}
}

// A commit records what follows from it, until an upgrade confirms that. Where a manifest is stored does not count.
func TestCommitRecordsWhatIsDue(t *testing.T) {
	recorded.test(t, func(c *scene) {
		in := c.commit(c.stage("v1.14.1", kubernetesVersion))
		c.Edit(func(r *cluster.Record) { r.Spec.Secrets = []cluster.KubeSecret{kubeSecret("same", "env:OLD")} })
		in.Spec.Manifests[0].Source, in.Spec.Manifests[1].Ref = c.put(configMap("other")), "elsewhere"
		in.Spec.Secrets = []cluster.KubeSecret{kubeSecret("same", "env:OLD"), kubeSecret("more", "env:NEW")}
		rec := act(c, c.CommitLeg, in)
		want := []cluster.Work{
			{Kind: cluster.WorkBootstrap},
			{Kind: cluster.WorkGroups},
			{Kind: cluster.WorkManifest, Name: "cni"},
			{Kind: cluster.WorkSecret, Name: "default/cloud#more"},
		}
		equal(c, want, rec.Pending)
		equal(c, in.Spec.Manifests[1:], activities.AppliedManifests(rec))
		equal(c, in.Spec.Secrets[:1], activities.AppliedSecrets(rec))
		equal(c, want[2:3], act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Done: []cluster.Work{want[0], want[1], want[3]}}).Pending)

		in.From, in.SpecDigest, in.Pinned.KubernetesVersion = in.SpecDigest, "next", "v1.36.3"
		equal(c, want[:3], act(c, c.CommitLeg, in).Pending)
		act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Done: want})
		in.From, in.SpecDigest, in.Spec.Manifests = in.SpecDigest, "a change that no node gets", nil
		equal(c, want[1:2], act(c, c.CommitLeg, in).Pending)
	})
}

func TestRenewalIsDueFromItsPatchUntilItIsDone(t *testing.T) {
	recorded.test(t, func(c *scene) {
		due, in := cluster.Work{Kind: cluster.WorkPatches, Group: "worker"}, c.commit(c.stage("v1.14.1", kubernetesVersion))
		in.Renewed = []string{"worker"}
		c.want(!slices.Contains(act(c, c.CommitLeg, in).Pending, due), c.Record().Pending)
		in.From, in.SpecDigest, in.Spec.Talos.Patches = in.SpecDigest, "patched", []cluster.Source{c.put(sysctl)}
		done := activities.WorkBeforeNodes(act(c, c.CommitLeg, in)) // a node was skipped
		equal(c, []cluster.Work{due}, act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Done: done}).Pending)
	})
}

// The files of earlier specs are recorded until the cluster is deleted.
func TestFormerDocumentsAreKept(t *testing.T) {
	recorded.test(t, func(c *scene) {
		spec := c.Record().Spec
		cni, ccm, next := spec.Manifests[0], spec.Manifests[1], cluster.Manifest{Name: "ccm", Source: c.put(configMap("next"))}
		commit := func(former []cluster.Manifest, manifests ...cluster.Manifest) {
			c.T.Helper()
			spec.Manifests = manifests
			rec := act(c, c.CommitLeg, c.commit(act(c, c.FreezeLeg, c.pinTo(spec, talosVersion, kubernetesVersion))))
			equal(c, former, rec.Former.Manifests)
			c.want(len(rec.Documents) == len(former) &&
				!slices.ContainsFunc(former, func(m cluster.Manifest) bool { return !slices.Contains(rec.Documents, m.Ref) }), rec)
		}
		commit([]cluster.Manifest{ccm}, cni, next)
		commit([]cluster.Manifest{cni, next}, ccm)
	})
}

// A worker of an older release records the fields that it knows, with the digest of the whole spec.
func TestPartOfASpecIsRecordedAgain(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.Spec.Backup = &cluster.Backup{Off: true} })
		in := c.commit(c.stage("v1.14.1", kubernetesVersion))
		whole := func(s *cluster.Spec) { *s = in.Spec }
		act(c, c.CommitLeg, in)
		out := c.resolve(whole)
		c.want(out.SpecDigest == in.SpecDigest && out.Record.SpecDigest == in.SpecDigest, out)
		c.Edit(func(r *cluster.Record) { r.Spec.Backup = nil })
		out = c.resolve(whole)
		c.want(out.SpecDigest == in.SpecDigest && out.Record.SpecDigest == "", out)
		in.From = ""
		equal(c, in.Spec.Backup, act(c, c.CommitLeg, in).Spec.Backup)
	})
}
