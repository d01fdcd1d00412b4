package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Steps that move a replica to its next generation.
const (
	StepCloseReplica = "close the replica"
	StepFillReplica  = "fill a new generation of the replica"
)

// closeAttempts limits the calls of a bucket that does not answer.
const closeAttempts = 3

// CloseReplica ends a generation, and with it the Kubernetes API of its control plane.
func CloseReplica(ctx workflow.Context, l *Runbook, reason plan.DisruptionReason, in backup.GenerationInput) (cluster.ReplicaState, error) {
	opts := l.Transferring(StepCloseReplica, l.Timing().Image)
	opts.RetryPolicy.MaximumAttempts = closeAttempts
	return CallDisruptive(ctx, l.Disruption(reason), opts, A.Restores.CloseReplica, in)
}

// FillReplica makes the generation after a closed one, and returns the record.
func FillReplica(ctx workflow.Context, l *Runbook, in backup.GenerationInput) (cluster.Record, error) {
	return Call(ctx, &l.Caller, l.Transferring(StepFillReplica, l.Timing().Image), A.Restores.FillReplica, in)
}
