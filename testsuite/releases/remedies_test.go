//go:build systems

package releases

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// person repeats an action on a release, and has the real kubectl and helm. An error that remains after the remedy fails the test at its end.
func (p *plane) person(t *testing.T, do action, r cluster.Release, env ...string) advice.Person {
	var last error
	t.Cleanup(func() {
		if last != nil {
			t.Errorf("%s: %v", r.Name, last)
		}
	})
	return advice.Person{
		Sees: func() string {
			if _, last = finish(t, do, r); last != nil && fault.RemedyOf(last) == "" {
				t.Errorf("the error carries no remedy: %v", last)
			}
			return fmt.Sprint(last)
		},
		Types: advice.Programs(t, t.TempDir(), append(env, "KUBECONFIG="+p.kubeconfig)...),
	}
}

// refusedChanges: the command for a change that the API server refuses lets the upgrade succeed.
func refusedChanges(t *testing.T, p *plane) {
	upgrade := func(name string, c charts.Chart, from, to string, env ...string) advice.Person {
		must(finish(t, p.InstallRelease, releaseOf(name, c, from)))(t)
		return p.person(t, p.InstallRelease, releaseOf(name, c, to), env...)
	}
	object := func(namespace, kind string) remedy.Object {
		return remedy.Object{Namespace: namespace, Type: kind, Name: "web"}
	}
	advice.Follow(t, upgrade("recreated", chartOf(web), "app: a", "app: b"), "field is immutable", remedy.Recreate(object("recreated", "deployment")))

	set := chartOf(strings.Replace(web, "Deployment", "StatefulSet", 1))
	advice.Follow(t, upgrade("orphaned", set, "app: a", "app: b"), "revert the change", remedy.RecreateStatefulSet(object("orphaned", "statefulset")))

	advice.Follow(t, upgrade("patched", withEnv, "{app: a, env: []}", "{app: a, env: [], strategy: {type: Recreate}}"), "conflicts with this change",
		remedy.PatchLeftover(object("patched", "deployment"), `{"spec":{"strategy":{"rollingUpdate":null,"type":"Recreate"}}}`))

	// Another client has given the variable a value, beside which it cannot have a source.
	edited := upgrade("edited", withEnv, "{app: a, env: [{name: A}]}", "{app: a, env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: a}}}]}",
		"KUBE_EDITOR=sed -i /value:.theirs/d")
	edited.Types([]string{"kubectl", "-n", "edited", "set", "env", "deployment/web", "A=theirs", "--field-manager=operator"})
	advice.Follow(t, edited, "conflicts with this change", remedy.EditLeftover(object("edited", "deployment")))
}

func takenObject(t *testing.T, p *plane) {
	p.create(t, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: taken, name: a}}")
	advice.Follow(t, p.person(t, p.InstallRelease, releaseOf("taken", named, "name: a")), "is not of this addon",
		remedy.GiveToAddon(remedy.Object{Namespace: "taken", Type: "configmap", Name: "a"}, "taken", "taken"))
}

// pendingRevision kills the real helm while it waits for a hook.
func pendingRevision(t *testing.T, p *plane) {
	must(finish(t, p.InstallRelease, releaseOf("pending", named, "name: a")))(t)
	file := filepath.Join(t.TempDir(), "chart.tgz")
	if err := os.WriteFile(file, named.Archive, 0o600); err != nil {
		t.Fatal(err)
	}
	p.setEnd("pending/check", hangs)
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	var helm sync.WaitGroup
	helm.Go(func() {
		_, _ = p.helmUntil(ctx, "upgrade", "-n", "pending", "pending", file, "--set", "name=b,event=pre-upgrade")
	})
	eventually(t, func() error {
		_, err := p.all.BatchV1().Jobs("pending").Get(t.Context(), "check", metav1.GetOptions{})
		return err
	})
	kill()
	helm.Wait()
	advice.Follow(t, p.person(t, p.InstallRelease, releaseOf("pending", named, "name: c")), "helm has begun", remedy.DropRevision("pending", "pending", 2))
}

func failingHooks(t *testing.T, p *plane) {
	r := releaseOf("hookless", named, "{name: a, event: pre-delete}")
	must(finish(t, p.InstallRelease, r))(t)
	p.setEnd("hookless/check", fails)
	advice.Follow(t, p.person(t, p.UninstallRelease, r), "check has failed", remedy.UninstallWithoutHooks("hookless", "hookless"))
	p.wantConfigMaps(t, "hookless")
}

// missingDependency packages a chart again whose archive was made without helm.
func missingDependency(t *testing.T, p *plane) {
	const needs = "dependencies: [{name: b, version: 1.0.0, repository: 'file://../b'}]\n"
	dir := t.TempDir()
	for name, rest := range map[string]string{"a": needs, "b": ""} {
		text := "apiVersion: v2\nname: " + name + "\nversion: 1.0.0\n" + rest
		folder := filepath.Join(dir, name)
		if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, "Chart.yaml"), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	newest := func(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, said func(string)) ([]live.ObjectChange, error) {
		if archive, err := os.ReadFile(filepath.Join(dir, "a", "a-1.0.0.tgz")); err == nil {
			r.Archive = archive
		}
		return p.InstallRelease(ctx, r, o, said)
	}
	author := p.person(t, newest, releaseOf("incomplete", charts.New("a", "1.0.0", map[string]string{"Chart.yaml": needs}), ""))
	author.Types = advice.Programs(t, filepath.Join(dir, "a"))
	advice.Follow(t, author, "lacks the chart b", remedy.PackageDependencies())
}

// TestHookIsExplained has a plane of its own, since it has a node.
func TestHookIsExplained(t *testing.T) {
	t.Parallel()
	p, r, said := start(t), releaseOf("hook", named, "event: pre-install"), ""
	p.setEnd("hook/check", hangs)
	_, err := p.InstallRelease(t.Context(), r, cluster.ReleaseOptions{}, func(text string) {
		said = text
		p.setEnd("hook/check", fails)
	})
	person := advice.Person{
		Sees: func() string { return fmt.Sprintln(said, err) }, Types: advice.Programs(t, t.TempDir(), "KUBECONFIG="+p.kubeconfig),
	}
	advice.Look(t, person, "check runs", remedy.Describe(remedy.Object{Namespace: "hook", Type: "job.batch", Name: "check"}), "1 Failed")
	p.addPodWithLog(t, must(p.all.BatchV1().Jobs("hook").Get(t.Context(), "check", metav1.GetOptions{}))(t), "no such table")
	advice.Look(t, person, "check has failed", remedy.HookLog(remedy.Object{Namespace: "hook", Type: "job", Name: "check"}), "no such table")
}

// addPodWithLog gives a Job a pod, on a node whose kubelet serves only the log of its container.
func (p *plane) addPodWithLog(t *testing.T, job *batchv1.Job, log string) {
	t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("GET /containerLogs/"+job.Namespace+"/pod/c", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, log) })
	kubelet := httptest.NewTLSServer(routes)
	t.Cleanup(kubelet.Close)
	at := netip.MustParseAddrPort(kubelet.Listener.Addr().String())
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: at.Addr().String()}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(at.Port())
	must(p.all.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{}))(t)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "pod", Labels: job.Spec.Template.Labels}, Spec: job.Spec.Template.Spec}
	pod.Spec.NodeName = node.Name
	eventually(t, func() error { // its service account comes a moment after the namespace
		_, err := p.all.CoreV1().Pods(job.Namespace).Create(t.Context(), pod, metav1.CreateOptions{})
		return err
	})
}
