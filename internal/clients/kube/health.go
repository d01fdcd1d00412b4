package kube

import (
	"net/http"

	"k8s.io/client-go/kubernetes"
)

// Health checks workloads: rollouts, the objects of addons, the system pods of a node, and the operator's health gates. It changes nothing.
type Health struct {
	all       kubernetes.Interface
	nodes     *NodeObjects
	manifests *Manifests
	// transport authenticates requests to the API server, for answers that are not those of Kubernetes.
	transport http.RoundTripper
}
