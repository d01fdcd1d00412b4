package kube

import (
	"bytes"
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/fault"
)

// extensionTrust is the ConfigMap in kube-system with the authorities whose clients extension API servers accept. Each API server adds its own,
// also when the ConfigMap is gone, and removes only expired ones (Kubernetes' controller clusterauthenticationtrust).
const extensionTrust = "extension-apiserver-authentication"

// ReplaceExtensionTrust returns nil when extension API servers are told to accept the current authority and not the former one, both as PEM. It
// deletes a list that has the former one, so no API server may accept that any more. Error: NotYet until the API servers have written a new list.
func (r Rotation) ReplaceExtensionTrust(ctx context.Context, former, current []byte) error {
	const op = "renew ConfigMap kube-system/" + extensionTrust
	maps := r.all.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	m, err := maps.Get(ctx, extensionTrust, metav1.GetOptions{})
	if err == nil {
		trusted := []byte(m.Data["client-ca-file"] + m.Data["requestheader-client-ca-file"])
		switch {
		case bytes.Contains(trusted, bytes.TrimSpace(former)):
			err = maps.Delete(ctx, extensionTrust, *metav1.NewPreconditionDeleteOptions(string(m.UID)))
		case bytes.Contains(trusted, bytes.TrimSpace(current)):
			return nil
		}
	}
	if err := apiError(op, err); err != nil && !fault.Is(err, fault.NotFound, fault.Conflict) {
		return err
	}
	return fault.New(fault.NotYet, op, "the API servers have not written it with the new authority alone")
}
