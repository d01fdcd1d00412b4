//go:build systems

package addons

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// equipped is the cluster of TestAddons.
const equipped = "equipped"

// TestAddons creates a cluster with two addons, of which one never becomes healthy. It removes that one while it changes the other,
// in two applies at once, returns to the version before while the worker is killed, and removes the addon.
func TestAddons(t *testing.T) {
	t.Parallel()
	first, second := shop("1.0.0"), shop("1.1.0")
	repository, registry := httptest.NewServer(charts.Repository("", first, lost)), httptest.NewServer(charts.Registry("", first, second))
	defer repository.Close()
	defer registry.Close()
	s := e2e.StartWithoutWorker(t, e2e.Options{})
	// The creation waits so long for the addon that never becomes healthy. Its nodes have the same deadline.
	s.StartWorker("ICHOR_JOINED_DEADLINE=90s")
	without := s.Upgradable(equipped, 1)
	with := func(addons ...cluster.Addon) string {
		spec := e2e.Copied(without)
		spec.Spec.Addons = addons
		return s.Write(spec)
	}
	from := func(at string, c charts.Chart, values string) cluster.Addon {
		return cluster.Addon{
			Name: c.Name, Namespace: c.Name, Values: []cluster.Source{{Inline: values}},
			Chart: cluster.Chart{Repository: at, Name: c.Name, Version: c.Version, SHA256: c.SHA256()},
		}
	}
	oci := "oci://" + strings.TrimPrefix(registry.URL, "http://") + "/charts"

	file := with(from(repository.URL, first, "size: 2"), from(repository.URL, lost, "{}"))
	s.Ichor(e2e.OK, []string{"chart shop 1.0.0, in namespace shop"}, "plan", "-f", file)
	s.Ichor(e2e.OK, []string{
		"is ready", "addon lost: Deployment lost/web: 0 of 1 pods are available: pod web-", "(see: kubectl -n lost describe deployment web)",
	}, "apply", "-f", file, "--yes")
	was := wantShop(s, "1.0.0", "2")
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file, "--yes")
	refusesKubernetes(s, without, from(repository.URL, first, "size: 2"))

	s.RestartWorker()
	file = with(from(oci, second, "size: 3"))
	r := s.Ichor(e2e.OK, []string{
		"Objects of addons:", "ConfigMap shop/only-1-1-0: created", "ConfigMap shop/settings: changed in ", "ConfigMap shop/only-1-0-0: deleted",
		"Deployment lost/web: deleted", "Shelf lost/second: deleted", "Job shop/prepare: runs as pre-upgrade hook",
	}, "plan", "-f", file)
	if strings.Contains(r.Stdout, "shop/large") || strings.Contains(r.Stdout, "shop/password") {
		t.Errorf("the plan has an object that stays as it is: %s", r)
	}
	release := holdApply(s)
	one, other := s.Background("apply", "-f", file, "--yes"), s.Background("apply", "-f", file, "--yes")
	var refused stack.Result
	select {
	case refused = <-one:
	case refused = <-other:
		other = one
	}
	release()
	if codes := []int{refused.Code, (<-other).Code}; !slices.Equal(codes, []int{e2e.Conflict, e2e.OK}) {
		t.Errorf("two applies at once: exit codes %d", codes)
	}
	is := wantShop(s, "1.1.0", "3")
	if is["password"] != was["password"] || is["key"] != was["key"] || is["certificate"] == was["certificate"] {
		t.Errorf("the password has changed: %t, the key: %t; the certificate has not: %t",
			is["password"] != was["password"], is["key"] != was["key"], is["certificate"] == was["certificate"])
	}

	file = with(from(oci, first, "size: 2"))
	release = holdApply(s)
	out := s.Background("apply", "-f", file, "--yes")
	s.Until("it has begun", func() bool {
		d, err := s.Temporal.DescribeWorkflowExecution(t.Context(), cluster.LifecycleID(equipped), "")
		return err == nil && api.Running(d.GetWorkflowExecutionInfo().GetStatus())
	})
	s.KillWorker()
	release()
	s.StartWorker()
	s.CheckResult(<-out, e2e.OK, nil, "apply while the worker is killed")
	wantShop(s, "1.0.0", "2")

	failsAlone(s, with, from(oci, first, "size: 2"))

	file = s.Write(without)
	s.Ichor(e2e.OK, []string{"ConfigMap shop/settings: deleted", "ConfigMap shop/orders: stays: its Helm chart marks it to be kept"}, "plan", "-f", file)
	s.Ichor(e2e.OK, nil, "apply", "-f", file, "--yes")
	wantShop(s, "", "")
	if _, err := s.Kube(equipped).CoreV1().Namespaces().Get(t.Context(), "shop", metav1.GetOptions{}); err != nil {
		t.Errorf("the namespace: %v", err)
	}
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file, "--yes")
	takesPresetBack(s, without)
	s.Ichor(e2e.OK, nil, "delete", "--yes", equipped)
	s.WantEmpty()
}

// failsAlone renames an addon, which is refused. Then it adds one that has an object of another: that is a failure, with the way out.
func failsAlone(s *e2e.System, with func(...cluster.Addon) string, shop cluster.Addon) {
	s.T.Helper()
	renamed := shop
	renamed.Name = "store"
	s.Ichor(e2e.Invalid, []string{"the name and namespace of a Helm release cannot change"}, "apply", "-f", with(renamed), "--yes")
	chart := charts.New("thief", "1.0.0", map[string]string{"templates/own.yaml": "{apiVersion: v1, kind: Secret, metadata: {name: password}}"})
	thief := cluster.Addon{Name: "thief", Namespace: "shop", Chart: cluster.Chart{File: s.File(string(chart.Archive))}}
	const why = "take over Secret shop/password: it belongs to the Helm release shop"
	s.Ichor(e2e.Conflict, []string{"it would fail: " + why, "the dry run for cluster"}, "plan", "-f", with(shop, thief))
	s.Ichor(e2e.Failed, []string{"it would fail: " + why, `1 addon of cluster "equipped" failed: thief`}, "apply", "-f", with(shop, thief), "--yes")
	s.Ichor(e2e.OK, []string{"addon thief has failed: " + why}, "status", equipped)
}

// holdApply keeps a change of shop from ending: the Job of its last hook cannot be deleted, so the next one does not begin.
func holdApply(s *e2e.System) (release func()) {
	s.T.Helper()
	set := func(finalizers string) {
		s.T.Helper()
		patch := fmt.Appendf(nil, `{"metadata":{"finalizers":%s}}`, finalizers)
		if _, err := s.Kube(equipped).BatchV1().Jobs("shop").Patch(s.T.Context(), "announce", types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			s.T.Fatal(err)
		}
	}
	set(`["example.com/held"]`)
	return func() { set("null") }
}

// takesPresetBack adds a preset, with a chart of the test's own, and removes it. The rule of the nodes' firewall and the label of the
// namespace come and go with it.
func takesPresetBack(s *e2e.System, spec cluster.Cluster) {
	s.T.Helper()
	exporter := charts.New("exporter", "1.0.0", map[string]string{"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: own}}"})
	preset := cluster.Addon{Preset: "kube-prometheus-stack", Chart: cluster.Chart{File: s.File(string(exporter.Archive))}}
	node := s.NodesOf(equipped, cluster.ControlPlaneGroup)[0]
	for _, addons := range [][]cluster.Addon{{preset}, nil} {
		spec = e2e.Copied(spec)
		spec.Spec.Addons, spec.Spec.Updates = addons, &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
		s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(spec), "--yes")
		namespace, err := s.Kube(equipped).CoreV1().Namespaces().Get(s.T.Context(), "monitoring", metav1.GetOptions{})
		if err != nil {
			s.T.Fatal(err)
		}
		hasRule := strings.Contains(s.Talosctl(equipped, node, "get", "machineconfig", "v1alpha1", "-o", "yaml"), "name: node-exporter")
		label := namespace.Labels["pod-security.kubernetes.io/enforce"]
		if want := addons != nil; hasRule != want || (label == "privileged") != want {
			s.T.Errorf("with %d presets: the nodes have the rule: %t, the namespace is %q", len(addons), hasRule, label)
		}
	}
}

// refusesKubernetes asks in three ways for a version of Kubernetes for which the chart of an addon is not made.
func refusesKubernetes(s *e2e.System, spec cluster.Cluster, addon cluster.Addon) {
	s.T.Helper()
	spec = e2e.Copied(spec)
	spec.Spec.Kubernetes.Version, spec.Spec.Addons = e2e.NewKubernetes, []cluster.Addon{addon}
	why := []string{"shop 1.0.0 is made for Kubernetes >=1.31.0-0 <1.36.0-0"}
	s.Ichor(e2e.Invalid, why, "apply", "-f", s.Write(spec), "--yes")
	s.Ichor(e2e.Usage, why, "upgrade", equipped, "--kubernetes", e2e.NewKubernetes)
	var in api.UpgradeInput // as other clients of Temporal send it, which render no charts
	in.KubernetesVersion = e2e.NewKubernetes
	if _, err := s.EndUpgrade(s.BeginUpgrade(equipped, in)); err == nil || !strings.Contains(err.Error(), "its chart was checked for Kubernetes v1.35") {
		s.T.Errorf("an upgrade without the command line: %v", err)
	}
}

// wantShop requires the objects of one version of the chart, or only what it keeps without a version. It returns the content of
// its Secrets.
func wantShop(s *e2e.System, version, size string) map[string]string {
	s.T.Helper()
	kube := s.Kube(equipped)
	maps, err := kube.CoreV1().ConfigMaps("shop").List(s.T.Context(), metav1.ListOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	server, err := kube.Discovery().ServerVersion() // templates see the API server, which is the same for all versions of the simulated nodes
	if err != nil {
		s.T.Fatal(err)
	}
	want, got := []string{"orders"}, []string{}
	if version != "" {
		want = []string{"cellar", "large", "only-" + strings.ReplaceAll(version, ".", "-"), "orders", "settings"}
	}
	for _, m := range maps.Items {
		if m.Name == "kube-root-ca.crt" { // of every namespace
			continue
		}
		got = append(got, m.Name)
		if m.Name == "settings" && (m.Data["version"] != version || m.Data["size"] != size || m.Data["kubernetes"] != server.GitVersion) {
			s.T.Errorf("want version %s with size %s for Kubernetes %s, got %v", version, size, server.GitVersion, m.Data)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.T.Errorf("want the objects %q, got %q", want, got)
	}
	for _, name := range []string{"prepare", "announce"} { // Helm leaves hooks
		if job, err := kube.BatchV1().Jobs("shop").Get(s.T.Context(), name, metav1.GetOptions{}); err != nil || job.Status.Succeeded != 1 {
			s.T.Errorf("version %q, hook %s: %v, %v", version, name, job.Status, err)
		}
	}
	secrets, err := kube.CoreV1().Secrets("shop").List(s.T.Context(), metav1.ListOptions{LabelSelector: "owner!=helm"})
	if err != nil || (len(secrets.Items) == 3) != (version != "") || len(secrets.Items) == 0 { // a hook has created one, which stays
		s.T.Fatalf("version %q has %d Secrets, %v", version, len(secrets.Items), err)
	}
	out := map[string]string{}
	for _, s := range secrets.Items {
		out[s.Name] = string(s.Data["password"]) + string(s.Data["tls.crt"])
	}
	return out
}
