package repair

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// acceptFormerKeys lets the new control planes read a snapshot that is older than the encryption key in use.
func (s *restoration) acceptFormerKeys(ctx workflow.Context) error {
	if len(s.record.Former.Keys) == 0 || s.keepsObjects {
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
