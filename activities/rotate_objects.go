package activities

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// objects returns a client for the endpoint of a cluster.
func (a *Rotations) objects(ctx context.Context, in RotationInput) (rotating, RotationAPI, error) {
	r, err := a.open(ctx, in)
	if err != nil {
		return r, nil, err
	}
	api, err := a.Objects.OpenRotation(ctx, r.rec, r.bundle, "")
	return r, api, err
}

// objectsTimeout limits a call that lists objects of all namespaces.
const objectsTimeout = 15 * time.Second

// RestartClientsInput names the workloads to restart. Without a tier, these are all.
type RestartClientsInput struct {
	RotationInput
	Tier cluster.ClientTier `json:"tier,omitempty"`
}

// RestartClientsResult names workloads whose rollout has to be awaited.
type RestartClientsResult struct {
	Workloads []cluster.WorkloadRef `json:"workloads,omitempty"`
}

// RestartClients waits until pods of all namespaces are given the new authority of Kubernetes, and then restarts the workloads whose service
// account has permissions, since programs often read the authority only when they start. Safe to repeat: none restarts twice.
func (a *Rotations) RestartClients(ctx context.Context, in RestartClientsInput) (RestartClientsResult, error) {
	var out RestartClientsResult
	r, api, err := a.objects(ctx, in.RotationInput)
	if err != nil {
		return out, err
	}
	authority, err := a.Secrets.Authority(r.versions.New, cluster.KubernetesCA)
	if err != nil {
		return out, err
	}
	err = poll(ctx, "publish the new CA", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		call, cancel := within(ctx, objectsTimeout)
		defer cancel()
		if err := api.RootPublished(call, authority); err != nil {
			return false, reasonOf(err), err
		}
		out.Workloads, err = api.RestartClients(call, r.Since, in.Tier)
		return err == nil, "restarting clients", err
	})
	return out, err
}

// EvictOldPodsInput names DaemonSets that RestartClients has restarted.
type EvictOldPodsInput struct {
	RotationInput
	Workloads []cluster.WorkloadRef `json:"workloads,omitempty"`
}

// EvictOldPods speeds up the rollout of restarted DaemonSets, and returns when no old pod is left to evict. Safe to repeat. Errors: NotYet when
// the time is over.
func (a *Rotations) EvictOldPods(ctx context.Context, in EvictOldPodsInput) error {
	r, api, err := a.objects(ctx, in.RotationInput)
	if err != nil {
		return err
	}
	return poll(ctx, "replace the CNI pods", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		left := 0
		for _, w := range in.Workloads {
			call, cancel := within(ctx, objectsTimeout)
			n, err := api.EvictOldPods(call, w, r.Since)
			cancel()
			if err != nil {
				return false, apiSilent, err
			}
			left += n
		}
		if left > 0 && slices.Contains(in.Workloads, kubeProxy) { // new agents of the CNI may need the rules that WaitRollout brings back so
			if all, _, err := a.Kube.api(ctx, in.Ref); err == nil {
				_ = touchAPIEndpoints(ctx, all) // WaitRollout follows, and reports a refusal
			}
		}
		return left == 0, fmt.Sprintf("%d old pods are left", left), nil
	})
}

// RenewTokensResult says how long the former key is needed.
type RenewTokensResult struct {
	// Until is when no running pod uses a token of the former key any more.
	Until time.Time `json:"until"`
	// Secrets are those whose token was replaced, by namespace and name. A long list is cut, and ends with the number of the others.
	Secrets []string `json:"secrets,omitempty"`
}

// RenewTokens has the tokens in Secrets replaced that the new service account key has not signed, and returns when pods have replaced theirs. It is
// called when all API servers sign with the new key, and records the time of its first call. Safe to repeat.
func (a *Rotations) RenewTokens(ctx context.Context, in RotationInput) (RenewTokensResult, error) {
	defer heartbeat(ctx, "renewing tokens")()
	var out RenewTokensResult
	r, api, err := a.objects(ctx, in)
	if err != nil {
		return out, err
	}
	current, err := a.Secrets.TokenKey(r.versions.New)
	if err != nil {
		return out, err
	}
	renewed, err := api.RenewTokens(ctx, current)
	if err != nil {
		return out, err
	}
	out.Secrets = firstOf(renewed, mostNames)
	life, err := api.TokenLife(ctx)
	if err != nil {
		return out, err
	}
	rec, err := a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Rotation == nil || rec.Rotation.ID != in.ID {
			return false, fault.New(fault.Conflict, "note the time of a rotation", "the record has another rotation, or none")
		}
		now := *rec.Rotation
		if !now.Settled.IsZero() {
			return false, nil
		}
		now.Settled = a.Now().UTC()
		rec.Rotation = &now
		return true, nil
	})
	if err == nil {
		out.Until = rec.Rotation.Settled.Add(life)
	}
	return out, err
}

// EncryptSecretsResult counts the Secrets that were encrypted with another key.
type EncryptSecretsResult struct {
	Written int `json:"written"`
}

// EncryptSecrets has each Secret encrypted with the new key. It returns when the API server has found none that still needs it. Safe to repeat.
func (a *Rotations) EncryptSecrets(ctx context.Context, in RotationInput) (EncryptSecretsResult, error) {
	var out EncryptSecretsResult
	report, stop := progress(ctx, "encrypting Secrets")
	defer stop()
	_, api, err := a.objects(ctx, in)
	if err != nil {
		return out, err
	}
	out.Written, err = api.RewriteSecrets(ctx, report)
	if fault.Is(err, fault.Invalid) { // a webhook or a policy refuses a change that changes nothing
		err = fault.New(fault.Unsafe, "encrypt Secrets", "%s; the old key stays until all are encrypted with the new one", reasonOf(err))
	}
	return out, err
}
