package rotate

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// restartClients restarts what may still trust only the old authority, one tier after the other.
func (o objects) restartClients(ctx workflow.Context) error {
	o.result.Restarted = nil
	for _, tier := range []cluster.ClientTier{cluster.TierNetwork, cluster.TierDNS, cluster.TierOthers} {
		if err := o.restartOrBlock(ctx, tier); err != nil {
			return err
		}
	}
	return nil
}

// restartOrBlock waits for a person when disruption budgets have let no workload restart for a whole deadline. The old secret is still accepted then.
func (o objects) restartOrBlock(ctx workflow.Context, tier cluster.ClientTier) error {
	var done []live.WorkloadRef
	return o.RetryWhenResumed(ctx, "restart workloads", func(ctx workflow.Context) error { return o.restartTier(ctx, tier, &done) })
}

// pauseNotice is the time within which a pause reaches the restarts: an activity learns of its cancellation by a heartbeat.
const pauseNotice = 10 * time.Second

// restartTier restarts the workloads of a tier, for as long as that makes progress, and notes them in done.
func (o objects) restartTier(ctx workflow.Context, tier cluster.ClientTier, done *[]live.WorkloadRef) error {
	limit := o.Timing().Joined
	opts := o.Waiting("restart clients of the Kubernetes API", limit)
	opts.HeartbeatTimeout = min(opts.HeartbeatTimeout, pauseNotice)
	var out rotate.RestartClientsResult
	err := o.pauses.interrupt(ctx, func(ctx workflow.Context) (err error) {
		out, err = runbook.CallDisruptive(ctx, o.pauses.disruption(), opts, runbook.A.Rotations.RestartClients,
			rotate.RestartClientsInput{RotationInput: o.id, Tier: tier, Done: *done})
		return err
	})
	if err != nil {
		return err
	}
	if *done = out.Workloads; out.More {
		return o.restartTier(ctx, tier, done)
	}
	o.result.Restarted = append(o.result.Restarted, out.Workloads...)
	if tier == cluster.TierNetwork {
		if err := o.noteLate(ctx, runbook.DoDisruptive(ctx, o.pauses.disruption(), o.Waiting("replace the CNI pods", limit), runbook.A.Rotations.EvictOldPods,
			rotate.EvictOldPodsInput{RotationInput: o.id, Workloads: out.Workloads})); err != nil {
			return err
		}
	}
	return o.noteLate(ctx, runbook.Do(ctx, &o.Caller, o.Waiting("rollout of the restarted workloads", limit), runbook.A.Manifests.WaitRollout,
		manifestact.WaitRolloutInput{Ref: o.Ref(), Workloads: out.Workloads}))
}

// noteLate only notes a rollout that has not ended in time. Its workload had problems before, and the later ones cannot use the API while they wait.
func (o objects) noteLate(ctx workflow.Context, err error) error {
	if kind := runbook.KindOf(err); kind == fault.NotYet || kind == fault.Ambiguous || kind == fault.Unavailable {
		o.Note(ctx, "restarted workloads are not rolled out: %s", runbook.MessageOf(err))
		return ctx.Err()
	}
	return err
}
