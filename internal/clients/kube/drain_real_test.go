//go:build systems

package kube_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// drains empties a node of a real API, where nothing but the API itself judges
// budgets. There is no kubelet, so the test ends pods in its place.
func drains(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	const node = "full"
	_, err := clientset.CoreV1().Nodes().Create(ctx, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: node},
		Spec:       corev1.NodeSpec{Taints: []corev1.Taint{{Key: "example.com/mine", Effect: corev1.TaintEffectNoSchedule}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	owner, err := clientset.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "owner"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	owned := []metav1.OwnerReference{*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap"))}
	for name, owners := range map[string][]metav1.OwnerReference{"app": owned, "guarded": owned, "bare": nil} {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}, OwnerReferences: owners},
			Spec: corev1.PodSpec{
				NodeName: node, Containers: []corev1.Container{{Name: "c", Image: "example.com/c:1"}},
				Volumes: []corev1.Volume{{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}},
			},
		}
		kubetest.Eventually(t, "create pod "+name, func() error {
			_, err := clientset.CoreV1().Pods("default").Create(ctx, pod, metav1.CreateOptions{})
			if err != nil && strings.Contains(err.Error(), "serviceaccount") {
				return fault.Wrap(fault.NotYet, "create pod", err)
			}
			return err
		}, fault.NotYet)
		report(t, clientset, "default", name, corev1.ConditionTrue)
	}
	one := intstr.FromInt32(1)
	_, err = clientset.PolicyV1().PodDisruptionBudgets("default").Create(ctx, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: "guard"},
		Spec:       policyv1.PodDisruptionBudgetSpec{MinAvailable: &one, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "guarded"}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}

	for range 2 { // controllers change a new node meanwhile
		kubetest.Eventually(t, "cordon", func() error { _, err := c.NodeObjects.CordonNode(ctx, live.NodeID{Name: node}); return err }, fault.Conflict)
	}
	n, err := clientset.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	taints := map[string]corev1.TaintEffect{}
	for _, taint := range n.Spec.Taints {
		taints[taint.Key] = taint.Effect
	}
	if !n.Spec.Unschedulable || taints["example.com/mine"] != corev1.TaintEffectNoSchedule || taints[kube.TaintDeleting] != corev1.TaintEffectNoSchedule {
		t.Errorf("after Retire the node is unschedulable %v with taints %v", n.Spec.Unschedulable, taints)
	}

	remaining := func(want ...string) []live.RemainingPod {
		t.Helper()
		state, err := c.Drainer.DrainRound(ctx, live.Drain{Node: live.NodeID{Name: node}, Final: true, Options: cluster.DrainSettings{}.Options()})
		if err != nil {
			t.Fatal(err)
		}
		left := state.Pods
		var names []string
		for _, p := range left {
			names = append(names, p.Name)
		}
		if diff := cmp.Diff(want, names); diff != "" {
			t.Fatalf("pods left (-want +got):\n%s", diff)
		}
		return left
	}
	end := func(name string) {
		t.Helper()
		if err := clientset.CoreV1().Pods("default").Delete(ctx, name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)}); err != nil {
			t.Fatal(err)
		}
	}
	// The disruption controller may not have seen the budget at first; until
	// then the API refuses, too, but without saying why.
	kubetest.Eventually(t, "the budget is judged", func() error {
		left := remaining("app", "bare", "guarded")
		if left[0].Why != "is terminating" || !strings.Contains(left[1].Why, "no controller") {
			t.Fatalf("%+v", left)
		}
		if !strings.Contains(left[2].Why, "guard needs 1 healthy pods and has 1 currently") {
			return fault.New(fault.NotYet, "clientset", "%s", left[2].Why)
		}
		return nil
	}, fault.NotYet)
	end("app")
	end("bare")
	remaining("guarded")
	if err := clientset.PolicyV1().PodDisruptionBudgets("default").Delete(ctx, "guard", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	kubetest.Eventually(t, "the budget is gone", func() error {
		if left := remaining("guarded"); left[0].Why != "is terminating" {
			return fault.New(fault.NotYet, "evict", "%s", left[0].Why)
		}
		return nil
	}, fault.NotYet)
	end("guarded")
	remaining()

	if _, err := c.Drainer.DrainRound(ctx, live.Drain{Node: live.NodeID{Name: "nowhere"}}); fault.KindOf(err) != fault.NotFound {
		t.Errorf("draining an absent node: %v", err)
	}
	if _, err := c.NodeObjects.CordonNode(ctx, live.NodeID{Name: "nowhere"}); fault.KindOf(err) != fault.NotFound {
		t.Errorf("cordoning an absent node: %v", err)
	}
}
