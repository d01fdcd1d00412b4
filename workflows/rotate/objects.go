package rotate

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// objects changes the Kubernetes objects that depend on a secret, in one step of its replacement.
type objects struct {
	*runbook.Runbook
	id     rotate.RotationInput
	secret cluster.SecretName
	// step is the name of the step in the progress.
	step string
	// oldTokens, if set, is how long tokens of the old key are accepted.
	oldTokens *cluster.Duration
	result    *api.RotateResult
	pauses    *pauses
}

func (r *rotation) objects(s rotationplan.RotationStep) objects {
	return objects{
		Runbook: &r.Runbook, id: r.id(), secret: r.record.Rotation.Secret, step: r.stepName(s), oldTokens: r.in.OldTokens, result: &r.result,
		pauses: r.pauses,
	}
}

// renew replaces what the old secret has made, before it is dropped.
func (o objects) renew(ctx workflow.Context) error {
	switch o.secret {
	case cluster.KubernetesCA:
		return o.restartClients(ctx)
	case cluster.ServiceAccountKey:
		// Programs may read their token only when they start, too: API servers accept it for a year, but only with the key that signed it.
		if err := o.restartClients(ctx); err != nil {
			return err
		}
		return o.renewTokens(ctx)
	case cluster.EncryptionKey:
		return o.encrypt(ctx)
	}
	return nil // Talos renews its certificates by itself
}

// renewTokens waits until no pod needs the old key: pods get new tokens from their kubelets.
func (o objects) renewTokens(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &o.Caller, o.Short("renew tokens of service accounts"), runbook.A.Rotations.RenewTokens, o.id)
	if err != nil {
		return err
	}
	o.result.Tokens = out.Secrets
	until := out.Until
	if o.oldTokens != nil {
		until = workflow.Now(ctx).Add(time.Duration(*o.oldTokens))
	}
	left := until.Sub(workflow.Now(ctx))
	if left <= 0 {
		return nil
	}
	o.SetDetail(ctx, o.step, "tokens of the old key are accepted until %s", until.UTC().Format(time.RFC3339))
	return runbook.Sleep(ctx, left, "pods replace their tokens")
}

func (o objects) encrypt(ctx workflow.Context) error {
	return o.RetryWhenResumed(ctx, "encrypt Secrets", func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &o.Caller, o.Waiting("encrypt Secrets with the new key", o.Timing().Image), runbook.A.Rotations.EncryptSecrets, o.id)
		o.result.Encrypted += out.Written
		return err
	})
}

// revoke removes the old secret from the objects of the cluster that still accept it.
func (o objects) revoke(ctx workflow.Context) error {
	inObjects := []cluster.SecretName{cluster.KubernetesCA, cluster.AggregatorCA, cluster.BootstrapToken}
	if !slices.Contains(inObjects, o.secret) {
		return nil
	}
	what := "revoke the old " + string(o.secret)
	return o.RetryWhenResumed(ctx, what, func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &o.Caller, o.Waiting(what, o.Timing().Joined), runbook.A.Rotations.RevokeSecret, o.id)
		if o.secret == cluster.BootstrapToken {
			o.result.OtherTokens = out.OtherTokens
		}
		return err
	})
}
