package kube

import (
	"bytes"
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ReplaceExtensionTrust returns nil when extension API servers are told to accept the current authority and not the former one, both as PEM. It
// deletes a list that has the former one, so no API server may accept that any more. Error: NotYet until the API servers have written a new list.
func (r Rotation) ReplaceExtensionTrust(ctx context.Context, former, current []byte) error {
	const op = "renew ConfigMap kube-system/" + cluster.ExtensionTrust
	maps := r.all.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	m, err := maps.Get(ctx, cluster.ExtensionTrust, metav1.GetOptions{})
	if err == nil {
		trusted := []byte(m.Data["client-ca-file"] + m.Data["requestheader-client-ca-file"])
		switch {
		case bytes.Contains(trusted, bytes.TrimSpace(former)):
			err = maps.Delete(ctx, cluster.ExtensionTrust, *metav1.NewPreconditionDeleteOptions(string(m.UID)))
		case bytes.Contains(trusted, bytes.TrimSpace(current)):
			return nil
		}
	}
	if err := apiError(op, err); err != nil && !fault.Is(err, fault.NotFound, fault.Conflict) {
		return err
	}
	return fault.New(fault.NotYet, op, "the API servers have not yet rewritten it with only the new CA")
}

// DeleteBootstrapToken deletes the Secret of a bootstrap token, and returns the names of those that are neither this nor the current one. API
// servers remember a token for ten seconds.
func (r Rotation) DeleteBootstrapToken(ctx context.Context, former, current secrets.Value) ([]string, error) {
	const op = "delete the old bootstrap token"
	all := r.metadata.Resource(secretsResource).Namespace(metav1.NamespaceSystem)
	if err := apiError(op, all.Delete(ctx, tokenSecret(former), metav1.DeleteOptions{})); err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	list, err := all.List(ctx, metav1.ListOptions{FieldSelector: "type=" + string(corev1.SecretTypeBootstrapToken)})
	if err != nil {
		return nil, apiError(op, err)
	}
	var others []string
	for _, s := range list.Items {
		if s.Name != tokenSecret(current) && s.Name != tokenSecret(former) {
			others = append(others, s.Name)
		}
	}
	return others, nil
}

// Revoke deletes the Secrets of revoked bootstrap tokens. After a revoked authority it deletes the list that extension API servers trust, which
// the API servers write again. Safe to repeat.
func (r Rotation) Revoke(ctx context.Context, revoked cluster.Revoked) error {
	var errs []error
	deleted := func(what string, err error) {
		if err := apiError("delete "+what, err); !fault.Is(err, fault.NotFound) {
			errs = append(errs, err)
		}
	}
	for _, id := range revoked.Tokens {
		name := cluster.TokenSecretPrefix + id
		deleted("Secret "+name, r.all.CoreV1().Secrets(metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{}))
	}
	if name := cluster.ExtensionTrust; revoked.Authorities {
		deleted("ConfigMap "+name, r.all.CoreV1().ConfigMaps(metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{}))
	}
	return cmp.Or(errs...)
}

// tokenSecret is the name of a bootstrap token's Secret. It has the public part of the token.
func tokenSecret(token secrets.Value) string {
	id, _, _ := bytes.Cut(token.Reveal(), []byte("."))
	return cluster.TokenSecretPrefix + string(id)
}
