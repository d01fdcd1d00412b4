package api

import "github.com/ichor-project/ichor/internal/model/cluster"

// TypeImportCluster records a cluster that runs already.
const TypeImportCluster = "ImportCluster"

// ImportInput is a published spec, with what the command ichor has stored of its cluster.
type ImportInput struct {
	Cluster cluster.Cluster `json:"cluster"`
	// UID is that of the new record. Key is the store key of a cluster.Import.
	UID string `json:"uid"`
	Key string `json:"key"`
}

// ImportResult says what was imported.
type ImportResult struct {
	Cluster  cluster.Ref `json:"cluster"`
	Endpoint string      `json:"endpoint"`
	Nodes    int         `json:"nodes"`
	// Backup is the store key of the first backup; empty if the cluster was imported already.
	Backup  string `json:"backup,omitempty"`
	Message string `json:"message"`
}
