package adapter

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
)

// Rotating implements rotate.RotatingSecrets with internal/talos.
type Rotating struct{}

var _ rotate.RotatingSecrets = Rotating{}

// Renew implements rotate.RotatingSecrets.
func (Rotating) Renew(bundle secrets.Value, contract string, name cluster.SecretName) (secrets.Value, error) {
	return talos.RenewSecret(bundle, contract, name, time.Now())
}

// Client implements rotate.RotatingSecrets.
func (Rotating) Client(v activities.SecretVersions, name cluster.SecretName, shows plan.SecretVersion, trusts []plan.SecretVersion) (secrets.Value, error) {
	return talos.ClientBundle(talos.Versions(v), name, shows, trusts)
}

// Config implements rotate.RotatingSecrets.
func (Rotating) Config(base secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []plan.SecretVersion) (secrets.Value, error) {
	return talos.SetSecret(base, name, talos.Versions(v), order)
}

// Has implements rotate.RotatingSecrets.
func (Rotating) Has(config secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []plan.SecretVersion) (bool, error) {
	return talos.HasSecret(config, name, talos.Versions(v), order)
}

// AcceptKeys implements rotate.RotatingSecrets.
func (Rotating) AcceptKeys(base, former secrets.Value) (secrets.Value, error) {
	return talos.AcceptEncryptionKeys(base, former)
}

// Authority implements rotate.RotatingSecrets.
func (Rotating) Authority(bundle secrets.Value, name cluster.SecretName) ([]byte, error) {
	return talos.Authority(bundle, name)
}

// Credential implements rotate.RotatingSecrets.
func (Rotating) Credential(bundle secrets.Value, name cluster.SecretName) (secrets.Value, error) {
	return talos.Credential(bundle, name, time.Now())
}

// TokenKey implements rotate.RotatingSecrets.
func (Rotating) TokenKey(bundle secrets.Value) (string, error) { return talos.TokenKey(bundle) }

// KubeletSigned implements rotate.RotatingSecrets.
func (Rotating) KubeletSigned(ctx context.Context, bundle secrets.Value, address string) (bool, error) {
	return talos.Machines{}.KubeletSigned(ctx, bundle, address)
}
