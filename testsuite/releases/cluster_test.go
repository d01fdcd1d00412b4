//go:build systems

// Package releases tests the Helm releases of addons with real API servers, and compares them with those of the real helm.
package releases

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	dev "github.com/ichor-project/ichor/testsuite/devcloud/kube"
	"github.com/ichor-project/ichor/testsuite/devcloud/tcpproxy"
)

// patience bounds waits that are expected to end; far above what they take.
const patience = 5 * time.Minute

// plane is an API server with its controllers and without nodes. It ends Jobs as their containers would.
type plane struct {
	helm.Releases
	config            *rest.Config
	all               kubernetes.Interface
	tools, kubeconfig string

	mu sync.Mutex
	// runs has the uids of the Jobs that have run, by namespace/name. ends says how a Job ends unless it succeeds.
	runs map[string]map[types.UID]bool
	ends map[string]ending
}

type ending int

const (
	succeeds ending = iota
	hangs
	fails
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func start(t *testing.T) *plane {
	t.Helper()
	p := &plane{tools: must(filepath.Abs("../../bin/tools"))(t), runs: map[string]map[types.UID]bool{}, ends: map[string]ending{}}
	if _, err := os.Stat(filepath.Join(p.tools, "helm")); err != nil {
		t.Fatalf("%v; run: make test-releases", err)
	}
	bundle := must(pki.NewBundle("v1.13", time.Now()))(t)
	var keys machinery.Bundle
	if err := yaml.Unmarshal(bundle.Reveal(), &keys); err != nil {
		t.Fatal(err)
	}
	runner := dev.New(dev.Options{ToolsDir: p.tools, DataDir: t.TempDir(), Clock: guest.NewClock(60), Log: slog.New(slog.DiscardHandler)})
	var running guest.RunningControlPlane
	started, loopback := make(chan struct{}), netip.MustParseAddr("127.0.0.1")
	front := must(tcpproxy.Listen(loopback, func() (netip.AddrPort, bool) {
		select {
		case <-started:
			return running.Backend(), running.Ready()
		default:
			return netip.AddrPort{}, false
		}
	}))(t)
	t.Cleanup(func() {
		if err := errors.Join(front.Close(), runner.Close()); err != nil {
			t.Error(err)
		}
	})
	url := "https://" + front.Addr().String()
	running = must(runner.StartControlPlane(t.Context(), guest.ControlPlane{
		EtcdCluster: "etcd-1", ClusterName: "demo", NodeName: "demo-cp-1", KubernetesVersion: "v1.36.3", Listen: loopback, Endpoint: url,
		CACert: keys.Certs.K8s.Crt, CAKey: keys.Certs.K8s.Key, AggregatorCACert: keys.Certs.K8sAggregator.Crt, AggregatorCAKey: keys.Certs.K8sAggregator.Key,
		ServiceAccount: keys.Certs.K8sServiceAccount.Key, BootstrapToken: keys.Secrets.BootstrapToken,
		PodCIDRs: []string{"10.244.0.0/16"}, ServiceCIDRs: []string{"10.96.0.0/12"}, Exclusive: true,
	}))(t)
	close(started)
	p.Kubeconfig = must(pki.Kubeconfig(pki.Access{Bundle: bundle, Cluster: "demo", TTL: 24 * time.Hour, Now: time.Now()}, url))(t)
	p.API, p.kubeconfig = must(kube.New(p.Kubeconfig, kube.Options{Timeout: patience}))(t), filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(p.kubeconfig, p.Kubeconfig.Reveal(), 0o600); err != nil {
		t.Fatal(err)
	}
	p.config = must(p.API.ToRESTConfig())(t)
	p.all = must(kubernetes.NewForConfig(p.config))(t)
	eventually(t, func() error { return p.API.Ready(t.Context()) })
	var jobs sync.WaitGroup
	t.Cleanup(jobs.Wait)
	jobs.Go(func() { p.endJobs(t.Context()) })
	return p
}

func eventually(t *testing.T, f func() error) {
	t.Helper()
	limit := time.After(patience)
	for err := f(); err != nil; err = f() {
		select {
		case <-limit:
			t.Fatal(err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// endJobs plays the containers of Jobs. Requests that fail are made again.
func (p *plane) endJobs(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(150 * time.Millisecond) {
		list, err := p.all.BatchV1().Jobs("").List(ctx, metav1.ListOptions{FieldSelector: "status.successful=0"})
		for i := 0; err == nil && i < len(list.Items); i++ {
			p.endJob(ctx, &list.Items[i])
		}
	}
}

func (p *plane) endJob(ctx context.Context, job *batchv1.Job) {
	key, jobs, none := job.Namespace+"/"+job.Name, p.all.BatchV1().Jobs(job.Namespace), metav1.PatchOptions{}
	p.mu.Lock()
	if p.runs[key] == nil {
		p.runs[key] = map[types.UID]bool{}
	}
	p.runs[key][job.UID] = true
	end := p.ends[key]
	p.mu.Unlock()
	switch {
	case end == hangs:
	case *job.Spec.Suspend: // that of the chart hook-edits
		edit := []byte(`{"data":{"ca":"from-the-hook"}}`)
		if _, err := p.all.CoreV1().ConfigMaps(job.Namespace).Patch(ctx, job.Name, types.MergePatchType, edit, none); err == nil {
			_, _ = jobs.Patch(ctx, job.Name, types.MergePatchType, []byte(`{"spec":{"suspend":false}}`), none)
		}
	case job.Spec.ManagedBy != nil:
		now := metav1.Now()
		job.Status = batchv1.JobStatus{StartTime: &now, CompletionTime: &now, Succeeded: 1}
		conditions := []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobComplete}
		if end == fails {
			job.Status, conditions = batchv1.JobStatus{StartTime: &now, Failed: 1}, []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed}
		}
		for _, c := range conditions {
			job.Status.Conditions = append(job.Status.Conditions, batchv1.JobCondition{Type: c, Status: "True"})
		}
		_, _ = jobs.UpdateStatus(ctx, job, metav1.UpdateOptions{})
	default:
		pods, err := p.all.CoreV1().Pods(job.Namespace).List(ctx, metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + job.Name})
		for i := 0; err == nil && i < len(pods.Items); i++ {
			ended := []byte(`{"status":{"phase":"Succeeded"}}`)
			_, _ = p.all.CoreV1().Pods(job.Namespace).Patch(ctx, pods.Items[i].Name, types.MergePatchType, ended, none, "status")
		}
	}
}

func (p *plane) setEnd(job string, e ending) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends[job] = e
}

func (p *plane) wantRuns(t *testing.T, namespace string, want map[string]int) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, n := range want {
		if got := len(p.runs[namespace+"/"+name]); got != n {
			t.Errorf("hook %s has run %d times, want %d", name, got, n)
		}
	}
}

// helm runs the real helm.
func (p *plane) helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return p.helmUntil(t.Context(), args...)
}

// helmUntil kills helm when ctx ends.
func (p *plane) helmUntil(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(p.tools, "helm"), args...)
	cmd.Env = []string{"KUBECONFIG=" + p.kubeconfig, "HOME=" + filepath.Dir(p.kubeconfig)}
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("helm %v: %s", args, exit.Stderr)
	}
	return string(out), err
}

// releaseOf is the release of a chart in the namespace of its name.
func releaseOf(name string, c charts.Chart, values string) cluster.Release {
	return cluster.Release{Name: name, Namespace: name, Archive: c.Archive, Values: [][]byte{[]byte(values)}, Digest: c.SHA256() + values}
}

type action func(context.Context, cluster.Release, cluster.ReleaseOptions, func(string)) ([]live.ObjectChange, error)

// finish repeats an action while it may succeed later, as the worker does.
func finish(t *testing.T, do action, r cluster.Release) (changes []live.ObjectChange, err error) {
	t.Helper()
	eventually(t, func() error {
		if changes, err = do(t.Context(), r, cluster.ReleaseOptions{}, nil); err != nil && fault.Retryable(err) {
			return err
		}
		return nil
	})
	return changes, err
}

// create makes objects as people do.
func (p *plane) create(t *testing.T, manifest string) {
	t.Helper()
	for _, obj := range must(kube.Decode("of the test", []byte(manifest)))(t) {
		if obj.GetNamespace() != "" {
			eventually(t, func() error { return p.API.EnsureNamespace(t.Context(), obj.GetNamespace()) })
		}
		eventually(t, func() error { return p.API.Manifests.ApplyObject(t.Context(), obj, "kubectl") })
	}
}

// get returns an object; nil if it is absent.
func (p *plane) get(t *testing.T, apiVersion, kind, namespace, name string) *unstructured.Unstructured {
	t.Helper()
	obj := &unstructured.Unstructured{}
	obj.SetAPIVersion(apiVersion)
	obj.SetKind(kind)
	obj.SetName(name)
	p.API.Manifests.DefaultNamespace(obj, namespace)
	return must(p.API.Manifests.Find(t.Context(), obj))(t)
}

// data returns a value of a ConfigMap or, encoded, of a Secret; empty if there is none.
func (p *plane) data(t *testing.T, kind, namespace, name, key string) string {
	t.Helper()
	obj := p.get(t, "v1", kind, namespace, name)
	if obj == nil {
		return ""
	}
	text, _, _ := unstructured.NestedString(obj.Object, "data", key)
	return text
}

// history returns the states of the revisions of a release, the oldest first.
func (p *plane) history(t *testing.T, name string) []string {
	t.Helper()
	var out []string
	for _, s := range must(p.all.CoreV1().Secrets(name).List(t.Context(), metav1.ListOptions{LabelSelector: "owner=helm"}))(t).Items {
		out = append(out, s.Labels["status"])
	}
	return out
}

// dropLease spares the wait for the Lease of a child that is known to be dead.
func (p *plane) dropLease(t *testing.T, name string) {
	t.Helper()
	_ = p.all.CoordinationV1().Leases("kube-system").Delete(t.Context(), "ichor-addon-"+name, metav1.DeleteOptions{}) // it may have none
}
