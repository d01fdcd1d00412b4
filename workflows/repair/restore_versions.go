package repair

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// dropAhead gives the new control planes the recorded Kubernetes if no newer one has written to the snapshot. The newer one may be
// the reason for the restore.
func (s *restoration) dropAhead(ctx workflow.Context) error {
	if s.takenBy.IsZero() || !s.takenBy.Before(s.record.AheadSince) {
		return nil
	}
	for _, n := range s.old {
		if m, ok := s.FindMember(n.MachineID); ok && m.Kept || (!ok || m.Leaving()) && catalog.Of(s.Spec.Cloud).NoPowerControl {
			return nil // an earlier run has asked for machines, which may have the newer one
		}
	}
	rec, err := runbook.Call(ctx, &s.Caller, s.Short("return to the recorded Kubernetes"), runbook.A.Records.UpdateRecord,
		activities.RecordChange{Ref: s.Ref(), Restored: s.takenBy})
	if err != nil {
		return err
	}
	s.record = rec
	s.Note(ctx, "the snapshot is older than the unfinished upgrade, so the new control planes get Kubernetes %s", rec.Pinned.KubernetesVersion)
	return nil
}
