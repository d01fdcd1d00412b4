package gitops

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Owns reports whether the cluster of a record belongs to the source. c is what the source knows of that name: it tells the source apart from
// a removed one of its name, and decides for a record without an owner, until the source has written one. No migration can: up to 0.5.0,
// records and backups are the same whether a source or a person has created the cluster, and only the source's status has its uid.
func (s GitSource) Owns(rec cluster.Record, c FollowedCluster) bool {
	known := c.UID == rec.Ref.UID || c.Opened(rec)
	switch {
	case rec.Ref.UID == "":
		return false
	case rec.Owner == cluster.Owner{}:
		return known
	case rec.Owner.Source != s.Name:
		return false
	case rec.Owner.Adopted:
		return s.Adopts(rec.Ref.Name)
	}
	return known || c.New && !rec.Owner.Recovered
}

// MayChange reports whether the source owns the cluster of a record, or may adopt it.
func (s GitSource) MayChange(rec cluster.Record, c FollowedCluster) bool {
	return s.Owns(rec, c) || s.Adopts(rec.Ref.Name) && s.mayTake(rec, c)
}

// mayTake reports whether an adoption was meant for the present owner. It takes a cluster from people, or from the owner that
// had it when the adoption was asked for.
func (s GitSource) mayTake(rec cluster.Record, c FollowedCluster) bool {
	from := cmp.Or(s.AdoptFrom[rec.Ref.Name], c.AdoptFrom)
	switch {
	case rec.Owner.Source == "", rec.Owner.Source == s.Name:
		return true
	case from == "": // an earlier release has asked, before any adoption was counted
		return rec.Owner.Adoptions == 0
	}
	return from == rec.OwnershipID()
}

// Adopts reports whether the source lists a cluster for adoption.
func (s GitSource) Adopts(clusterName string) bool { return slices.Contains(s.Adopt, clusterName) }

// Pauses reports whether an operator has paused a cluster of the source.
func (s GitSource) Pauses(clusterName string) bool { return slices.Contains(s.Paused, clusterName) }

// Opened reports whether the run of the source whose outcome is not known yet has created a record.
func (c FollowedCluster) Opened(rec cluster.Record) bool {
	return c.RunID != "" && cluster.UIDOf(rec.Ref.Name, c.RunID) == rec.Ref.UID
}

// Following is the source that follows a cluster, with what it knows of it.
type Following struct {
	Source  GitSource
	Cluster FollowedCluster
	// Status is that of the whole source.
	Status SourceStatus
	// Err says why the source cannot be read. Nothing else is set then.
	Err error
}

// ObjectSource returns the source that the Cluster object of a cluster is, without its settings. All have the same UID: what
// is stored of an object is also for a later one of the same name.
func ObjectSource(clusterName string) GitSource {
	return GitSource{Name: cluster.ObjectSourcePrefix + clusterName, UID: "object"}
}
