package realcluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestCreate replaces the saved cluster, from which the other tests begin.
func TestCreate(t *testing.T) { newCluster(t).create() }

// create makes a control plane and a worker node from empty disks, and saves them.
func (c *cluster) create() {
	c.must(os.CopyFS(c.dir, os.DirFS("testdata")))
	c.copy(filepath.Join(c.root, "examples", "manifests", "cloudscale-ccm.yaml"), c.dir)
	c.start()
	c.ichor("store", "create")
	c.startWorker()
	c.ichor("apply", "-f", "cluster.yaml", "--yes")

	c.connect()
	c.wantNodes(2, talosOld, kubernetesOld)
	worker := c.node(c.server(workers).Name)
	if worker.Labels[workloadLabel] != "batch" || !slices.ContainsFunc(worker.Spec.Taints, func(t corev1.Taint) bool { return t.Key == workloadTaint }) {
		c.t.Errorf("the worker node lacks the label or the taint of its group: %v, %v", worker.Labels, worker.Spec.Taints)
	}
	pods := c.wantPods(metav1.NamespaceSystem)
	for _, want := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kube-flannel", "coredns"} {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return strings.HasPrefix(p.Name, want) }) {
			c.t.Errorf("there is no pod of %s", want)
		}
	}
	c.save()
}

func TestServiceByName(t *testing.T) {
	c := ready(t)
	c.deployWeb()
	c.wantAnswer()
}
