package kube

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// noNetworkPlugin is what the kubelet reports from containerd until a CNI is installed, as on every new node.
const noNetworkPlugin = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady " +
	"message:Network plugin returns error: cni plugin not initialized"

// notReadyReason says why a node is not Ready.
//
// Vendor text: the kubelet has one reason for all causes. It only shortens what is shown.
func notReadyReason(cond corev1.NodeCondition) string {
	const short = "waiting for the network plugin"
	if cond.Message == noNetworkPlugin {
		return short
	}
	return strings.TrimPrefix(strings.TrimSuffix(cond.Reason+": "+strings.ReplaceAll(cond.Message, noNetworkPlugin, short), ": "), ": ")
}
