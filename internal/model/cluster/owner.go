package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// Owner is the source that has created or adopted a cluster. It is empty for one that people have created.
type Owner struct {
	// Source is the name of a Git source, or that of ObjectSource.
	Source string `json:"source"`
	// Adopted says that the source has not created the cluster. It owns it only while its Adopt has the name.
	Adopted bool `json:"adopted,omitempty"`
	// Recovered says that the record has come back from a backup, so the cluster may be older than the source of that name.
	Recovered bool `json:"recovered,omitempty"`
	// Adoptions counts how often a source has taken the cluster.
	Adoptions int `json:"adoptions,omitempty"`
}

// OwnershipID identifies the time of a cluster with its present owner: an adoption ends it. An empty record has one, too.
func (r Record) OwnershipID() string { return fmt.Sprintf("%s/%d", r.Ref.UID, r.Owner.Adoptions) }

// Object returns the name of the Cluster object, if the owner is one.
func (o Owner) Object() (name string, ok bool) {
	return strings.CutPrefix(o.Source, ObjectSourcePrefix)
}

// String names the owner for people.
func (o Owner) String() string {
	if name, ok := o.Object(); ok {
		return "custom resource " + name
	}
	return "source " + o.Source
}

// ObjectSourcePrefix begins the names of sources that are Cluster objects, such as custom-resource.demo. Names of Git
// sources have no dot.
const ObjectSourcePrefix = "custom-resource."

// UIDOf returns the uid of the cluster whose record a run opens.
func UIDOf(name, runID string) string {
	sum := sha256.Sum256([]byte(name + "/" + runID))
	return hex.EncodeToString(sum[:6])
}

// GitSourceID returns the id of the schedule that follows a source, with which the ids of its workflows begin.
func GitSourceID(name string) string { return "source/" + name }
