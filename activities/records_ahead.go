package activities

import (
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// AddObservedAhead adds versions that a control plane has already. If the record did not know them, it is not known since when.
func AddObservedAhead(rec *cluster.Record, has cluster.Components) {
	known := upgradeplan.VersionsAhead(*rec, cluster.Components{})
	rec.VersionsAhead = upgradeplan.VersionsAhead(*rec, has)
	if rec.VersionsAhead != known || known == (cluster.Components{}) {
		rec.AheadSince = time.Time{}
	}
}

// AddPlannedAhead adds versions that a control plane is about to get.
func AddPlannedAhead(rec *cluster.Record, gets cluster.Components, now time.Time) {
	known := rec.VersionsAhead
	rec.VersionsAhead = upgradeplan.VersionsAhead(*rec, gets)
	if known == (cluster.Components{}) && rec.VersionsAhead != known {
		rec.AheadSince = now.UTC()
	}
}

// dropAhead forgets the versions that are ahead if etcd returns to a time before them. The zero time is an unknown one.
func dropAhead(rec *cluster.Record, restored time.Time) {
	if !restored.IsZero() && restored.Before(rec.AheadSince) {
		rec.VersionsAhead, rec.AheadSince = cluster.Components{}, time.Time{}
	}
}
