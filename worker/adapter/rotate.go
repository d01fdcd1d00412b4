package adapter

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Rotating implements rotate.RotatingSecrets with internal/clients/talos.
type Rotating struct{}

var _ rotate.RotatingSecrets = Rotating{}

// Renew implements rotate.RotatingSecrets.
func (Rotating) Renew(bundle secrets.Value, contract string, name cluster.SecretName) (secrets.Value, error) {
	return rekey.RenewSecret(bundle, contract, name, time.Now())
}

// Client implements rotate.RotatingSecrets.
func (Rotating) Client(
	v activities.SecretVersions, name cluster.SecretName, shows rotationplan.SecretVersion, trusts []rotationplan.SecretVersion,
) (secrets.Value, error) {
	return rekey.ClientBundle(rekey.Versions(v), name, shows, trusts)
}

// Config implements rotate.RotatingSecrets.
func (Rotating) Config(base secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []rotationplan.SecretVersion) (secrets.Value, error) {
	return rekey.SetSecret(base, name, rekey.Versions(v), order)
}

// Has implements rotate.RotatingSecrets.
func (Rotating) Has(config secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []rotationplan.SecretVersion) (bool, error) {
	return rekey.HasSecret(config, name, rekey.Versions(v), order)
}

// AcceptKeys implements rotate.RotatingSecrets.
func (Rotating) AcceptKeys(base, former secrets.Value) (secrets.Value, error) {
	return rekey.AcceptEncryptionKeys(base, former)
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
