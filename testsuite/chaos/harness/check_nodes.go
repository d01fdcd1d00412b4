package harness

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// uninitialized is the taint of a node until a cloud controller has seen it.
const uninitialized = "node.cloudprovider.kubernetes.io/uninitialized"

// Kube is a client of the cluster's own API. Only the credentials are the product's.
func (h *Harness) Kube(ctx context.Context) (kubernetes.Interface, error) {
	st, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(h.dir, "store")})
	if err != nil {
		return nil, err
	}
	rec, _, err := st.Record(ctx, Cluster)
	if err != nil {
		return nil, err
	}
	bundle, err := st.GetObject(ctx, rec.Pinned.Bundle)
	if err != nil {
		return nil, err
	}
	if err := st.Close(); err != nil {
		return nil, err
	}
	kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: bundle, Cluster: rec.Ref.Name, TTL: time.Hour, Now: time.Now()}, rec.Endpoint)
	if err != nil {
		return nil, err
	}
	rest, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig.Reveal())
	if err != nil {
		return nil, err
	}
	rest.Timeout = 20 * time.Second
	return kubernetes.NewForConfig(rest)
}

// nodes returns an error unless the cluster's own API has exactly one ready node for
// each machine of the account.
func (h *Harness) nodes(ctx context.Context, s State) error {
	api, err := h.Kube(ctx)
	if err != nil {
		return err
	}
	list, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	var have, want []string
	for _, n := range list.Items {
		have = append(have, n.Name+" "+n.Spec.ProviderID+" "+nodeState(n))
	}
	for _, v := range s.Machines() {
		want = append(want, v.Name+" "+h.Home.ProviderID(v)+" ready")
	}
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		return promise.NoSurplus.If(len(have) > len(want)).Broken("nodes:\n    %s\n  want\n    %s", strings.Join(have, "\n    "), strings.Join(want, "\n    "))
	}
	return nil
}

func nodeState(n corev1.Node) string {
	if slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == uninitialized }) {
		return "uninitialized"
	}
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
			return "ready"
		}
	}
	return "not ready"
}
