//go:build systems

package kube_test

import (
	"errors"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

// touchesEndpoints checks that calls, also two at once, make a change, which is what watchers of the EndpointSlice are told of.
func touchesEndpoints(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	t.Helper()
	ctx, all := t.Context(), clientset.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault)
	if err := c.TouchAPIEndpoints(ctx); !fault.Is(err, fault.NotFound) { // this API server publishes none
		t.Errorf("without the EndpointSlice: %v", err)
	}
	last, err := all.Create(ctx, &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Name: "kubernetes"}, AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.1"}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		results := make(chan error)
		for range 2 { // at once
			go func() { results <- c.TouchAPIEndpoints(ctx) }()
		}
		if err := errors.Join(<-results, <-results); err != nil {
			t.Fatal(err)
		}
		now, err := all.Get(ctx, "kubernetes", metav1.GetOptions{})
		if err != nil || now.ResourceVersion == last.ResourceVersion || len(now.Endpoints) != 1 {
			t.Fatalf("after %v: %v, %v", last, now, err)
		}
		last = now
	}
}
