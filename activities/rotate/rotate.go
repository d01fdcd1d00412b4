package rotate

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Rotations replaces secrets of clusters while they run. The record has the phase of a rotation, and a bundle and base configs that
// fit it, so all other activities take part.
type Rotations struct {
	Store    activities.Store
	Configs  activities.MachineConfigs
	Secrets  RotatingSecrets
	Machines activities.Machines
	Kube     *activities.KubeClients
	Objects  RotationObjects
	// Verifiers may be nil in tests of other secrets.
	Verifiers Verifiers
	Timing    wire.Timing
	Now       func() time.Time
}

// Verifiers check the tokens of service accounts outside the cluster.
type Verifiers interface {
	// PublishKeys gives them the key of a record, and during its rotation both. Safe to repeat.
	PublishKeys(ctx context.Context, rec cluster.Record) error
}

// publish does that if a rotation is that of the service account key.
func (a *Rotations) publish(ctx context.Context, rec cluster.Record, of cluster.Rotation) error {
	if of.Secret != cluster.ServiceAccountKey || a.Verifiers == nil {
		return nil
	}
	return a.Verifiers.PublishKeys(ctx, rec)
}

// RotatingSecrets makes secrets, and puts them into bundles and machine configs.
type RotatingSecrets interface {
	activities.SecretConfigs
	// Renew returns a bundle in which one secret is a new one.
	Renew(bundle secrets.Value, contract string, name cluster.SecretName) (secrets.Value, error)
	// Client returns the bundle for clients that show a certificate of one version of an authority, and trust others.
	Client(v activities.SecretVersions, name cluster.SecretName, shows rotationplan.SecretVersion, trusts []rotationplan.SecretVersion) (secrets.Value, error)
	// Has reports whether a complete config has the versions that Config has put into its base.
	Has(config secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []rotationplan.SecretVersion) (bool, error)
	// Authority returns the certificate of a bundle's kubernetes-ca or aggregator-ca, as PEM, and TokenKey the id of its service account key.
	Authority(bundle secrets.Value, name cluster.SecretName) ([]byte, error)
	TokenKey(bundle secrets.Value) (string, error)
	// Credential returns one for RotationAPI.Accepts.
	Credential(bundle secrets.Value, name cluster.SecretName) (secrets.Value, error)
	// KubeletSigned reports whether a node's kubelet has a certificate of the bundle's authority. Errors as of Machines.Probe.
	KubeletSigned(ctx context.Context, bundle secrets.Value, address string) (bool, error)
}

// RotationObjects opens clusters for RotationAPI.
type RotationObjects interface {
	// OpenRotation returns a client as Kubernetes.Open does.
	OpenRotation(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (RotationAPI, error)
}

// RotationAPI is what the objects of a cluster need while one of its secrets is replaced.
type RotationAPI interface {
	// RootPublished returns nil when pods of all namespaces are given an authority. Errors: NotYet, naming the others.
	RootPublished(ctx context.Context, authority []byte) error
	// RestartClients restarts the workloads of a tier that have permissions, and returns them. Repeated with the same time, it restarts none again,
	// and never those of done. Errors: NotYet, beside those that are restarted, while disruption budgets hold others back.
	RestartClients(ctx context.Context, at time.Time, tier cluster.ClientTier, done ...live.WorkloadRef) ([]live.WorkloadRef, error)
	// EvictOldPods has up to a quarter of the pods of a restarted DaemonSet replaced at a time, and returns how many are left to evict.
	EvictOldPods(ctx context.Context, w live.WorkloadRef, at time.Time) (int, error)
	// Accepts reports whether the API server authenticates a client with a credential of a secret. Only its answer counts as a refusal.
	Accepts(ctx context.Context, name cluster.SecretName, credential secrets.Value) (bool, error)
	// KubeletHeartbeat returns when a node's kubelet has last renewed its Lease, by its own clock; zero if it has none.
	KubeletHeartbeat(ctx context.Context, node string) (time.Time, error)
	// TokenKeys returns the ids of the keys whose tokens are accepted, and that of the key that signs new ones.
	TokenKeys(ctx context.Context) (accepted []string, signing string, err error)
	// TokenLife returns how long running pods may use the tokens that they have now.
	TokenLife(ctx context.Context) (time.Duration, error)
	// RenewTokens has the tokens in Secrets replaced that another key than this has signed, and returns the Secrets.
	RenewTokens(ctx context.Context, key string) ([]string, error)
	// RenewRefusedTokens is RenewTokens for the tokens of keys that the API server does not accept. Repeated with an id, it returns the same.
	RenewRefusedTokens(ctx context.Context, id string) ([]string, error)
	// RewriteSecrets has all Secrets encrypted with the first key, and returns how many were not.
	RewriteSecrets(ctx context.Context, report func(string)) (int, error)
	// ReplaceExtensionTrust has extension API servers accept the current authority instead of the former. Errors: NotYet until they are told so.
	ReplaceExtensionTrust(ctx context.Context, former, current []byte) error
	// DeleteBootstrapToken deletes the Secret of the former token, and returns those of tokens that are not the current one either.
	DeleteBootstrapToken(ctx context.Context, former, current secrets.Value) ([]string, error)
	// Revoke deletes the objects through which revoked secrets are accepted. Safe to repeat.
	Revoke(ctx context.Context, revoked cluster.Revoked) error
}

// RotationInput names a rotation of a cluster.
type RotationInput struct {
	Ref cluster.Ref `json:"ref"`
	ID  string      `json:"id"`
}

// rotating is a rotation with its secrets.
type rotating struct {
	cluster.Rotation
	rec      cluster.Record
	bundle   secrets.Value // that of the record
	versions activities.SecretVersions
}

// open reads a rotation. Errors: Conflict when it is not the current one, since a delayed attempt must not change another.
func (a *Rotations) open(ctx context.Context, in RotationInput) (rotating, error) {
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return rotating{}, err
	}
	if rec.Rotation == nil || rec.Rotation.ID != in.ID {
		return rotating{}, fault.New(fault.Conflict, "open rotation "+in.ID, "the record has a different rotation, or none")
	}
	out := rotating{Rotation: *rec.Rotation, rec: rec, bundle: bundle}
	out.versions, err = activities.ReadVersions(ctx, a.Store, in.Ref, *rec.Rotation)
	return out, err
}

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
