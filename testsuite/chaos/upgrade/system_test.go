//go:build systems

// Package upgrade upgrades and changes a cluster while its machines fail and the worker is killed at random.
package upgrade

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
)

// upgradesPerSystem is how many seeds upgrade one cluster before the next cluster is
// created. Each seed has extensions that no machine of the cluster has had.
const upgradesPerSystem = 25

// kubernetesEvery says that every sixth seed changes the version of Kubernetes instead of
// the extensions of Talos.
const kubernetesEvery = 6

// kubernetesSteps are the versions of a cluster in their order, beginning with its first one.
var kubernetesSteps = []string{"v1.35.2", "v1.35.4", "v1.36.0", "v1.36.1", "v1.36.2", "v1.36.3"}

// upgradeSettings are the waits after which a failed node blocks the upgrade. Kubernetes does
// not run faster with the cloud, so they are longer than those of Scaled.
var upgradeSettings = map[string]string{
	"ICHOR_POLL": "150ms", "ICHOR_CLOUD_POLL": "150ms", "ICHOR_HEARTBEAT": "4s", "ICHOR_RECONCILE_INTERVAL": "3s",
	"ICHOR_JOINED_DEADLINE": "60s", "ICHOR_BOOTSTRAP_DEADLINE": "60s", "ICHOR_IMAGE_DEADLINE": "60s", "ICHOR_DRAIN_DEADLINE": "6s",
}

// TestChaosUpgrade upgrades one cluster once for each seed, while its machines fail and the
// worker is killed, or applies edited specs to it. etcd always keeps its quorum. A blocked
// upgrade names the node and the reason, and finishes after the fault has ended.
func TestChaosUpgrade(t *testing.T) {
	t.Parallel()
	t.Log("all control planes of a cluster share one kube-apiserver process here")
	for batch := range slices.Chunk(harness.Seeds(t), upgradesPerSystem) {
		t.Run(fmt.Sprintf("from seed %d", batch[0]), func(t *testing.T) {
			t.Parallel()
			for left := batch; len(left) > 0; {
				begun := left[0]
				// After a failure, the next seed gets a new cluster.
				t.Run(fmt.Sprintf("system of %d", begun), func(t *testing.T) {
					s := newUpgrading(t)
					for good := true; good && len(left) > 0; left = left[1:] {
						seed := left[0]
						good = t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
							t.Cleanup(func() {
								if t.Failed() {
									t.Logf("run this seed again with: make chaos-upgrade SEED=%d", seed)
								}
							})
							s.runSeed(t, seed)
						})
					}
				})
				if len(left) > 0 && left[0] == begun {
					t.Fatal("no cluster could be made")
				}
			}
		})
	}
}

// upgrading is a system whose cluster is upgraded many times.
type upgrading struct {
	*harness.Harness
	kube        kubernetes.Interface
	talosconfig string
	kubernetes  int // index of kubernetesSteps
	note        cluster.Manifest

	mu       sync.Mutex
	schedule *faultSchedule // of the seed under way
}

// web is a workload on the workers, so that a drain has something to evict.
const web = "web"

func newUpgrading(t *testing.T) *upgrading {
	t.Helper()
	s := &upgrading{}
	s.Harness = harness.Start(t, harness.Options{SharedAPIServers: true, Settings: upgradeSettings, Hook: s.hook})
	s.Most, s.note = map[string]int{}, s.Manifest(t, note, "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+note+"}, data: {a: b}}")
	s.Spec.Spec.Kubernetes.Version = kubernetesSteps[0]
	s.Spec.Spec.Talos.Version = "v1.14.1"
	// All machines have the same image, which is imported and not a published one.
	if g := &s.Spec.Spec.NodeGroups[0]; len(g.Extensions) > 0 {
		s.Spec.Spec.Talos.Extensions, g.Extensions = g.Extensions, nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	if _, err := s.Provision(ctx); err != nil {
		t.Fatalf("provision: %v\n%s", err, s.Explain(t.Context()))
	}
	dir := t.TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	s.talosconfig = filepath.Join(dir, "talosconfig")
	for _, args := range [][]string{
		{"kubeconfig", harness.Cluster, "--ttl", "12h", "--write", kubeconfig},
		{"talosconfig", harness.Cluster, "--ttl", "12h", "--write", s.talosconfig},
	} {
		if r, err := s.Ichor(ctx, args...); err != nil || r.Code != 0 {
			t.Fatalf("ichor %v: %v %s", args, err, r)
		}
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	if s.kube, err = kubernetes.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	labels := map[string]string{"app": web}
	_, err = s.kube.AppsV1().Deployments(metav1.NamespaceDefault).Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: web},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(2)),
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					TerminationGracePeriodSeconds: new(int64(1)),
					Containers:                    []corev1.Container{{Name: web, Image: "registry.k8s.io/pause:3.10"}},
				},
			},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatalf("create a workload: %v", err)
	}
	return s
}

// extensionNames are those from which each seed chooses.
var extensionNames = []string{"btrfs", "drbd", "gvisor", "iscsi-tools", "qemu-guest-agent", "util-linux-tools"}

// extensions returns others than for all neighbouring seeds.
func extensions(seed uint64) []string {
	choice, out := seed%(1<<len(extensionNames)-1)+1, []string{}
	for i, name := range extensionNames {
		if choice>>i&1 == 1 {
			out = append(out, "siderolabs/"+name)
		}
	}
	return out
}

// hook is called at every moment of every activity.
func (s *upgrading) hook(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
	s.mu.Lock()
	st := s.schedule
	s.mu.Unlock()
	if st == nil {
		return false
	}
	if m == temporalproxy.BeforeEffect {
		st.trigger(task)
	}
	return st.kill(h, task, m)
}

// nodeOf is the node that a workflow upgrades; empty for RollingUpgrade itself.
func nodeOf(workflow string) string {
	_, name, _ := strings.Cut(workflow, "/node/")
	return name
}
