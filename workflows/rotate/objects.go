package rotate

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// restartClients restarts what may still trust only the old authority, one tier after the other.
func (r *rotation) restartClients(ctx workflow.Context) error {
	tiers := []cluster.ClientTier{""}
	if workflow.GetVersion(ctx, changeTiers, workflow.DefaultVersion, 1) >= 1 {
		tiers = []cluster.ClientTier{cluster.TierNetwork, cluster.TierDNS, cluster.TierOthers}
	}
	r.result.Restarted = nil
	for _, tier := range tiers {
		if err := r.restartTier(ctx, tier); err != nil {
			return err
		}
	}
	return nil
}

func (r *rotation) restartTier(ctx workflow.Context, tier cluster.ClientTier) error {
	limit := r.Timing().Joined
	out, err := runbook.Call(ctx, &r.Caller, r.Waiting("restart clients of the Kubernetes API", limit), runbook.ARotations.RestartClients,
		activities.RestartClientsInput{RotationInput: r.id(), Tier: tier})
	if err != nil {
		return err
	}
	r.result.Restarted = append(r.result.Restarted, out.Workloads...)
	if tier == cluster.TierNetwork {
		if err := r.noteLate(ctx, runbook.Do(ctx, &r.Caller, r.Waiting("replace the CNI pods", limit), runbook.ARotations.EvictOldPods,
			activities.EvictOldPodsInput{RotationInput: r.id(), Workloads: out.Workloads})); err != nil {
			return err
		}
	}
	return r.noteLate(ctx, runbook.Do(ctx, &r.Caller, r.Waiting("rollout of the restarted workloads", limit), runbook.AManifests.WaitRollout,
		activities.WaitRolloutInput{Ref: r.Ref(), Workloads: out.Workloads}))
}

// noteLate only notes a rollout that has not ended in time. Its workload had problems before, and the later ones cannot use the API while they wait.
func (r *rotation) noteLate(ctx workflow.Context, err error) error {
	if kind := runbook.KindOf(err); kind == fault.NotYet || kind == fault.Ambiguous || kind == fault.Unavailable {
		r.Note(ctx, "restarted workloads are not rolled out: %s", runbook.MessageOf(err))
		return ctx.Err()
	}
	return err
}

// renewTokens waits until no pod needs the old key: pods get new tokens from their kubelets.
func (r *rotation) renewTokens(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &r.Caller, r.Short("renew tokens of service accounts"), runbook.ARotations.RenewTokens, r.id())
	if err != nil {
		return err
	}
	r.result.Tokens = out.Secrets
	until := out.Until
	if r.in.OldTokens != nil {
		until = workflow.Now(ctx).Add(time.Duration(*r.in.OldTokens))
	}
	left := until.Sub(workflow.Now(ctx))
	if left <= 0 {
		return nil
	}
	r.SetDetail(ctx, r.stepName(plan.RotationStep{Phase: cluster.RotationUse, Role: cluster.RoleControlPlane}),
		"tokens of the old key are accepted until %s", until.UTC().Format(time.RFC3339))
	return runbook.Sleep(ctx, left, "pods replace their tokens")
}

func (r *rotation) encrypt(ctx workflow.Context) error {
	return r.RetryWhenResumed(ctx, "encrypt Secrets", func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &r.Caller, r.Waiting("encrypt Secrets with the new key", r.Timing().Image), runbook.ARotations.EncryptSecrets, r.id())
		r.result.Encrypted += out.Written
		return err
	})
}

// revoke removes the old secret from the objects of the cluster that still accept it.
func (r *rotation) revoke(ctx workflow.Context) error {
	name := r.record.Rotation.Secret
	inObjects := []cluster.SecretName{cluster.KubernetesCA, cluster.AggregatorCA, cluster.BootstrapToken}
	if !slices.Contains(inObjects, name) || workflow.GetVersion(ctx, changeRevoke, workflow.DefaultVersion, 1) < 1 {
		return nil
	}
	what := "revoke the old " + string(name)
	return r.RetryWhenResumed(ctx, what, func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &r.Caller, r.Waiting(what, r.Timing().Joined), runbook.ARotations.RevokeSecret, r.id())
		if name == cluster.BootstrapToken {
			r.result.OtherTokens = out.OtherTokens
		}
		return err
	})
}
