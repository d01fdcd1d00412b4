package cluster

import "time"

// TemporalNamespace is a namespace that manages a cluster, and since when.
type TemporalNamespace struct {
	ID    string    `json:"id"`
	Since time.Time `json:"since"`
}

// MoveTo makes a Temporal namespace the only one that manages the cluster, and reports whether it was not.
func (r *Record) MoveTo(namespace string, now time.Time) bool {
	if r.Temporal.ID == namespace {
		return false
	}
	r.Temporal = TemporalNamespace{ID: namespace, Since: now.UTC()}
	r.Epoch++
	return true
}

// OwnerMark is what a cluster itself says about the installation that manages it. No copy of a store has it, so it tells an outdated one.
type OwnerMark struct {
	// Namespace and Since are those of Record.Temporal.
	Namespace string
	Since     time.Time
	// Updated is the UpdatedAt of the newest record.
	Updated time.Time
}
