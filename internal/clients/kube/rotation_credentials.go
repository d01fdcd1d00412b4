package kube

import (
	"context"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Accepts reports whether the API server authenticates a client with a credential of a secret: a bootstrap token, or for the aggregator's
// authority a certificate with its key, as PEM. It is false only if the API server has answered so.
func (r Rotation) Accepts(ctx context.Context, name cluster.SecretName, credential secrets.Value) (bool, error) {
	op := "try a credential of " + string(name)
	config := rest.AnonymousClientConfig(r.config)
	if name == cluster.BootstrapToken {
		config.BearerToken = string(credential.Reveal())
	} else {
		config.CertData, config.KeyData = credential.Reveal(), credential.Reveal()
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return noRetries{next} })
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
	return false, apiError(op, err)
}
