//go:build systems

package matrix

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestKillMatrixApply kills the worker at every activity of ApplyCluster on an existing cluster, at each of three
// moments, while a new spec changes versions, control planes, node groups, administrators, manifests and secrets. Every
// node that stays reboots exactly once, etcd keeps its quorum, and the account holds exactly the new cluster. Then an addon returns to
// its former version, with the same kills.
func TestKillMatrixApply(t *testing.T) {
	t.Parallel()
	for _, moment := range temporalproxy.Moments() {
		t.Run(string(moment), func(t *testing.T) {
			t.Parallel()
			p := &plan{moment: moment, only: []string{}}
			h := harness.Start(t, harness.Options{
				Hook: p.hook, SharedAPIServers: true, Settings: map[string]string{"ICHOR_DRAIN_DEADLINE": "1m", "NEW_TOKEN": "new"},
			})
			spec := &h.Spec.Spec
			spec.Talos.Version, spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
			spec.Backup = &cluster.Backup{Off: true} // the schedule would begin one at any time
			spec.Network.AdminCIDRs = append(spec.Network.AdminCIDRs, harness.FormerOffice)
			spec.NodeGroups = []cluster.NodeGroup{sized(h, steady, 1), sized(h, resized, 2), sized(h, "former", 1)}
			spec.Manifests = append(spec.Manifests, h.Manifest(t, "former", "{apiVersion: v1, kind: ConfigMap, metadata: {name: former}, data: {a: b}}"))
			spec.Addons = []cluster.Addon{
				h.Addon(t, hooked, hookedAddon("first")),
				h.Addon(t, "gone", "{apiVersion: v1, kind: ConfigMap, metadata: {name: gone, namespace: default}, data: {a: b}}"),
			}
			h.MustProvision(t)
			before, err := h.State(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if err := quorum.Reset(t.Context(), h.CloudURL); err != nil {
				t.Fatal(err)
			}
			p.begin(moment, applyRows())
			kills, started := h.Kills(), time.Now()
			out := applyAll(t, h)
			p.checkApply(t, applyRows())
			rebootedOnce(t, h, before)
			changedSettings(t, h)
			t.Logf("%s: %s in %s, %d rows fired, %d workers killed", moment, out.Message, time.Since(started).Round(time.Second), len(p.fired), h.Kills()-kills)
			p.begin(moment, addonRows)
			h.Spec.Spec.Addons = []cluster.Addon{h.Addon(t, hooked, hookedAddon("first"))}
			applySpec(t, h, api.ApplyInput{})
			p.checkApply(t, addonRows)
			clientset, err := h.Kube(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			wantHooked(t, clientset, "first")
		})
	}
}

// checkApply fails for rows that did not fire and for activities without a row.
func (p *plan) checkApply(t *testing.T, rows []string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range rows {
		if !slices.Contains(p.fired, name) {
			t.Errorf("the row %q did not fire %s", name, p.moment)
		}
	}
	for name, why := range notInApply {
		if p.seen[name] {
			t.Errorf("%s ran, which was said to be only %s: it needs a row", name, why)
		}
	}
}

// hooked is an addon with an object that only one version has, after a hook that needs a node.
const hooked = "hooked"

func hookedAddon(version string) string {
	return `{apiVersion: v1, kind: Namespace, metadata: {name: hooked}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: prepare, namespace: hooked, annotations: {helm.sh/hook: "pre-install,pre-upgrade"}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "example.com/c:1"}]}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ` + version + `, namespace: hooked}, data: {a: b}}
`
}

// wantHooked requires the objects of one version of the addon, and none of another.
func wantHooked(t *testing.T, api kubernetes.Interface, version string) {
	t.Helper()
	list, err := api.CoreV1().ConfigMaps(hooked).List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range list.Items {
		if m.Name != "kube-root-ca.crt" { // of every namespace
			names = append(names, m.Name)
		}
	}
	if !slices.Equal(names, []string{version}) {
		t.Errorf("the addon has %q, want %q", names, version)
	}
	job, err := api.BatchV1().Jobs(hooked).Get(t.Context(), "prepare", metav1.GetOptions{})
	if err != nil || job.Status.Succeeded != 1 {
		t.Errorf("the hook: %+v, %v", job.Status, err)
	}
}

// The node group that keeps its machine, and the one that gets another flavor and fewer machines.
const steady, resized = "steady", "resized"

// sized is a group like the cluster's first one, with so many machines.
func sized(h *harness.Harness, name string, size int) cluster.NodeGroup {
	g := h.Spec.Spec.NodeGroups[0]
	g.Name, g.Min, g.Max, g.Count = name, size, size, new(size)
	return g
}

// applyAll takes the cluster to a spec with other versions of everything, one control plane of another flavor
// instead of three, other node groups and another office.
func applyAll(t *testing.T, h *harness.Harness) api.ApplyResult {
	t.Helper()
	spec := &h.Spec.Spec
	spec.Talos.Version, spec.Kubernetes.Version = "v1.14.1", "v1.36.3"
	spec.ControlPlane.Replicas, spec.ControlPlane.Flavor = 1, h.Flavors()[0]
	spec.Network.AdminCIDRs = append(slices.Clone(spec.Network.AdminCIDRs[:len(spec.Network.AdminCIDRs)-1]), harness.NewOffice)
	spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0], sized(h, resized, 1), sized(h, "new", 1)}
	spec.NodeGroups[1].Flavor = h.Flavors()[1]
	spec.Manifests = spec.Manifests[:len(spec.Manifests)-1]
	spec.Addons = []cluster.Addon{h.Addon(t, hooked, hookedAddon("second"))}
	spec.Secrets = append(slices.Clone(spec.Secrets), cluster.KubeSecret{Namespace: "default", Name: "new", Key: "token", From: "env:NEW_TOKEN"})
	return applySpec(t, h, api.ApplyInput{RemoveGroups: []string{"former"}, Removals: api.Removals{RemoveAddons: []string{"gone"}, Shrink: true, Prune: true}})
}

// applySpec takes the cluster to its spec, with the consent of the input.
func applySpec(t *testing.T, h *harness.Harness, in api.ApplyInput) api.ApplyResult {
	t.Helper()
	in.Cluster, in.Strategy = h.Spec, upgradeplan.UpgradeStrategy{Stable: cluster.Duration(time.Millisecond), MaxUnavailable: "2"}
	ctx, cancel := context.WithTimeout(t.Context(), 3*harness.WorkflowTimeout) // four stages, then the settings and the control planes
	defer cancel()
	run, err := h.Temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: cluster.LifecycleID(harness.Cluster), TaskQueue: api.TaskQueue},
		api.TypeApplyCluster, in)
	if err != nil {
		t.Fatal(err)
	}
	var out api.ApplyResult
	if err := run.Get(ctx, &out); err != nil {
		t.Fatalf("apply: %v\n%s\n%s", err, stands(h), h.Explain(t.Context()))
	}
	return out
}

// stands returns the status of the upgrade as text.
func stands(h *harness.Harness) string {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var st api.UpgradeStatus
	v, err := h.Temporal.QueryWorkflow(ctx, cluster.LifecycleID(harness.Cluster), "", api.QueryUpgrade)
	if err == nil {
		err = v.Get(&st)
	}
	return fmt.Sprintf("%+v, %v", st, err)
}

// changedSettings requires that the account holds exactly the cluster of the new spec, which
// admits the new office instead of the former one, and that Kubernetes has the new Secret, the new version of the
// addon, and no object of the former manifest and of the removed addon.
func changedSettings(t *testing.T, h *harness.Harness) {
	t.Helper()
	if err := h.CheckComplete(t.Context()); err != nil {
		promise.Of(err).Errorf(t, "%v", err)
	}
	admitted, err := h.Admitted(t.Context())
	if err != nil || !strings.Contains(admitted, harness.NewOffice) || strings.Contains(admitted, harness.FormerOffice) {
		t.Errorf("the %s admits %s, %v", current.gate, admitted, err)
	}
	api, err := h.Kube(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"former", "gone"} {
		if _, err := api.CoreV1().ConfigMaps(metav1.NamespaceDefault).Get(t.Context(), name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			promise.NoLeak.If(err == nil).Errorf(t, "the object %s, which only the former spec has: %v", name, err)
		}
	}
	wantHooked(t, api, "second")
	secret, err := api.CoreV1().Secrets(metav1.NamespaceDefault).Get(t.Context(), "new", metav1.GetOptions{})
	if err != nil || string(secret.Data["token"]) != "new" {
		t.Errorf("the new Secret has %d keys, %v", len(secret.Data), err)
	}
}

// rebootedOnce requires that each machine from before has booted the old system and then the new one, and that new
// machines have booted only the new one. Of the former control planes, which are gone, etcd tells it. It has never lost its
// quorum.
func rebootedOnce(t *testing.T, h *harness.Harness, before harness.State) {
	t.Helper()
	s, err := h.State(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range s.Machines() {
		var boots []string
		lines, err := h.Console(t.Context(), v)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range lines {
			if _, boot, ok := strings.Cut(line, "booting Talos "); ok {
				version, _, _ := strings.Cut(boot, " ")
				boots = append(boots, version)
			}
		}
		want := []string{"v1.13.9", "v1.14.1"}
		if !slices.ContainsFunc(before.Machines(), func(o stack.Resource) bool { return o.ID == v.ID }) {
			want = want[1:]
		}
		if !slices.Equal(boots, want) {
			t.Errorf("%s booted %q, want %q", v.Name, boots, want)
		}
	}
	q, err := quorum.Fetch(t.Context(), h.CloudURL)
	if err != nil || len(q.Clusters) != 1 || !q.Clusters[0].Intact() {
		promise.Quorum.If(slices.ContainsFunc(q.Clusters, quorum.Cluster.Harmed)).Fatalf(t, "the quorum: %+v, %v", q, err)
	}
	reboots := map[string]int{}
	for _, a := range q.Clusters[0].Absences {
		reboots[a.Member]++
	}
	for _, v := range before.Machines() {
		if v.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup && reboots[v.Name] != 1 {
			t.Errorf("%s was away %d times, want once: %+v", v.Name, reboots[v.Name], q.Clusters[0].Absences)
		}
	}
}
