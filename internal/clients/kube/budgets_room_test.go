package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

func TestBudgetWhosePodsHaveNoOtherNode(t *testing.T) {
	tainted := func(key string) corev1.NodeSpec {
		return corev1.NodeSpec{Taints: []corev1.Taint{{Key: key, Effect: corev1.TaintEffectNoSchedule}}}
	}
	for name, tc := range map[string]struct {
		other     corev1.NodeSpec
		tolerates bool
		desired   int32
		stuck     bool
	}{
		"a control plane":         {other: tainted("node-role.kubernetes.io/control-plane"), desired: 1, stuck: true},
		"one that they tolerate":  {other: tainted("node-role.kubernetes.io/control-plane"), desired: 1, tolerates: true},
		"a cordoned node":         {other: corev1.NodeSpec{Unschedulable: true}, desired: 1, stuck: true},
		"a node that reboots":     {other: tainted(corev1.TaintNodeNotReady), desired: 1},
		"a second worker node":    {desired: 1},
		"a budget that lets both": {other: tainted("a")},
	} {
		objects := []runtime.Object{
			budget("b", "", "1", healthy(2, tc.desired, 2, 2-tc.desired)),
			&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n"}}, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "other"}, Spec: tc.other},
		}
		for _, name := range []string{"a", "b"} {
			p := webPod(name, "", "")
			if objects = append(objects, p); tc.tolerates {
				p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
			}
		}
		got, err := holding(fake.NewClientset(objects...)).Drainer.StuckBudgets(t.Context())
		if err != nil || (len(got) == 1 && got[0].NeedsNode) != tc.stuck {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
