package activities

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CredentialSharing keeps the same cloud credentials out of two clusters, unless a spec allows that. It compares what references name now, so it
// also knows the clusters of earlier releases.
type CredentialSharing struct {
	Store   Store
	Secrets secrets.Resolver
	Clouds  Clouds
}

// Check returns what keeps a cluster from having a spec. A cluster that is to get credentials needs its own consent; one whose record has
// them is content with that of the other cluster. A copy of the worker's in place of a credential of its own is an Uncertain problem.
// Errors: those that may pass.
func (s CredentialSharing) Check(ctx context.Context, name string, spec cluster.Spec) (out []cloud.AccountProblem, _ error) {
	if len(credentialsIn(spec)) == 0 {
		return nil, nil
	}
	rec, _, err := s.Store.Record(ctx, name)
	if fault.Is(err, fault.NotFound) || rec.Phase == cluster.PhaseDeleted {
		rec, err = cluster.Record{}, nil
	}
	if err != nil {
		return nil, err
	}
	refusal, err := s.refusal(ctx, rec, spec)
	if err != nil {
		return nil, err
	}
	if refusal != "" {
		out = append(out, cloud.AccountProblem{
			Field: "spec.cloud.credentials", Uncertain: true,
			Problem: "the cluster's controllers get a copy of them, and no credential of their own: " + refusal,
		})
	}
	other, err := s.with(ctx, name, spec, func(k cluster.KubeSecret) bool { return !k.WantsOwn() || refusal != "" }, &rec)
	if other != "" {
		out = append(out, cloud.AccountProblem{Field: cluster.ShareField, Problem: "is not set, and " + sharedWith(other), Remedy: remedy.SeparateOrShare()})
	}
	return out, err
}

// Refuse is Check with an error (Invalid) for a problem.
func (s CredentialSharing) Refuse(ctx context.Context, name string, spec cluster.Spec) error {
	if spec.Cloud.ShareCredentials {
		return nil
	}
	found, err := s.Check(ctx, name, spec)
	for _, p := range found {
		if !p.Uncertain {
			return fault.New(fault.Invalid, "check the spec", "%s: %s; %s", p.Field, p.Problem, p.Remedy)
		}
	}
	return err
}

// RefuseOvertaken is Refuse for a creation that has its record. Two creations at the same time do not see each other before that. It lets
// recoveries go on, and the creations of earlier releases.
func (s CredentialSharing) RefuseOvertaken(ctx context.Context, name string, spec cluster.Spec) error {
	if spec.Cloud.ShareCredentials || len(credentialsIn(spec)) == 0 || !spec.HasIsolation() {
		return nil
	}
	rec, _, err := s.Store.Record(ctx, name)
	if err != nil || rec.Recovery != nil || rec.Pinned.TalosVersion != "" {
		return err
	}
	return s.Refuse(ctx, name, spec)
}

func sharedWith(other string) string {
	return fmt.Sprintf("the cluster's controllers would hold the same cloud credentials as those of cluster %q", other)
}

// refusal returns why the cloud gives a cluster no credential of its own, if the spec asks for one and that is known before a create.
func (s CredentialSharing) refusal(ctx context.Context, rec cluster.Record, spec cluster.Spec) (string, error) {
	i := slices.IndexFunc(spec.Secrets, cluster.KubeSecret.WantsOwn)
	if i < 0 {
		return "", nil
	}
	if slices.Contains(AppliedSecrets(rec), spec.Secrets[i]) && (rec.Credential.InUse || rec.Credential.Refusal != "") {
		return rec.Credential.Refusal, nil
	}
	var user, refusal string
	issuer, err := s.issuerOf(ctx, spec, spec.Secrets[i])
	if err == nil {
		user, refusal, err = issuer.Issuer(ctx)
	}
	if rec.Credential.InUse && slices.ContainsFunc(rec.Credential.Issuers, func(i cluster.CredentialIssuer) bool { return i.User == user }) {
		refusal = "" // it keeps the one that it has
	}
	return refusal, ifPassing(err)
}

// ifPassing drops the errors of references and records that cannot be read. Other checks report these, and they must not stop another cluster.
func ifPassing(err error) error {
	if fault.Is(err, fault.Unavailable, fault.RateLimited) {
		return err
	}
	return nil
}

// credentialsIn returns the Secrets of a spec that have cloud credentials.
func credentialsIn(spec cluster.Spec) []cluster.KubeSecret {
	k := controllerOf(spec)
	return slices.DeleteFunc(slices.Clone(spec.Secrets), func(s cluster.KubeSecret) bool {
		if _, written := s.CloudCredentials(); written { // in whichever Secret
			s.Namespace, s.Name = k.Secret.Namespace, k.Secret.Name
		}
		return !k.HasCredentials(s) && (k.Secret.Name == "" || s.From != spec.Cloud.Credentials)
	})
}

// with returns the name of a cluster with which a spec would share credentials without a consent. copies selects the Secrets that get what their
// reference names. had is the record before the spec, or nil if the spec is accepted already.
func (s CredentialSharing) with(
	ctx context.Context, name string, spec cluster.Spec, copies func(cluster.KubeSecret) bool, had *cluster.Record,
) (string, error) {
	if spec.Cloud.ShareCredentials || !slices.ContainsFunc(credentialsIn(spec), copies) {
		return "", nil
	}
	others, err := s.others(ctx, name, spec.Cloud.Provider)
	if err != nil || len(others) == 0 {
		return "", err
	}
	gets, err := s.fingerprints(ctx, spec, copies)
	if err != nil || len(gets) == 0 {
		return "", err
	}
	has := gets
	if had != nil {
		if has, err = s.held(ctx, *had); err != nil {
			return "", err
		}
	}
	for _, other := range others {
		theirs, err := s.held(ctx, other)
		if err != nil {
			return "", err
		}
		for _, f := range gets {
			if slices.Contains(theirs, f) && (!other.Spec.Cloud.ShareCredentials || !slices.Contains(has, f)) {
				return other.Ref.Name, nil
			}
		}
	}
	return "", nil
}

// others returns the other clusters that Ichor keeps running on a cloud.
func (s CredentialSharing) others(ctx context.Context, name, provider string) (out []cluster.Record, _ error) {
	running := []cluster.Phase{cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseFailed}
	names, err := s.Store.Names(ctx)
	for _, other := range names {
		switch rec, _, err := s.Store.Record(ctx, other); {
		case ifPassing(err) != nil:
			return nil, err
		case err == nil && other != name && rec.Spec.Cloud.Provider == provider && slices.Contains(running, rec.Phase):
			out = append(out, rec)
		}
	}
	return out, err
}

// held returns the fingerprints of the credentials that a cluster has or may be about to get.
func (s CredentialSharing) held(ctx context.Context, rec cluster.Record) ([]string, error) {
	return s.fingerprints(ctx, rec.Spec, func(k cluster.KubeSecret) bool { return !k.WantsOwn() || !rec.Credential.InUse })
}

func (s CredentialSharing) fingerprints(ctx context.Context, spec cluster.Spec, copies func(cluster.KubeSecret) bool) (out []string, _ error) {
	for _, k := range credentialsIn(spec) {
		if !copies(k) {
			continue
		}
		f, err := s.fingerprint(ctx, spec, k)
		if err == nil {
			out = append(out, f)
		} else if ifPassing(err) != nil {
			return nil, err
		}
	}
	return out, nil
}

func (s CredentialSharing) fingerprint(ctx context.Context, spec cluster.Spec, k cluster.KubeSecret) (string, error) {
	if _, ok := k.CloudCredentials(); !ok {
		value, err := s.Secrets.Resolve(ctx, secrets.Ref(k.From))
		return cluster.Digest(bytes.TrimSpace(value.Reveal())), err
	}
	issuer, err := s.issuerOf(ctx, spec, k)
	if err != nil {
		return "", err
	}
	return issuer.Fingerprint()
}

func (s CredentialSharing) issuerOf(ctx context.Context, spec cluster.Spec, k cluster.KubeSecret) (cloud.CredentialIssuer, error) {
	spec.Cloud.Credentials, _ = k.CloudCredentials()
	issuer, _, err := OpenAs[cloud.CredentialIssuer](ctx, s.Clouds, spec.Cloud, "creates no credentials")
	return issuer, err
}
