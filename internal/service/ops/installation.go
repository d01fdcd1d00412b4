package ops

import (
	"cmp"
	"context"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// withRecord returns Temporal and the record of a cluster, which must be the one that was seen.
func (a direct) withRecord(ctx context.Context, name string, seen report.Seen) (client.Client, cluster.Record, error) {
	_, rec, err := runs.RecordOf(ctx, a.in, name)
	if err = cmp.Or(err, checkSeenCluster(seen, name, rec)); err != nil {
		return nil, rec, err
	}
	t, err := a.in.Temporal(ctx)
	return t, rec, err
}

// withRun returns Temporal and the latest run of a cluster. Both the cluster and the run must be those that were seen.
func (a direct) withRun(ctx context.Context, name string, seen report.Seen) (client.Client, *runs.Lifecycle, error) {
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return nil, nil, err
	}
	l, err := runs.DescribeRun(ctx, t, name)
	if err != nil {
		return nil, nil, err
	}
	if l != nil && l.Running && l.Older { // it would see no request, not even a cancellation
		return nil, nil, a.queue.Locked(ctx, t, name, l.RunID)
	}
	// The record is read second: a run of a later cluster begins after the earlier one is deleted.
	return t, l, cmp.Or(a.checkUID(ctx, name, seen), checkSeenRun(seen, name, l))
}

// checkUID refuses a request for another cluster of the same name. It needs the store only if a uid was seen.
func (a direct) checkUID(ctx context.Context, name string, seen report.Seen) error {
	if seen.UID == "" {
		return nil
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return err
	}
	rec, err := runs.ReadRecord(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if rec.Phase == cluster.PhaseDeleted {
		rec = cluster.Record{}
	}
	return checkSeenCluster(seen, name, rec)
}

// meant returns the record of the cluster that a request means. It is empty if there is none, and if the store cannot be read,
// which is a warning.
func (a direct) meant(ctx context.Context, name string, w *report.Warned) cluster.Record {
	st, err := runs.StoreOf(ctx, a.in)
	if err == nil {
		var rec cluster.Record
		if rec, _, err = st.Record(ctx, name); err == nil {
			return rec
		}
	}
	if !fault.Is(err, fault.NotFound) {
		w.Fail("the request is sent without the cluster's uid: %v", err)
	}
	return cluster.Record{}
}

// readyRecords returns the records of the ready clusters, or of the one with a name, as far as the store can be read.
func (a direct) readyRecords(ctx context.Context, only string) []cluster.Record {
	st, err := a.in.Store(ctx)
	if err != nil {
		return nil
	}
	listed := []store.Summary{{Ref: cluster.Ref{Name: only}}}
	if only == "" {
		listed, _ = st.Records(ctx) // it is empty after an error
	}
	var out []cluster.Record
	for _, l := range listed {
		if rec, _, err := st.Record(ctx, l.Ref.Name); err == nil && rec.Phase == cluster.PhaseReady {
			out = append(out, rec)
		}
	}
	return out
}
