package manifestact

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// SetKubeSecretsInput names a cluster whose spec has changed.
type SetKubeSecretsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Before are the Secrets that were set before; unchanged ones are skipped, since they may have been
	// changed in the cluster.
	Before []cluster.KubeSecret `json:"before,omitempty"`
}

// OnlyOwnCredential returns the input that sets only the Secret with the cluster's own cloud credential.
func OnlyOwnCredential(ref cluster.Ref, spec cluster.Spec) SetKubeSecretsInput {
	own := func(s cluster.KubeSecret) bool { return activities.GetsOwnCredential(spec, s) }
	return SetKubeSecretsInput{Ref: ref, Before: slices.DeleteFunc(slices.Clone(spec.Secrets), own)}
}

// SetKubeSecretsResult names the keys that were set, as "namespace/name#key".
type SetKubeSecretsResult struct {
	Set []string `json:"set,omitempty"`
}

// SetKubeSecrets sets the changed Kubernetes Secrets of the record's spec. It keeps their other keys, and
// deletes only the cloud credentials that new ones replace. Safe to repeat. Errors: those of the reference, naming its field.
func (a *Manifests) SetKubeSecrets(ctx context.Context, in SetKubeSecretsInput) (SetKubeSecretsResult, error) {
	defer attempt.Heartbeat(ctx, "setting secrets")()
	var out SetKubeSecretsResult
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	out.Set, err = SetSecrets(ctx, a.secretValues(rec), api, plan.ChangedSecrets(in.Before, rec.Spec.Secrets))
	return out, err
}

func (a *Manifests) secretValues(rec cluster.Record) activities.SecretValues {
	return activities.SecretValues{Secrets: a.Secrets, Clouds: a.Clouds, Store: a.Store, Ref: rec.Ref, Spec: rec.Spec}
}

// SetSecrets sets some Secrets of a spec, and returns their names.
func SetSecrets(ctx context.Context, from activities.SecretValues, api activities.KubeAPI, list []cluster.KubeSecret) ([]string, error) {
	var out []string
	for _, s := range list {
		if err := from.Set(ctx, api, s); err != nil {
			return out, err
		}
		out = append(out, activities.SecretName(s))
	}
	return out, nil
}
