package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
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
