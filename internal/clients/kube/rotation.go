package kube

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
)

// Rotation does what a cluster's objects need while one of its own secrets is replaced.
type Rotation struct {
	all      kubernetes.Interface
	rest     rest.Interface
	metadata metadata.Interface
	config   *rest.Config
}

// NewRotation makes one from a client. Error: Internal.
func NewRotation(c *Client) (Rotation, error) {
	objects, err := metadata.NewForConfig(metadata.ConfigFor(c.config))
	if err != nil {
		return Rotation{}, fault.New(fault.Internal, "open the Kubernetes API", "its configuration cannot be used")
	}
	return Rotation{all: c.all, rest: c.rest, metadata: objects, config: c.config}, nil
}

// rootCA is the ConfigMap, in each namespace, with the authority that pods trust. The controller manager keeps it up to date.
const rootCA = "kube-root-ca.crt"

// mostNamed limits the names in an error.
const mostNamed = 5

// RootPublished returns nil when pods of every namespace are given an authority, as a PEM block. Error: NotYet, with the
// namespaces that lack it.
func (r Rotation) RootPublished(ctx context.Context, authority []byte) error {
	const op = "read the CA that pods trust"
	spaces, err := r.all.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	if err != nil {
		return apiError(op, err)
	}
	maps, err := r.all.CoreV1().ConfigMaps(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + rootCA})
	if err != nil {
		return apiError(op, err)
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
func (r Rotation) KubeletHeartbeat(ctx context.Context, node string) (time.Time, error) {
	lease, err := r.all.CoordinationV1().Leases(corev1.NamespaceNodeLease).Get(ctx, node, metav1.GetOptions{})
	if err := apiError("read the Lease of "+node, err); err != nil && !fault.Is(err, fault.NotFound) {
		return time.Time{}, err
	}
	if err != nil || lease.Spec.RenewTime == nil {
		return time.Time{}, nil //nolint:nilerr // it has none
	}
	return lease.Spec.RenewTime.Time, nil
}
