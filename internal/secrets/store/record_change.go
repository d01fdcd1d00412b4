package store

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// changeAttempts limits the writes of ChangeRecord that lose against another process.
const changeAttempts = 8

// ChangeRecord applies a change to the latest record of a cluster, and again if another process writes in between. It writes nothing if
// nothing differs. Errors: Conflict if the name belongs to another cluster; those of Record and PutRecord.
func (s *Store) ChangeRecord(ctx context.Context, ref cluster.Ref, change func(*cluster.Record)) (cluster.Record, Revision, error) {
	for attempt := 1; ; attempt++ {
		rec, rev, err := s.Record(ctx, ref.Name)
		if err != nil {
			return rec, rev, err
		}
		if rec.Ref != ref {
			return rec, rev, fault.New(fault.Conflict, "write the cluster record", "the name %q belongs to another cluster now", ref.Name)
		}
		change(&rec)
		if rev, err = s.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) || attempt == changeAttempts {
			return rec, rev, err
		}
	}
}
