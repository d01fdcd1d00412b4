package repair

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/disaster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// machines prepares the record for new control planes, replaces each old machine, and waits until the new ones run.
func (s *restoration) machines(ctx workflow.Context) (err error) {
	if err := s.replacePool(ctx); err != nil {
		return err
	}
	if err := s.patches.Record(ctx, &s.record); err != nil {
		return err
	}
	if err := s.acceptFormerKeys(ctx); err != nil {
		return err
	}
	if err := s.dropAhead(ctx); err != nil {
		return err
	}
	s.replaced = s.data.Replaced
	if s.result.ControlPlanes, err = s.data.ReplaceOld(ctx); err != nil {
		return err
	}
	if err := s.awaitNew(ctx, runbook.Runs); err != nil || s.data.KeepsOld() {
		return err
	}
	return s.data.AwaitOldLeft(ctx)
}

// deletedWithin is how long a finished restore waits for the deletion of the old machines.
const deletedWithin = 3 * time.Minute

// undeletedText returns a sentence about an old machine that is left; empty if none is.
func (s *restoration) undeletedText(ctx workflow.Context) string {
	if err := s.controlPlanes().AwaitDeleted(ctx, min(deletedWithin, s.Timing().Delete), s.data.Old...); err != nil && ctx.Err() == nil {
		return ". However, " + runbook.MessageOf(err)
	}
	return ""
}

// replacePool records the pool of the input, if it has one.
func (s *restoration) replacePool(ctx workflow.Context) error {
	if s.in.Pool == (cluster.Source{}) {
		return nil
	}
	rec, err := disaster.RecordPool(ctx, s.Runbook, s.in.Pool)
	if err == nil {
		s.record = rec
	}
	return err
}

// acceptFormerKeys lets the new control planes read a snapshot that is older than the encryption key in use.
func (s *restoration) acceptFormerKeys(ctx workflow.Context) error {
	if len(s.record.Former.Keys) == 0 || s.data.KeepsObjects {
		return nil
	}
	rec, err := runbook.Call(ctx, &s.Caller, s.Short("accept previous encryption keys"), runbook.A.Rotations.AcceptFormerKeys,
		rotate.RotationInput{Ref: s.Ref(), ID: workflow.GetInfo(ctx).OriginalRunID + "-restore"})
	if err != nil {
		return err
	}
	s.record = rec
	s.Note(ctx, "Kubernetes Secrets in the snapshot may be encrypted with a previous key, which is accepted until you complete: %s",
		remedy.ContinueRotation(s.in.Cluster, string(cluster.EncryptionKey)))
	return nil
}

// dropAhead gives the new control planes the recorded Kubernetes if no newer one has written to the snapshot. The newer one may be
// the reason for the restore.
func (s *restoration) dropAhead(ctx workflow.Context) error {
	if s.takenBy.IsZero() || !s.takenBy.Before(s.record.AheadSince) {
		return nil
	}
	for _, n := range s.data.Old {
		if m, ok := s.FindMember(n.MachineID); ok && m.Kept || (!ok || m.Leaving()) && !s.data.KeepsOld() {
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

func (s *restoration) waitMachineAPIs(ctx workflow.Context) error {
	all := s.controlPlanes().Members()
	restored := slices.ContainsFunc(all, func(m api.MemberStatus) bool { return m.ID == s.record.BootstrapMachine }) // by an earlier run
	for _, m := range all {
		up, err := s.awaitBoot(ctx, m, restored, s.syncEndpoint)
		if err != nil {
			return err
		}
		if i := slices.Index(s.result.ControlPlanes, m.Name); i >= 0 {
			s.result.ControlPlanes[i] = up.Name
		}
	}
	slices.Sort(s.result.ControlPlanes)
	return nil
}

// awaitNew waits until ok is true for every new control plane.
func (s *restoration) awaitNew(ctx workflow.Context, ok func(api.MemberStatus) bool) error {
	for i, name := range s.result.ControlPlanes {
		m, err := s.awaitMember(ctx, name, ok)
		if err != nil {
			return err
		}
		s.result.ControlPlanes[i] = m.Name
	}
	slices.Sort(s.result.ControlPlanes)
	return nil
}
