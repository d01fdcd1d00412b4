package cluster

import (
	"fmt"
	"strings"
)

// ControlPlaneGroup is the name of the group that holds the control plane; no
// node group may use it.
const ControlPlaneGroup = "cp"

// Role is the role of a machine, in Talos' words.
type Role string

// Roles of machines.
const (
	RoleControlPlane Role = "controlplane"
	RoleWorker       Role = "worker"
)

// Ref identifies a cluster. Names may be used again after a cluster is deleted, uids never are.
type Ref struct {
	Name string `json:"name"`
	UID  string `json:"uid"`
}

// LifecycleID returns the workflow id of all operations that change a cluster as a whole. It is the lock
// of the cluster, since Temporal runs one workflow of an id at a time.
func LifecycleID(name string) string { return "cluster/" + name + "/lifecycle" }

// IDPrefix begins the ids of all workflows and schedules of a cluster.
func IDPrefix(name string) string { return "cluster/" + name + "/" }

// GroupID returns the id of the workflow that owns the machines of a node group.
func GroupID(name, group string) string { return "cluster/" + name + "/group/" + group }

// NodeWorkID returns the workflow id of an operation on one node. It is the lock of the node.
func NodeWorkID(name, node string) string { return "cluster/" + name + "/node/" + node }

// ImageID returns the id of the workflow that imports an image into an account, records who uses it and
// deletes it. It is the lock of that image.
func ImageID(provider, account, image string) string {
	return "image/" + provider + "/" + account + "/" + image
}

// SweepID returns the id of the schedule that searches for orphans.
func SweepID(name string) string { return "cluster/" + name + "/sweep" }

// DriftID returns the id of the workflow that compares a cluster with its record for a Git source.
func DriftID(name string) string { return "cluster/" + name + "/drift" }

// RepairID returns the id of the workflow that repairs nodes. It is the lock that has one node repaired at a time.
func RepairID(name string) string { return "cluster/" + name + "/repair" }

// SnapshotID returns the id of the schedule that stores snapshots of etcd, and of the workflow when an
// operator requests one.
func SnapshotID(name string) string { return "cluster/" + name + "/snapshot" }

// MachineName returns the name of a machine, its host name and the name of its Kubernetes node. It is a
// single DNS label, since cloud controllers find machines by the exact name.
func MachineName(cluster, group, machineID string) string {
	return fmt.Sprintf("%s-%s-%s", cluster, group, machineID)
}

// TagPrefix is reserved: users cannot set tags that start with it.
const TagPrefix = "ichor/"

// Tags that carry the identity of a resource. They are part of the create call.
const (
	TagCluster     = TagPrefix + "cluster"      // uid
	TagClusterName = TagPrefix + "cluster-name" // for people
	TagGroup       = TagPrefix + "group"
	TagMachine     = TagPrefix + "machine" // machine id
	TagRole        = TagPrefix + "role"
	TagKind        = TagPrefix + "kind" // of an infrastructure resource
	TagKey         = TagPrefix + "key"  // of an infrastructure resource
	TagImage       = TagPrefix + "image"
	// TagImageUser is followed by the uid of a cluster that uses the image.
	TagImageUser = TagPrefix + "used-by-"
)

// Tag is one key and value. Slices of tags are sorted by key.
type Tag struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// ReservedTag reports whether a tag is reserved for Ichor.
func ReservedTag(key string) bool { return strings.HasPrefix(strings.ToLower(key), TagPrefix) }

// BodyPrefix returns the prefix of the store keys of the documents that a cluster's spec refers to. A
// spec may refer to no other objects, since deleting the cluster deletes them.
func BodyPrefix(name string) string { return "clusters/" + name + "/bodies/" }

// OriginKey is the key of the object that says from which URL the document with a key was downloaded.
func OriginKey(body string) string { return body + ".origin" }
