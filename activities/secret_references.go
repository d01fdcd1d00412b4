package activities

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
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

// Of returns the value of a Secret. It creates nothing. Errors: those of its reference, or of the cloud that writes it; NotFound with the
// reason NotIssued if the cluster has had a credential of its own, and the cloud lacks the one that it should have now.
func (v SecretValues) Of(ctx context.Context, s cluster.KubeSecret) (secrets.Value, error) {
	if _, ok := s.CloudCredentials(); !ok {
		return v.Secrets.Resolve(ctx, secrets.Ref(s.From))
	}
	files, err := v.writer(ctx, s)
	if err != nil {
		return secrets.Value{}, err
	}
	var own cloud.Credential
	if issuer, ok := files.(cloud.CredentialIssuer); ok && GetsOwnCredential(v.Spec, s) && v.Store != nil {
		if own, err = findCredential(ctx, v.Store, v.Ref, issuer); err != nil {
			return secrets.Value{}, err
		}
	}
	return v.file(ctx, files, s, own)
}

// writer opens the account that writes a Secret.
func (v SecretValues) writer(ctx context.Context, s cluster.KubeSecret) (cloud.ControllerConfigurer, error) {
	access := v.Spec.Cloud
	access.Credentials, _ = s.CloudCredentials()
	p, account, err := v.Clouds.Open(ctx, access)
	if err != nil {
		return nil, err
	}
	files, ok := p.(cloud.ControllerConfigurer)
	if !ok {
		return nil, fault.New(fault.Invalid, "open cloud", "cloud %q has no files for its controllers", access.Provider)
	}
	return files, v.ownAccount(ctx, p, account)
}

// file has the credentials of the account if own is zero.
func (v SecretValues) file(ctx context.Context, files cloud.ControllerConfigurer, s cluster.KubeSecret, own cloud.Credential) (secrets.Value, error) {
	spec := cloud.ControllerSpec{Cluster: v.Ref, Network: v.Spec.Network, Credential: own}
	if lb := v.Spec.Endpoint.LoadBalancer; lb != nil {
		spec.LoadBalancerProvider = lb.Provider
	}
	return files.ControllerFile(ctx, s.Key, spec)
}

// Set sets a Secret of the recorded spec in the cluster. Controllers restart if they get other credentials. Safe to repeat.
func (v SecretValues) Set(ctx context.Context, api KubeAPI, s cluster.KubeSecret) error {
	if GetsOwnCredential(v.Spec, s) {
		return v.setOwn(ctx, api, s)
	}
	value, err := v.Of(ctx, s)
	if err != nil {
		return v.unresolved(s, err)
	}
	if !controllerOf(v.Spec).HasCredentials(s) {
		return api.EnsureSecret(ctx, s.Namespace, s.Name, s.Key, value)
	}
	return v.handOver(ctx, api, s, value, cloud.Credential{}, "")
}

func (v SecretValues) unresolved(s cluster.KubeSecret, err error) error {
	return fault.New(fault.KindOf(err), "resolve secret", "spec.secrets[%d].from: %v", slices.Index(v.Spec.Secrets, s), err)
}

func controllerOf(spec cluster.Spec) catalog.Controller {
	k, _ := catalog.Named(spec.Cloud.Provider)
	return k.Defaults.Controller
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
	if from, ok := s.CloudCredentials(); ok && from == v.Spec.Cloud.Credentials {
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
