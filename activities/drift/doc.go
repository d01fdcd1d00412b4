// Package drift has the activities that compare the cloud and the Kubernetes objects of a cluster with its record.
package drift
