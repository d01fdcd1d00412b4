package cluster

import (
	"slices"
	"time"
)

// Survivors are the worker nodes that existed when etcd was last restored. Their disks may have local volumes that are newer than the
// backup, and that etcd therefore lacks. Only a person can tell, so they count as nodes with local volumes until one says otherwise.
type Survivors struct {
	// Since is when they were noted; zero for a cluster that was never restored, or by a release that noted none.
	Since time.Time `json:"since,omitzero"`
	// Nodes are sorted names. Some of their machines may have been deleted since.
	Nodes []string `json:"nodes,omitempty"`
}

// Has reports whether a node is one of them.
func (s Survivors) Has(node string) bool { return slices.Contains(s.Nodes, node) }

// ProtectsSurvivor reports whether a node of a group is kept from automatic deletion because it has survived a restore.
func (r Record) ProtectsSurvivor(group, node string) bool {
	return r.Survivors.Has(node) && !r.DrainOf(group).DeleteLocalVolumes
}
