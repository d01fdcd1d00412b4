package kube

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestMissingNetworkPluginIsShort(t *testing.T) {
	const reported = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: "
	for message, want := range map[string]string{
		reported + "cni plugin not initialized":                             "waiting for the network plugin",
		"[PLEG is not healthy, " + reported + "cni plugin not initialized]": "KubeletNotReady: [PLEG is not healthy, waiting for the network plugin]",
		reported + "invalid config":                                         "KubeletNotReady: " + reported + "invalid config",
	} {
		cond := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Reason: "KubeletNotReady", Message: message}
		if got := nodeOf(&corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{cond}}}).Reason; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestJoiningNodes(t *testing.T) {
	created := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	ready := func(status corev1.ConditionStatus, reason string, after time.Duration) []corev1.NodeCondition {
		return []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status, Reason: reason, LastTransitionTime: metav1.NewTime(created.Add(after))}}
	}
	for name, c := range map[string]struct {
		conditions []corev1.NodeCondition
		joining    bool
	}{
		"no status":         {nil, true},
		"as registered":     {ready(corev1.ConditionFalse, "KubeletNotReady", -time.Second), true},
		"never reported":    {ready(corev1.ConditionUnknown, "NodeStatusNeverUpdated", time.Minute), true},
		"Ready at once":     {ready(corev1.ConditionTrue, "KubeletReady", 0), false},
		"no longer Ready":   {ready(corev1.ConditionFalse, "KubeletNotReady", time.Minute), false},
		"has stopped since": {ready(corev1.ConditionUnknown, "NodeStatusUnknown", time.Minute), false},
	} {
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(created)}, Status: corev1.NodeStatus{Conditions: c.conditions}}
		if got := nodeOf(n).Joining; got != c.joining {
			t.Errorf("%s: joining is %v", name, got)
		}
	}
}
