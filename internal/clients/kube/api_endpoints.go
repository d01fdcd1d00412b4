package kube

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// TouchAPIEndpoints changes an annotation of the EndpointSlice of the Service kubernetes, so that each kube-proxy writes the
// rules of that Service again. Errors: NotFound if the API servers publish no endpoints.
func (c *Client) TouchAPIEndpoints(ctx context.Context) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"ichor.dev/touched-at":%q}}}`, time.Now().UTC().Format(time.RFC3339Nano))
	_, err := c.all.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).
		Patch(ctx, "kubernetes", types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager})
	return apiError("annotate EndpointSlice default/kubernetes", err)
}
