package kube

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
)

func TestReplicasOfStorageSystemsArePinned(t *testing.T) {
	const then = "2026-01-01T00:00:00Z"
	replica := func(volume, node, healthyAt, failedAt string) runtime.Object {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "longhorn.io/v1beta2", "kind": "Replica", "metadata": map[string]any{"name": volume + "-" + node, "namespace": "longhorn-system"},
			"spec": map[string]any{"volumeName": volume, "nodeID": node, "healthyAt": healthyAt, "failedAt": failedAt},
		}}
	}
	daemon := func(name, node string, labels map[string]string) runtime.Object {
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "rook-ceph", Labels: labels}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: node}
		return d
	}
	api := fake.NewClientset(
		daemon("osd-0", "a", map[string]string{"app": "rook-ceph-osd"}), daemon("mon-a", "b", map[string]string{"app": "rook-ceph-mon"}),
		daemon("osd-1", "c", map[string]string{"app": "rook-ceph-osd", "ceph.rook.io/pvc": "set-0"}),
		daemon("crash", "c", map[string]string{"app": "rook-ceph-crashcollector"}), daemon("osd-2", "unasked", map[string]string{"app": "rook-ceph-osd"}),
	)
	nodes := &NodeObjects{core: api.CoreV1(), apps: api.AppsV1(), dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(),
		replica("healthy", "a", then, ""), replica("healthy", "unasked", then, ""), replica("healthy", "b", "", ""), replica("healthy", "c", then, then),
		replica("faulted", "b", then, then),
	)}
	got, err := nodes.PinnedVolumes(t.Context(), []string{"a", "b", "c"})
	want := map[string][]string{"a": {"longhorn:healthy", "rook:osd-0"}, "b": {"longhorn:faulted", "rook:mon-a"}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
