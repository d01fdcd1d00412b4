// Package rotation does what the objects of a cluster need when a secret is replaced: it encrypts Secrets again, renews tokens, revokes the
// former credentials, and restarts workloads.
package rotation

import (
	"bytes"
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

// Client is for the secrets of the cluster itself.
type Client struct {
	all      kubernetes.Interface
	metadata metadata.Interface
	config   *rest.Config
}

// New makes one from a connection. Error: Internal.
func New(c *kube.Client) (Client, error) {
	objects, err := metadata.NewForConfig(metadata.ConfigFor(c.Config))
	if err != nil {
		return Client{}, fault.New(fault.Internal, "open the Kubernetes API", "its configuration cannot be used")
	}
	return Client{all: c.Clientset, metadata: objects, config: c.Config}, nil
}

// rootCA is the ConfigMap, in each namespace, with the authority that pods trust. The controller manager keeps it up to date.
const rootCA = "kube-root-ca.crt"

// mostNamed limits the names in an error.
const mostNamed = 5

// RootPublished returns nil when pods of every namespace are given an authority, as a PEM block. Error: NotYet, with the
// namespaces that lack it.
func (r Client) RootPublished(ctx context.Context, authority []byte) error {
	const op = "read the CA that pods trust"
	spaces, err := r.all.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	if err != nil {
		return kube.APIError(op, err)
	}
	maps, err := r.all.CoreV1().ConfigMaps(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + rootCA})
	if err != nil {
		return kube.APIError(op, err)
	}
	published := map[string]bool{}
	for _, m := range maps.Items {
		published[m.Namespace] = bytes.Contains([]byte(m.Data["ca.crt"]), bytes.TrimSpace(authority))
	}
	var missing []string
	for _, n := range spaces.Items {
		if n.Status.Phase != corev1.NamespaceTerminating && !published[n.Name] {
			missing = append(missing, n.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.NotYet, op, "%d namespaces still have the previous CA: %s", len(missing), strings.Join(missing[:min(mostNamed, len(missing))], ", "))
}

// KubeletHeartbeat returns when the kubelet of a node has last renewed its Lease, by the node's clock; zero if it has none.
func (r Client) KubeletHeartbeat(ctx context.Context, node string) (time.Time, error) {
	lease, err := r.all.CoordinationV1().Leases(corev1.NamespaceNodeLease).Get(ctx, node, metav1.GetOptions{})
	if err := kube.APIError("read the Lease of "+node, err); err != nil && !fault.Is(err, fault.NotFound) {
		return time.Time{}, err
	}
	if err != nil || lease.Spec.RenewTime == nil {
		return time.Time{}, nil //nolint:nilerr // it has none
	}
	return lease.Spec.RenewTime.Time, nil
}
