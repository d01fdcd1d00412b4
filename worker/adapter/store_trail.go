package adapter

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// PutRecord implements activities.Store. It is PutRecordAs for the run of the activity, whose own entry says who has started it.
func (s Store) PutRecord(ctx context.Context, rec cluster.Record, expect int64) (int64, error) {
	return s.PutRecordAs(ctx, rec, expect, func(e *audit.Entry) error {
		e.Actor = audit.Actor{User: "worker", Via: audit.ViaTemporal}
		if activity.IsActivity(ctx) {
			run := activity.GetInfo(ctx).WorkflowExecution
			e.Run, e.RequestID = audit.Run{WorkflowID: run.ID, RunID: run.RunID}, run.RunID+"/"+e.RequestID
		}
		return nil
	})
}

// PutRecordAs is the one way in which workers write records. What changes access to the cluster gets an entry in the audit trail first,
// to which attribute adds the author, and is not written without it. All attempts of a change share their entry. Errors: those of the store.
func (s Store) PutRecordAs(ctx context.Context, rec cluster.Record, expect int64, attribute func(*audit.Entry) error) (int64, error) {
	old, at, err := s.Record(ctx, rec.Ref.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return 0, err
	}
	trail, entries := audit.New(s.Store, nil, time.Now), accessChanges(old, &rec)
	if len(entries) > 0 && at != expect {
		return 0, fault.New(fault.Conflict, "write the cluster record", "%q is at revision %d, not %d", rec.Ref.Name, at, expect)
	}
	for i, e := range entries {
		if err := attribute(&e); err != nil {
			return 0, err
		}
		if entries[i], err = trail.Begin(ctx, e); err != nil {
			return 0, err
		}
	}
	rev, err := s.Store.PutRecord(ctx, rec, store.Revision(expect))
	if err != nil { // the outcome stays unknown: the write may have arrived, and is tried again
		return 0, err
	}
	for _, e := range entries {
		if err := trail.Finish(ctx, e, audit.Run{}, nil); err != nil {
			slog.WarnContext(ctx, "an outcome is missing in the audit trail", "id", e.ID, "error", err)
		}
	}
	return int64(rev), nil
}

// accessChanges returns the entries for the next version of a record, in which it counts a change of labels. The counts are the request
// ids: unlike the revision, they stay the same when another write comes between two attempts.
func accessChanges(old cluster.Record, next *cluster.Record) (out []audit.Entry) {
	e := audit.Entry{Cluster: next.Ref.Name, UID: next.Ref.UID, Labels: old.Labels}
	if old.Ref != next.Ref { // the cluster is new, or recovered without a record
		old, e.Labels = cluster.Record{Owner: next.Owner, Relabels: next.Relabels}, next.Labels
	}
	if next.Owner.Adoptions > old.Owner.Adoptions {
		e.Action, e.RequestID = audit.Adopt, fmt.Sprint(next.Owner.Adoptions)
		if old.Owner.Source != "" {
			e.Detail = "from " + old.Owner.String()
		}
		out = append(out, e)
	}
	var changes []string
	for _, c := range plan.ChangedLabels(old.Labels, next.Labels) {
		changes = append(changes, c.String())
	}
	if next.Relabels = old.Relabels; len(changes) > 0 {
		next.Relabels++
		e.Action, e.RequestID, e.NewLabels, e.Detail = audit.Label, fmt.Sprint(next.Relabels), next.Labels, strings.Join(changes, "; ")
		out = append(out, e)
	}
	return out
}
