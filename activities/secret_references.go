package activities

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SecretValues reads the values of the Secrets of one cluster's spec.
type SecretValues struct {
	Secrets secrets.Resolver
	Clouds  Clouds
	// Store and Ref are not needed for Check.
	Store Store
	Ref   cluster.Ref
	Spec  cluster.Spec
}

// Of returns the value of a Secret. Errors: those of its reference, or of the cloud that writes it.
func (v SecretValues) Of(ctx context.Context, s cluster.KubeSecret) (secrets.Value, error) {
	credentials, ok := s.CloudCredentials()
	if !ok {
		return v.Secrets.Resolve(ctx, secrets.Ref(s.From))
	}
	access := v.Spec.Cloud
	access.Credentials = credentials
	p, account, err := v.Clouds.Open(ctx, access)
	if err != nil {
		return secrets.Value{}, err
	}
	files, ok := p.(cloud.ControllerConfigurer)
	if !ok {
		return secrets.Value{}, fault.New(fault.Invalid, "open cloud", "cloud %q has no files for its controllers", access.Provider)
	}
	if err := v.ownAccount(ctx, p, account); err != nil {
		return secrets.Value{}, err
	}
	spec := cloud.ControllerSpec{Cluster: v.Ref, Network: v.Spec.Network}
	if lb := v.Spec.Endpoint.LoadBalancer; lb != nil {
		spec.LoadBalancerProvider = lb.Provider
	}
	return files.ControllerFile(ctx, s.Key, spec)
}

// ownAccount refuses another account than the cluster's. A controller finds no machine there, and deletes the Nodes that are not ready.
func (v SecretValues) ownAccount(ctx context.Context, p cloud.Provider, account string) error {
	if v.Store != nil {
		return Accounts{Store: v.Store}.Prove(ctx, v.Ref, p, account)
	}
	_, own, err := v.Clouds.Open(ctx, v.Spec.Cloud)
	if err == nil && own != account && !cloud.IsUnproven(own) && !cloud.IsUnproven(account) {
		return fault.New(fault.Invalid, "", "these credentials are of another account than spec.cloud.credentials, so the controllers would find no machine")
	}
	return err
}

// Check fails if the reference of a Secret cannot be read, or is new and names a file that another tool has encrypted. One that is
// in use passes, so that it stops neither another change nor a recovery.
func (v SecretValues) Check(ctx context.Context, s cluster.KubeSecret, inUse []cluster.KubeSecret) error {
	if s.From == cluster.FromCloud+v.Spec.Cloud.Credentials {
		return nil // the check of the account reports these problems, with the fields that people have written
	}
	value, err := v.Of(ctx, s)
	if err != nil || !isFromFile(s) || slices.Contains(inUse, s) {
		return err
	}
	if why := decode.ForeignFile(value.Reveal()); why != "" {
		return fault.New(fault.Invalid, "", "%s %s", s.From, why)
	}
	return nil
}

func isFromFile(s cluster.KubeSecret) bool { return strings.HasPrefix(s.From, "file:") }

// SecretsInUse returns the Secrets of a cluster that is ready or is being recovered, if Check needs them for a spec. Errors: those of the store.
func SecretsInUse(ctx context.Context, store Store, name string, spec cluster.Spec) ([]cluster.KubeSecret, error) {
	if !slices.ContainsFunc(spec.Secrets, isFromFile) {
		return nil, nil
	}
	rec, _, err := store.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil, nil
	case err != nil || rec.Phase != cluster.PhaseReady && rec.Recovery == nil:
		return nil, err
	}
	return rec.Spec.Secrets, nil
}

// SecretName names a key of a Secret as "namespace/name#key".
func SecretName(s cluster.KubeSecret) string { return s.Namespace + "/" + s.Name + "#" + s.Key }
