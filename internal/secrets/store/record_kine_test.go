package store_test

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Releases without kine read schema 1, and 2 for a released cluster. No phase may give them a record with kine.
func TestRecordsWithKineHaveSchema3(t *testing.T) {
	each(t, func(t *testing.T, s *store.Store) {
		for _, phase := range []cluster.Phase{
			cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseFailed, cluster.PhaseDeleting, cluster.PhaseDeleted, cluster.PhaseReleased,
		} {
			rec := record(string(phase), "a")
			rec.Phase, rec.Spec.Datastore = phase, cluster.DatastoreKine
			for _, rec.Schema = range []int{1, 2, 4} {
				_, err := s.PutRecord(t.Context(), rec, 0)
				wantKind(t, err, fault.Invalid)
			}
			rec.Schema = 3
			_, err := s.PutRecord(t.Context(), rec, 0)
			wantKind(t, err, "")
			if got, _, err := s.Record(t.Context(), rec.Ref.Name); err != nil || got.Schema != 3 {
				t.Errorf("%s: schema %d, %v", phase, got.Schema, err)
			}
		}
	})
}
