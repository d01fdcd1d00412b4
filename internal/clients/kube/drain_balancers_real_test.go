//go:build systems

package kube_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// leavesBalancers takes a node out of load balancers and back, where selectors, pages and the label's value meet a real API. The only other
// ready node is on the second page.
func leavesBalancers(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	const node, other, service = "lb-leaving", "lb-other", "balanced"
	ctx, ours := t.Context(), map[string]string{"test": service}
	nodes, services, slices := clientset.CoreV1().Nodes(), clientset.CoreV1().Services("default"), clientset.DiscoveryV1().EndpointSlices("default")
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	names := []string{node, other}
	for i := range 10 {
		names = append(names, fmt.Sprint("lb-down-", i))
	}
	for _, name := range names {
		must(nodes.Create(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: ours}}, metav1.CreateOptions{}))
	}
	defer func() {
		must(nil, nodes.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "test=" + service}))
		must(nil, services.Delete(ctx, service, metav1.DeleteOptions{}))
	}()
	must(services.Create(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: service}, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}, ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
	}}, metav1.CreateOptions{}))

	// after makes a round of a drain, once both nodes have reported as their kubelets would.
	after := func(what string, d live.Drain, excluded bool) (waits string) {
		t.Helper()
		ready := fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":%q,"lastTransitionTime":%q}]}}`,
			time.Now().UTC().Format(time.RFC3339), time.Now().Add(-time.Hour).UTC().Format(time.RFC3339))
		for _, name := range []string{node, other} {
			must(nodes.PatchStatus(ctx, name, ready))
		}
		d.Node.Name = node
		kubetest.Eventually(t, what, func() error { // Services are read from the API server's cache
			left, err := c.Drainer.DrainRound(ctx, d)
			must(nil, err)
			n, err := nodes.Get(ctx, node, metav1.GetOptions{})
			must(nil, err)
			if waits = left.Waits; strings.HasPrefix(n.Labels[corev1.LabelNodeExcludeBalancers], "ichor-") != excluded {
				return fault.New(fault.NotYet, what, "the node has the labels %v", n.Labels)
			}
			return nil
		}, fault.NotYet)
		return waits
	}
	must(nil, c.NodeObjects.HoldNode(ctx, node, "upgrade", true))
	after("no load balancer", live.Drain{}, false)

	status := []byte(`{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.1"}]}}}`)
	must(services.Patch(ctx, service, types.MergePatchType, status, metav1.PatchOptions{}, "status"))
	if waits := after("a load balancer", live.Drain{}, true); waits == "" {
		t.Error("the drain does not wait for the load balancer")
	}

	must(slices.Create(ctx, &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: service, Labels: map[string]string{discoveryv1.LabelServiceName: service}},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.244.0.9"}, NodeName: new(node)}},
	}, metav1.CreateOptions{}))
	after("it has the only pod", live.Drain{}, false)
	must(nil, slices.Delete(ctx, service, metav1.DeleteOptions{}))
	after("that pod is gone", live.Drain{}, true)

	must(nil, c.NodeObjects.ReleaseNode(ctx, node, "upgrade"))
	after("it is released", live.Drain{OnlyBalancers: true}, false)

	kubetest.Eventually(t, "cordon", func() error { _, err := c.NodeObjects.CordonNode(ctx, live.NodeID{Name: node}); return err }, fault.Conflict)
	after("the autoscaler removes it", live.Drain{OnlyBalancers: true}, true)
	must(nil, c.NodeObjects.KeepNode(ctx, node))
	after("it is kept", live.Drain{OnlyBalancers: true}, false)
}
