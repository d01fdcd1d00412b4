package rotation

import (
	"bytes"
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ReplaceExtensionTrust returns nil when extension API servers are told to accept the current authority and not the former one, both as PEM. It
// deletes a list that has the former one, so no API server may accept that any more. Error: NotYet until the API servers have written a new list.
func (r Client) ReplaceExtensionTrust(ctx context.Context, former, current []byte) error {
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
	if err := kube.APIError(op, err); err != nil && !fault.Is(err, fault.NotFound, fault.Conflict) {
		return err
	}
	return fault.New(fault.NotYet, op, "the API servers have not yet rewritten it with only the new CA")
}

// DeleteBootstrapToken deletes the Secret of a bootstrap token, and returns the names of those that are neither this nor the current one. API
// servers remember a token for ten seconds.
func (r Client) DeleteBootstrapToken(ctx context.Context, former, current secrets.Value) ([]string, error) {
	const op = "delete the old bootstrap token"
	all := r.metadata.Resource(secretsResource).Namespace(metav1.NamespaceSystem)
	if err := kube.APIError(op, all.Delete(ctx, tokenSecret(former), metav1.DeleteOptions{})); err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	list, err := all.List(ctx, metav1.ListOptions{FieldSelector: "type=" + string(corev1.SecretTypeBootstrapToken)})
	if err != nil {
		return nil, kube.APIError(op, err)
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
func (r Client) Revoke(ctx context.Context, revoked cluster.Revoked) error {
	var errs []error
	deleted := func(what string, err error) {
		if err := kube.APIError("delete "+what, err); !fault.Is(err, fault.NotFound) {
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

// Accepts reports whether the API server authenticates a client with a credential of a secret: a bootstrap token, or for the aggregator's
// authority a certificate with its key, as PEM. It is false only if the API server has answered so.
func (r Client) Accepts(ctx context.Context, name cluster.SecretName, credential secrets.Value) (bool, error) {
	op := "try a credential of " + string(name)
	config := rest.AnonymousClientConfig(r.config)
	if name == cluster.BootstrapToken {
		config.BearerToken = string(credential.Reveal())
	} else {
		config.CertData, config.KeyData = credential.Reveal(), credential.Reveal()
	}
	config.Wrap(kube.NoRetries)
	all, err := kubernetes.NewForConfig(config)
	if err != nil {
		return false, fault.New(fault.Internal, op, "it cannot be used")
	}
	// The aggregator names the user for whom it asks. This one has no permissions, and the answer is the same without them.
	err = all.CoreV1().RESTClient().Get().AbsPath("/api").SetHeader("X-Remote-User", "ichor:rotation").Do(ctx).Error()
	switch {
	case err == nil || apierrors.IsForbidden(err):
		return true, nil
	case apierrors.IsUnauthorized(err):
		return false, nil
	}
	return false, kube.APIError(op, err)
}
