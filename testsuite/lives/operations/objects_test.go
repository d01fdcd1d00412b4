package operations

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// withObjects gives a spec a manifest, an addon and a Secret of an edition.
func withObjects(s *cluster.Spec, edition string) {
	s.Manifests, s.Addons = manifests(edition, "cni"), []cluster.Addon{addon("shop", edition)}
	s.Secrets = append(s.Secrets, cluster.KubeSecret{Namespace: "default", Name: "cni", Key: edition, From: "env:TOKEN"})
}

// written returns a function that lists the Secrets and manifests that were applied since its last call.
func (o *operator) written() func() []string {
	var all []string
	o.hook("SetKubeSecrets", edited(func(out *manifestact.SetKubeSecretsResult) { all = append(all, out.Set...) }))
	o.hook("ApplyUpgradeManifests", edited(func(out *manifestact.ApplyUpgradeManifestsResult) { all = append(all, out.Applied...) }))
	return func() (out []string) {
		out, all = all, nil
		return out
	}
}

// Manifests may need Secrets, and kinds that an addon brings. Each is applied once, whatever stages the change has, and also after a run
// that was terminated when it had changed the record.
func TestObjectsAreAppliedInOrder(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		for i, change := range []func(){
			func() {},
			func() { o.spec.Talos.Version = newerTalos },
			func() { o.spec.Talos.Version, o.spec.Kubernetes.Version = newestTalos, newerKubernetes },
			func() {
				o.spec.NodeGroups[0].Max = 7
				o.stopAt("SetKubeSecrets", func() { o.apply(api.ApplyInput{}) })
				due := o.Record().Pending
				o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", PlanOnly: true})
				o.ends("done: ")
				o.want(len(due) > 0 && slices.Equal(o.Record().Pending, due), "due were %v, and after a plan %v", due, o.Record().Pending)
			},
		} {
			edition := fmt.Sprint("e", i)
			withObjects(o.spec, edition)
			change()
			o.mark()
			written := o.written()
			o.applied("addon shop applied")
			o.equal(written(), []string{"default/cni#" + edition, "cni"})
			o.wantOrder("SetKubeSecrets", `InstallAddons "begin":true`, "ApplyUpgradeManifests", "WaitAddons")
			o.equal(o.Record().Pending, cluster.WorkList{})
			o.equal(o.Record().Former.Manifests, []cluster.Manifest{}) // an edited one has left no object
		}
		o.equal(o.group(workers).Max, 7)
	})
}

// What the cluster refuses blocks the run within minutes. The run goes on by itself if the cause passes.
func TestRefusedObjectsBlock(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		for _, method := range []string{"Apply", "InstallRelease"} {
			heal := o.World.Intercept(func(_ context.Context, c world.Call) error {
				if c.Method == method && c.Writes {
					return fault.New(fault.NotYet, "apply", "there is no kind Widget")
				}
				return nil
			})
			withObjects(o.spec, method)
			began := time.Now()
			o.apply(api.ApplyInput{})
			o.blocked("no kind Widget")
			o.want(time.Since(began) < 5*time.Minute, "%s: it is blocked after %s", method, time.Since(began))
			heal()
			o.met()
		}
	})
}

// A manifest that the cluster has refused is still due. The next change applies its correction, or drops it, and does not try it again.
func TestRefusedManifestIsCorrected(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		for _, next := range [][]cluster.Manifest{nil, manifests("corrected", "cni")} {
			o.spec.Manifests = manifests(world.Broken, "cni")
			o.apply(api.ApplyInput{})
			o.blocked("is refused by an admission webhook")
			o.cancelled()
			o.spec.Manifests = next
			o.applied()
		}
		o.equal(o.edition("cni"), "corrected")
	})
}

// The objects of a removed manifest are deleted on request, once the others are applied. What cannot be deleted is left to the next change.
func TestManifestsArePruned(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		prune := api.Removals{Prune: true}
		o.spec.Manifests = manifests("first", "cni")
		o.applied()
		o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", Removals: prune, PlanOnly: true})
		o.ends("done: ")
		o.wantTimes("PruneManifests", 0)

		o.mark()
		o.spec.Manifests = manifests("second", "cni")
		o.hook("PruneManifests", givesUp(fault.Unavailable, "the API does not answer"))
		o.apply(api.ApplyInput{Removals: prune})
		o.blocked("delete objects of previous manifests: the API does not answer")
		o.cancelled()
		o.heal()
		o.equal(o.edition("old")+o.edition("cni"), "firstsecond")
		for _, deleted := range [][]string{{"ConfigMap default/old"}, nil} {
			o.apply(api.ApplyInput{Removals: prune})
			o.equal(o.met().Pruned.Deleted, deleted)
		}
	}, withManifest)
}

// failing makes InstallAddons report an addon as not applied, and WaitAddons another as not healthy.
func (o *operator) failing(notApplied, sick string) {
	o.hook("InstallAddons", edited(func(out *addons.InstallAddonsResult) {
		if slices.Contains(out.Applied, notApplied) {
			out.Applied, out.Problems = plan.Except(out.Applied, []string{notApplied}), append(out.Problems, wire.FailedAddon(notApplied, "a hook runs"))
		}
	}))
	o.hook(`WaitAddons "`+sick+`"`, edited(func(out *addons.WaitAddonsResult) {
		out.Problems = append(out.Problems,
			wire.AddonProblem{Addon: sick, ObjectProblem: cluster.ObjectProblem{Object: "Deployment a/b", Problem: "no pod runs"}})
	}))
}

// A cluster is ready whatever its addons do, and says what is missing. The next apply tries again what could not be applied.
func TestCreationWithFailingAddons(t *testing.T) {
	for name, tc := range map[string]struct {
		fail   func(*operator)
		says   string
		causes []string
		due    cluster.WorkList
	}{
		"not applied, not healthy": {
			func(o *operator) { o.failing("jobs", "db") },
			"addon jobs, db",
			[]string{"a hook runs", "no pod runs"},
			cluster.WorkOn(cluster.WorkAddon, "jobs"),
		},
		"no answer": {
			func(o *operator) { o.hook("InstallAddons", givesUp(fault.Invalid, "no access")) },
			"addon db, jobs",
			[]string{"no access"},
			cluster.WorkOn(cluster.WorkAddon, "db", "jobs"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Test(t, func(r *rig.Rig) {
				o := newOperator(r, 1, 1)
				o.spec.Addons = []cluster.Addon{addon("db", "first"), addon("jobs", "first")}
				tc.fail(o)
				o.start(api.TypeProvisionCluster, api.ProvisionInput{Cluster: o.published()})
				o.ends("is ready", "not healthy yet: "+tc.says)
				o.wantTexts(fmt.Sprint(result[api.ProvisionResult](o).Addons), tc.causes...)
				o.equal(o.Record().Pending, tc.due)
			})
		})
	}
}

// An addon that fails stops no change. Its former objects stay until it is applied, and those of a removed one until there is a consent.
// A run waits only for the health of those that it has applied.
func TestAddonsChange(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		pruned := func() (names []string) {
			for _, in := range rig.Inputs[addons.PruneAddonsInput](o.Rig, "PruneAddons") {
				names = append(names, in.Names...)
			}
			return names
		}
		o.spec.Addons = []cluster.Addon{addon("cni", "second"), addon("web", "first")}
		o.spec.Addons[1].Chart.File = "web.tgz" // with the chart of a removed addon it would count as renamed
		o.failing("cni", "web")
		o.apply(api.ApplyInput{Removals: api.Removals{RemoveAddons: []string{"db"}}})
		o.ends("done: ", "addon web applied")
		out := result[api.ApplyResult](o)
		o.want(len(out.Warnings) == 2 && slices.Equal(out.FailedAddons, []string{"cni"}), "%+v, failed %v", out.Warnings, out.FailedAddons)
		o.equal(o.Record().Pending, cluster.WorkList{{Kind: cluster.WorkAddon, Name: "cni"}})
		o.equal(pruned(), []string{"db"})
		o.wantOrder("InstallAddons", "PruneAddons", "WaitAddons")

		o.mark()
		o.applied("addon cni applied")
		o.wantTimes(`InstallAddons "again":["cni"]`, 1)
		o.wantTimes(`WaitAddons "names":["cni"]`, 1)
		o.want(!slices.Contains(pruned(), "jobs"), "an addon is removed without a consent")

		o.failing("web", "none")
		o.apply(api.ApplyInput{Restore: true})
		o.ends("done: ", "addons (1)")
		o.equal(result[api.ApplyResult](o).Warnings, []plan.Refusal{{Field: "addon web", Reason: "a hook runs"}})
	}, func(s *cluster.Spec) {
		s.Addons = []cluster.Addon{addon("cni", "first"), addon("db", "first"), addon("jobs", "first")}
	})
}

// A change fails if it leaves an addon unhealthy that was healthy or absent. So does each later one, until that addon has recovered.
func TestAddonsAreNoWorseThanBefore(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		leaves := func(failed ...string) api.ApplyResult {
			o.T.Helper()
			out := o.applied()
			o.want(slices.Equal(out.FailedAddons, failed) && len(out.WorseAddons) == len(failed), "failed: %v, want %v", out.FailedAddons, failed)
			return out
		}
		o.World.CrashAddon("demo", "db")
		o.spec.Addons = []cluster.Addon{addon("db", "second"), addon("web", world.Crashes)}
		o.wantTexts(fmt.Sprint(leaves("web").Warnings), "Deployment db: 0 of 2 pods", "Deployment web: 0 of 2 pods")
		began := time.Now()
		leaves("web")
		o.want(time.Since(began) < 5*time.Minute, "the same spec has waited for %s", time.Since(began))
		o.spec.Addons[1] = addon("web", world.Crashes+"-again")
		leaves("web")
		o.spec.Addons[1] = addon("web", "fixed")
		leaves()
		o.want(leaves().Unchanged, "the same spec changes something")

		o.spec.Talos.Version = newerTalos
		o.hook("CommitLeg", edited(func(*cluster.Record) { o.World.CrashAddon("demo", "web") }))
		leaves("web")
	}, func(s *cluster.Spec) { s.Addons = []cluster.Addon{addon("db", "first")} })
}

// Talos' bootstrap manifests are applied after each stage, when no kubelet is older. A new kube-proxy comes after the gates of the last
// node, so they are checked again, and while they fail no resume begins the next stage.
func TestBootstrapManifestsFollowEachStage(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		planned := func() api.UpgradeResult {
			o.start(api.TypeRollingUpgrade, api.UpgradeInput{
				Cluster: "demo", PlanOnly: true, UpgradeChange: wire.UpgradeChange{KubernetesVersion: newerKubernetes},
			})
			o.ends("done: ", " to "+newerKubernetes)
			return result[api.UpgradeResult](o)
		}
		o.wantTexts(fmt.Sprint(planned().Manifests), "kube-proxy")
		o.once("DiffUpgradeManifests", givesUp(fault.Internal, "the API does not answer"))
		o.wantTexts(fmt.Sprint(planned().Warnings), "their changes cannot be determined: the API does not answer")

		o.hook("WaitGates "+rig.Lock, func(c rig.Call) (any, error) {
			if c.WorkflowID == rig.Lock && len(o.places("WaitRollout")) < 3 {
				return givesUp(fault.NotYet, "gate shop")(c)
			}
			return c.Run()
		})
		o.upgrade("", newerKubernetes, strategy{Gates: shopGate})
		for range 2 {
			o.blocked("gate shop")
			o.want(plan.Newer(newerKubernetes, o.machine(o.plane).APIServer), "the next stage has begun")
			o.resume()
		}
		o.ends("2 nodes were upgraded; 1 object of Talos' bootstrap manifests updated")
		o.wantOrder("WaitComponent kubelet "+o.nodes[0], "SyncBootstrapManifests", "WaitRollout")
		o.wantTimes("SyncBootstrapManifests", 4)
	}, func(s *cluster.Spec) { s.Kubernetes.Version = "v1.34.1" })
}

// The bootstrap manifests stay due until their rollout has ended, also when they are applied already. So do the groups, whose settings
// would count as healthy otherwise. A resume deletes nothing past that rollout, but a later run applies and deletes manifests first,
// which may be what the rollout needs.
func TestRolloutOfBootstrapManifestsFails(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		const stuck = "1 of 2 pods are available"
		isDue := func() {
			due := o.Record().Pending
			o.want(due.Has(cluster.WorkBootstrap) && due.Has(cluster.WorkGroups), "due are %v", due)
		}
		prune := api.ApplyInput{Removals: api.Removals{Prune: true}}
		o.hook("WaitRollout", givesUp(fault.NotYet, stuck))
		o.spec.Kubernetes.Version, o.spec.Manifests = newerKubernetes, nil
		o.apply(prune)
		o.blocked(stuck)
		o.resume()
		o.blocked(stuck)
		o.cancelled()
		o.wantTimes("WaitRollout", 2)
		isDue()

		o.spec.Manifests = manifests("first", "cni")
		o.apply(api.ApplyInput{})
		o.blocked(stuck)
		o.cancelled()
		o.heal()
		o.equal(o.edition("old")+o.edition("cni"), "firstfirst")
		isDue()

		o.mark()
		o.apply(prune)
		o.met()
		o.wantOrder("PruneManifests", "SyncBootstrapManifests", "WaitRollout")
		o.equal(o.Record().Pending, cluster.WorkList{})
	}, withManifest)
}
