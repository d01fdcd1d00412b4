// Package drift has the activities that compare the cloud and the Kubernetes objects of a cluster with its record, and that
// restore the labels, taints and schedulability of nodes.
package drift
