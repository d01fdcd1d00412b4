package activitytest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

var (
	proxy   = live.WorkloadRef{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}
	coreDNS = live.WorkloadRef{Kind: "Deployment", Namespace: "kube-system", Name: "coredns"}
)

// bootstrapping lets a test answer for the manifests that Talos renders.
type bootstrapping struct {
	activities.KubeAPI
	answer func(string, live.BootstrapOptions) ([]live.ObjectChange, error)
}

func (b bootstrapping) Bootstrap(_ context.Context, manifest []byte, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
	return b.answer(string(manifest), opts)
}

func onBootstrap(answer func(string, live.BootstrapOptions) ([]live.ObjectChange, error)) change {
	return wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return bootstrapping{api, answer} })
}

func bootstrapGives(changes []live.ObjectChange, err error) change {
	return onBootstrap(func(string, live.BootstrapOptions) ([]live.ObjectChange, error) { return slices.Clone(changes), err })
}

// someChanges has one object for each kind of change.
func someChanges() []live.ObjectChange {
	object := func(version, kind, name, change string, kept ...string) live.ObjectChange {
		return live.ObjectChange{APIVersion: version, Kind: kind, Namespace: "kube-system", Name: name, Change: change, Kept: kept}
	}
	return []live.ObjectChange{
		object("v1", "ServiceAccount", "coredns", live.ChangeUnchanged),
		object("v1", "Secret", "bootstrap-token", live.ChangeCreated),
		object("apps/v1", "DaemonSet", "kube-proxy", live.ChangeChanged),
		object("apps/v1", "Deployment", "coredns", live.ChangeUnchanged, "spec.replicas: set by kubectl"),
		object("apps/v1", "DaemonSet", "kube-flannel", live.ChangeAbsent),
		object("apps/v1", "Deployment", "dns", live.ChangeForeign),
		object("v1", "ConfigMap", "old", live.ChangeLeft),
		object("example.com/v1", "Deployment", "other", live.ChangeUnchanged),
	}
}

// Objects that Talos does not render any more, that were deleted in the cluster, or that belong to another tool are reported and not changed.
func TestSyncBootstrapManifests(t *testing.T) {
	type result = wire.SyncBootstrapResult
	patched, created := func(c *scene) { c.patch(sysctl) }, live.ObjectChange{Kind: "ConfigMap", Name: "c", Change: live.ChangeCreated}
	// The first has another config, and the second was left out when Talos was upgraded.
	onlyThird := both(patched, func(c *scene) { c.configure(cp2, cp3) }, facts(func(f *live.NodeFacts) { f.Version = "v1.13.4" }, cp2))
	for name, tc := range map[string]struct {
		set    change
		want   outcome
		result result
	}{
		"nothing has changed": {asIs, ok, result{Node: "demo-cp-1", Unchanged: 1, Workloads: []live.WorkloadRef{proxy}}},
		"all kinds of changes": {both(onlyThird, bootstrapGives(someChanges(), nil)), ok, result{
			Node: "demo-cp-3", Created: []string{"Secret kube-system/bootstrap-token"}, Changed: []string{proxy.String()}, Unchanged: 3,
			Kept:   []string{"Deployment kube-system/coredns: spec.replicas: set by kubectl"},
			Absent: []string{"DaemonSet kube-system/kube-flannel"}, Foreign: []string{"Deployment kube-system/dns"},
			Left:      []string{"ConfigMap kube-system/old"},
			Workloads: []live.WorkloadRef{proxy, coreDNS},
		}},
		"a thousand": {bootstrapGives(slices.Repeat([]live.ObjectChange{created}, 1000), nil), ok, result{
			Node: "demo-cp-1", Created: append(slices.Repeat([]string{"ConfigMap c"}, wire.MostNames), "and 950 more"),
		}},
		"no node has the config":   {patched, ok, result{Reason: "no control plane has the record's config and Talos: demo-cp-1, demo-cp-2, demo-cp-3"}},
		"no answer":                {fails("Facts", fault.Unavailable), unavailable("ask demo-cp-3", "it fails"), result{}},
		"one that might is silent": {both(patched, killed(cp2)), unavailable("ask demo-cp-2"), result{}},
		"not rendered yet":         {fails("BootstrapManifests", fault.NotYet), notYet("it fails"), result{}},
		"refused by the API":       {bootstrapGives(someChanges(), failure(fault.Invalid)), invalid("it fails"), result{}},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			equal(c, tc.result, act(c, c.SyncBootstrapManifests, manifestact.SyncBootstrapInput{Ref: ref, Nodes: planes}, tc.want))
			equal(c, name == "nothing has changed", c.sent("Bootstrap") > 0)
		})
	}
}

// The endpoints of the API must change after the last new kube-proxy has written its rules. The worker's log says when that has not arrived.
func TestWaitRollout(t *testing.T) {
	const late = 10 // changes after the rollout
	short, away, denied := failure(fault.NotYet), failure(fault.Unavailable), fault.New(fault.Invalid, "annotate", "a webhook denies it")
	checks := func(errs ...error) change { return func(c *scene) { c.answer("RolledOut", errs...) } }
	touches := func(err error) change { return func(c *scene) { c.Fail("TouchAPIEndpoints", "", err) } }
	for name, tc := range map[string]struct {
		workload live.WorkloadRef
		set      change
		touches  int
		warns    bool
	}{
		"during and after the rollout": {proxy, checks(short, short), 3 + late, false},
		"not for other workloads":      {coreDNS, checks(short, away), 0, false},
		"a refusal is no failure":      {proxy, both(checks(short), touches(denied)), 2, true},
		"no answer is no refusal":      {proxy, touches(away), 1 + late, true},
		"no time after the rollout":    {proxy, func(c *scene) { c.Manifests.Timing.Poll = 24 * time.Hour }, 1, true},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			var warnings bytes.Buffer
			var suite testsuite.WorkflowTestSuite
			suite.SetLogger(log.NewStructuredLogger(slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))))
			env := suite.NewTestActivityEnvironment()
			env.RegisterActivity(c.WaitRollout)
			_, err := env.ExecuteActivity(c.WaitRollout, manifestact.WaitRolloutInput{Ref: ref, Workloads: []live.WorkloadRef{tc.workload}})
			c.want(err == nil && len(c.asked("TouchAPIEndpoints")) == tc.touches && (warnings.Len() > 0) == tc.warns, err, c.asked(""), &warnings)
		})
	}
	small.run(t, "it never ends", func(c *scene) {
		in := manifestact.WaitRolloutInput{Ref: ref, Workloads: []live.WorkloadRef{proxy}}
		heal := c.Fail("RolledOut", "", short)
		touches(denied)(c)
		do(c, c.WaitRollout, in, notYet("rollout of bootstrap manifests", "DaemonSet kube-system/kube-proxy: it fails", "a webhook denies it"))
		heal()
		kubeAway(c)
		do(c, c.WaitRollout, in, unavailable("it fails"))
	})
}

// objects returns those that Kubernetes has in the namespace default, or without one.
func (c *scene) objects() []string {
	return slices.DeleteFunc(plan.SortedKeys(c.Objects(ref.Name)), func(o string) bool { return strings.Contains(o, "kube-system/") })
}

func (c *scene) applyObjects(manifests ...string) {
	c.must(c.api().Apply(c.T.Context(), "own", []byte(strings.Join(manifests, "\n---\n"))))
}

func kubeSecret(key, from string) cluster.KubeSecret {
	return cluster.KubeSecret{Namespace: "default", Name: "cloud", Key: key, From: from}
}

// withFormer has had a manifest with an object of a current one, the Secret of the spec, a Namespace, and two more objects, of which one is gone.
func withFormer(c *scene) {
	had := []string{
		configMap("cni"), configMap("old"), "{apiVersion: v1, kind: Namespace, metadata: {name: a}}",
		strings.Replace(configMap("cloud"), "ConfigMap", "Secret", 1),
	}
	c.applyObjects(had...)
	c.Edit(func(r *cluster.Record) {
		r.Former.Manifests = []cluster.Manifest{{Name: "ccm", Source: c.put(strings.Join(append(had, configMap("gone")), "\n---\n"))}}
		r.Spec.Secrets = []cluster.KubeSecret{kubeSecret("token", "env:OLD")}
	})
}

func TestPruneManifestsAtEveryMoment(t *testing.T) {
	small.everyMoment(t, moments{
		withFormer,
		func(ctx context.Context, c *scene) error {
			out, err := c.PruneManifests(ctx, manifestact.PruneManifestsInput{Ref: ref})
			return cmp.Or(err, with(ctx, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Pruned: out.Done}))
		},
		func(c *scene) {
			equal(c, []string{"ConfigMap default/cni", "Namespace a", "Secret default/cloud"}, c.objects())
			equal(c, nil, c.Record().Former.Manifests)
		},
	})
}

// If a manifest cannot be read, it is not known which objects are still wanted.
func TestPruneManifests(t *testing.T) {
	for name, tc := range map[string]struct {
		set  change
		want outcome
	}{
		"it names the objects":  {asIs, ok},
		"a former one is lost":  {record(func(r *cluster.Record) { r.Former.Manifests[0].Source = lost }), notFound("read manifest")},
		"a current one is lost": {record(func(r *cluster.Record) { r.Spec.Manifests[0].Source = lost }), notFound("read manifest")},
		"the API is away":       {kubeAway, unavailable()},
	} {
		small.run(t, name, func(c *scene) {
			both(withFormer, tc.set)(c)
			if out := act(c, c.PruneManifests, manifestact.PruneManifestsInput{Ref: ref}, tc.want); tc.want.succeeds() {
				done := []string{c.Record().Former.Manifests[0].SHA256}
				equal(c, wire.PruneManifestsResult{
					Deleted: []string{"ConfigMap default/old"}, Count: 1, Kept: []string{"Namespace a: it may hold data"},
					Done: done,
				}, out)
			}
			equal(c, tc.want.succeeds(), c.happened(world.Pruned) > 0)
		})
	}
}

// Only changed manifests are applied. Former ones whose objects are all in current ones need not be kept until someone prunes.
func TestApplyUpgradeManifests(t *testing.T) {
	small.test(t, func(c *scene) {
		covered, before := c.put(configMap("ccm")+"\n"), []cluster.Manifest{c.Record().Spec.Manifests[0], {Name: "ccm", Source: c.put(configMap("old"))}}
		c.Edit(func(r *cluster.Record) {
			r.Former.Manifests = []cluster.Manifest{before[1], {Name: "ccm", Source: covered}, {Name: "lost", Source: lost}}
		})
		for range 2 {
			equal(c, manifestact.ApplyUpgradeManifestsResult{Applied: []string{"ccm"}, Skipped: 1, Covered: []string{covered.SHA256}},
				act(c, c.ApplyUpgradeManifests, manifestact.ApplyUpgradeManifestsInput{Ref: ref, Before: before}))
		}
		equal(c, []string{"ConfigMap default/ccm"}, c.objects())
		c.Edit(func(r *cluster.Record) { r.Spec.Manifests[1].Source = lost })
		act(c, c.ApplyUpgradeManifests, manifestact.ApplyUpgradeManifestsInput{Ref: ref}, notFound("read manifest ccm"))
	})
}

// Only changed Secrets are set: the others may have been changed in the cluster. A reference that cannot be read is found before anything changes.
func TestSetKubeSecrets(t *testing.T) {
	in := manifestact.SetKubeSecretsInput{Ref: ref, Before: []cluster.KubeSecret{
		kubeSecret("same", "env:OLD"), kubeSecret("renewed", "env:OLD"), kubeSecret("removed", "env:OLD"),
	}}
	from := func(ref string) []cluster.KubeSecret {
		return []cluster.KubeSecret{kubeSecret("same", "env:OLD"), kubeSecret("renewed", ref), kubeSecret("more", ref)}
	}
	small.everyMoment(t, moments{
		record(func(r *cluster.Record) { r.Spec.Secrets = from("env:NEW") }),
		func(ctx context.Context, c *scene) error { return with(ctx, c.SetKubeSecrets, in) },
		func(c *scene) {
			got, value := c.Objects(ref.Name)["Secret default/cloud"], base64.StdEncoding.EncodeToString([]byte("value-of-env:NEW"))
			equal(c, []string{"", value, value}, []string{got["data.same"], got["data.renewed"], got["data.more"]})
		},
	})
	small.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.Spec.Secrets = in.Before })
		c.resolve(func(s *cluster.Spec) { s.Secrets = from("env:NEW") })
		c.resolve(func(s *cluster.Spec) { s.Secrets = from("env:MISSING") }, invalid("spec.secrets[1].from: ", "spec.secrets[2].from: "))
		c.Edit(func(r *cluster.Record) { r.Spec.Secrets = from("env:MISSING") })
		act(c, c.SetKubeSecrets, in, notFound("spec.secrets[1].from: "))
	})
}
