package api

import "github.com/ichor-project/ichor/internal/model/cluster"

// TypeReleaseCluster makes Ichor stop managing a cluster, which keeps running.
const TypeReleaseCluster = "ReleaseCluster"

// ReleaseInput names a cluster to release.
type ReleaseInput struct {
	Name string `json:"name"`
	// UID is that of the cluster that is meant; one with another uid is a Conflict. Empty means the one that has the name now.
	UID string `json:"uid,omitempty"`
}

// ReleaseResult says what a released cluster has.
type ReleaseResult struct {
	Cluster cluster.Ref `json:"cluster"`
	Message string      `json:"message"`
	cluster.Released
}

// Outcome is the text of the notification that ends the cluster's alerts.
func (r ReleaseResult) Outcome() string { return r.Message }
