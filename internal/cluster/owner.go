package cluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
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

// Tenure identifies the time of a cluster with its present owner: an adoption ends it. An empty record has one, too.
func (r Record) Tenure() string { return fmt.Sprintf("%s/%d", r.Ref.UID, r.Owner.Adoptions) }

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

// ObjectSource returns the source that the Cluster object of a cluster is, without its settings. All have the same UID: what
// is stored of an object is also for a later one of the same name.
func ObjectSource(clusterName string) GitSource {
	return GitSource{Name: ObjectSourcePrefix + clusterName, UID: "object"}
}

// UIDOf returns the uid of the cluster whose record a run opens.
func UIDOf(name, runID string) string {
	sum := sha256.Sum256([]byte(name + "/" + runID))
	return hex.EncodeToString(sum[:6])
}

// Owns reports whether the cluster of a record belongs to the source. c is what the source knows of that name: it decides for
// records of earlier releases, which name no owner, and tells the source apart from a removed one of its name.
func (s GitSource) Owns(rec Record, c FollowedCluster) bool {
	known := c.UID == rec.Ref.UID || c.Opened(rec)
	switch {
	case rec.Ref.UID == "":
		return false
	case rec.Owner == Owner{}:
		return known
	case rec.Owner.Source != s.Name:
		return false
	case rec.Owner.Adopted:
		return s.Adopts(rec.Ref.Name)
	}
	return known || c.New && !rec.Owner.Recovered
}

// MayChange reports whether the source owns the cluster of a record, or may adopt it.
func (s GitSource) MayChange(rec Record, c FollowedCluster) bool {
	return s.Owns(rec, c) || s.Adopts(rec.Ref.Name) && s.mayTake(rec, c)
}

// mayTake reports whether an adoption was meant for the present owner. It takes a cluster from people, or from the owner that
// had it when the adoption was asked for.
func (s GitSource) mayTake(rec Record, c FollowedCluster) bool {
	from := cmp.Or(s.AdoptFrom[rec.Ref.Name], c.AdoptFrom)
	switch {
	case rec.Owner.Source == "", rec.Owner.Source == s.Name:
		return true
	case from == "": // an earlier release has asked, before any adoption was counted
		return rec.Owner.Adoptions == 0
	}
	return from == rec.Tenure()
}

// Adopts reports whether the source lists a cluster for adoption.
func (s GitSource) Adopts(clusterName string) bool { return slices.Contains(s.Adopt, clusterName) }

// Pauses reports whether an operator has paused a cluster of the source.
func (s GitSource) Pauses(clusterName string) bool { return slices.Contains(s.Paused, clusterName) }

// Opened reports whether the run of the source whose outcome is not known yet has created a record.
func (c FollowedCluster) Opened(rec Record) bool {
	return c.RunID != "" && UIDOf(rec.Ref.Name, c.RunID) == rec.Ref.UID
}
