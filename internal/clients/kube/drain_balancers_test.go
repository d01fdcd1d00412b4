package kube

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// balanced is a cluster whose nodes n and other have a pod each, and get the traffic of a load balancer.
type balanced struct {
	t        *testing.T
	api      *fake.Clientset
	n, other *corev1.Node
	service  *corev1.Service
	more     []runtime.Object
	options  cluster.DrainOptions
	maxWait  time.Duration
	evicted  bool
}

func withBalancer(t *testing.T, name string, set, test func(*balanced)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := &balanced{t: t, n: nodeNamed("n", corev1.ConditionTrue), other: nodeNamed("other", corev1.ConditionTrue), service: &corev1.Service{
				ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "web"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer},
				Status: corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}}},
			}}
			if set != nil {
				set(b)
			}
			b.api = fake.NewClientset(append(b.more, b.n, b.other, b.service, podOn("n", "p", "ReplicaSet"), podOn("other", "q", "ReplicaSet"))...)
			b.api.PrependReactor("create", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
				b.evicted = true
				return true, nil, nil
			})
			test(b)
		})
	})
}

func (b *balanced) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *balanced) nodes() *NodeObjects { return holding(b.api).NodeObjects }

func (b *balanced) hold(name string) {
	b.must(b.nodes().HoldNode(b.t.Context(), name, "upgrade", true))
}

// drain returns the time until the first eviction. Each round has a new client, as after a kill.
func (b *balanced) drain(name string) time.Duration {
	b.t.Helper()
	begun := time.Now()
	for b.evicted = false; time.Since(begun) < time.Hour; time.Sleep(time.Second) {
		left, err := holding(b.api).Drainer.DrainRound(b.t.Context(), live.Drain{Node: live.NodeID{Name: name}, Options: b.options, MaxWait: b.maxWait})
		if b.must(err); b.evicted == (left.Waits != "") {
			b.t.Fatalf("a pod is evicted: %t, and the drain waits for %q", b.evicted, left.Waits)
		}
		if b.evicted {
			break
		}
	}
	return time.Since(begun)
}

// label returns the value that keeps n out of load balancers, or "none".
func (b *balanced) label() string {
	n, err := b.api.CoreV1().Nodes().Get(b.t.Context(), "n", metav1.GetOptions{})
	b.must(err)
	if value, ok := n.Labels[corev1.LabelNodeExcludeBalancers]; ok {
		return value
	}
	return "none"
}

func excludedBy(value string) map[string]string {
	return map[string]string{corev1.LabelNodeExcludeBalancers: value}
}

func servedOnlyBy(nodes ...string) func(*balanced) {
	return func(b *balanced) {
		b.service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
		slice := &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "web-1", Labels: map[string]string{discoveryv1.LabelServiceName: "web"}},
			Endpoints:  []discoveryv1.Endpoint{{NodeName: new("other"), Conditions: discoveryv1.EndpointConditions{Ready: new(false)}}},
		}
		for _, name := range nodes {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{NodeName: &name})
		}
		b.more = append(b.more, slice)
	}
}

func TestNodeLeavesLoadBalancersBeforeItsDrain(t *testing.T) {
	nodePort := func(b *balanced) {
		b.service.Spec.Type, b.service.Status = corev1.ServiceTypeNodePort, corev1.ServiceStatus{}
	}
	for name, tc := range map[string]struct {
		set    func(*balanced)
		leaves bool
		waits  time.Duration
	}{
		"a Service": {nil, true, balancerLeaveTime},
		"an Ingress": {func(b *balanced) {
			nodePort(b)
			i := &networkingv1.Ingress{ObjectMeta: b.service.ObjectMeta}
			i.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{Hostname: "alb.example.com"}}
			b.more = append(b.more, i)
		}, true, balancerLeaveTime},
		"only a node port":                 {set: nodePort},
		"a Service that has none":          {set: func(b *balanced) { b.service.Status = corev1.ServiceStatus{} }},
		"the node is not ready":            {set: func(b *balanced) { b.n.Status.Conditions[0].Status = corev1.ConditionFalse }, leaves: true},
		"the node only gets a taint":       {set: func(b *balanced) { b.options.Taints = []cluster.Taint{{Key: "a", Effect: "NoExecute"}} }},
		"the other is a control plane":     {set: func(b *balanced) { b.other.Labels = excludedBy("") }},
		"the other is not ready":           {set: func(b *balanced) { b.other.Status.Conditions[0].Status = corev1.ConditionUnknown }},
		"the autoscaler removes the other": {set: func(b *balanced) { b.other.Spec.Taints = []corev1.Taint{{Key: cluster.AutoscalerTaint}} }},
		"the other is drained, too": {set: func(b *balanced) {
			b.other.Spec = corev1.NodeSpec{Unschedulable: true, Taints: []corev1.Taint{{Key: TaintDeleting, Effect: corev1.TaintEffectNoSchedule}}}
		}},
		"the other is new": {
			func(b *balanced) { b.other.Status.Conditions[0].LastTransitionTime = metav1.Now() }, true, balancerJoinTime + balancerLeaveTime,
		},
		"little time": {func(b *balanced) { b.maxWait = 5 * time.Second }, true, 5 * time.Second},
		"little time, and the other is new": {set: func(b *balanced) {
			b.maxWait, b.other.Status.Conditions[0].LastTransitionTime = time.Minute, metav1.Now()
		}},
		"local traffic to its pod alone": {set: servedOnlyBy("n")},
		"local traffic to both":          {servedOnlyBy("n", "other"), true, balancerLeaveTime},
	} {
		withBalancer(t, name, tc.set, func(b *balanced) {
			b.hold("n")
			if waited := b.drain("n"); waited != tc.waits || (b.label() != "none") != tc.leaves {
				b.t.Errorf("evictions begin after %s with the label %s, want %s and a label: %t", waited, b.label(), tc.waits, tc.leaves)
			}
		})
	}
}

// The Cluster Autoscaler has drained the node, and has left a pod.
func TestDrainedNodeOnlyLeavesLoadBalancers(t *testing.T) {
	withBalancer(t, "tainted", func(b *balanced) { b.n.Spec.Taints = []corev1.Taint{{Key: cluster.AutoscalerTaint}} }, func(b *balanced) {
		d := live.Drain{Node: live.NodeID{Name: "n"}, OnlyBalancers: true}
		_, err := b.nodes().CordonNode(b.t.Context(), d.Node)
		b.must(err)
		for _, waits := range []bool{true, false} {
			left, err := holding(b.api).Drainer.DrainRound(b.t.Context(), d)
			if b.must(err); waits != (left.Waits != "") || len(left.Pods) > 0 || b.evicted || b.label() == "none" {
				b.t.Errorf("left %+v, evicted: %t, the label is %s", left, b.evicted, b.label())
			}
			time.Sleep(balancerLeaveTime)
		}
	})
}

// Whatever returns a node to service puts it back, and leaves the label of others.
func TestNodeReturnsToLoadBalancers(t *testing.T) {
	remove := func(b *balanced) {
		_, err := b.nodes().CordonForRemoval(b.t.Context(), live.NodeID{Name: "n"})
		b.must(err)
	}
	release := func(b *balanced) { b.must(b.nodes().ReleaseNode(b.t.Context(), "n", "upgrade")) }
	for name, way := range map[string]struct{ out, back func(*balanced) }{
		"release":  {func(b *balanced) { b.hold("n") }, release},
		"uncordon": {remove, func(b *balanced) { b.must(b.nodes().UncordonNode(b.t.Context(), "n")) }},
		"keep":     {remove, func(b *balanced) { b.must(b.nodes().KeepNode(b.t.Context(), "n")) }},
	} {
		for _, before := range []string{"none", "", "true", "ichor-team"} {
			withBalancer(t, name+"/"+before, func(b *balanced) {
				if before != "none" {
					b.n.Labels = excludedBy(before)
				}
			}, func(b *balanced) {
				way.out(b)
				if waited := b.drain("n"); (waited > 0) != (before == "none") || b.label() == "none" {
					b.t.Errorf("evictions begin after %s with the label %q", waited, b.label())
				}
				way.back(b)
				if b.drain("n"); b.label() != before { // a round of a drain that was cancelled
					b.t.Errorf("the label is %q afterwards", b.label())
				}
			})
		}
	}
	withBalancer(t, "not while it is being deleted", nil, func(b *balanced) {
		b.hold("n")
		remove(b)
		b.drain("n")
		if release(b); b.label() == "none" {
			b.t.Error("the end of a hold has put it back")
		}
	})
	withBalancer(t, "when the other fails during its drain", nil, func(b *balanced) {
		b.hold("n")
		b.drain("n")
		_, err := b.api.CoreV1().Nodes().Update(b.t.Context(), nodeNamed("other", corev1.ConditionUnknown), metav1.UpdateOptions{})
		b.must(err)
		if waited := b.drain("n"); waited > 0 || b.label() != "none" {
			b.t.Errorf("evictions go on after %s with the label %q", waited, b.label())
		}
	})
	withBalancer(t, "before the next one leaves", nil, func(b *balanced) {
		b.hold("n")
		b.drain("n")
		release(b)
		b.hold("other")
		if waited := b.drain("other"); waited != balancerJoinTime+balancerLeaveTime {
			b.t.Errorf("the next node is drained after %s", waited)
		}
	})
}

func TestLoadBalancersCannotBeRead(t *testing.T) {
	for name, tc := range map[string]struct {
		answer  error
		kind    fault.Kind
		evicted bool
	}{
		"no right":    {answer: apierrors.NewForbidden(corev1.Resource("services"), "", errCannot), evicted: true},
		"no such API": {answer: apierrors.NewNotFound(corev1.Resource("services"), ""), evicted: true},
		"no answer":   {answer: apierrors.NewServiceUnavailable("starting"), kind: fault.Unavailable},
		"no selector": {answer: apierrors.NewBadRequest("field label not supported: spec.type")},
	} {
		withBalancer(t, name, nil, func(b *balanced) {
			b.api.PrependReactor("list", "services", func(a clienttesting.Action) (bool, runtime.Object, error) {
				return !a.(clienttesting.ListAction).GetListRestrictions().Fields.Empty(), nil, tc.answer
			})
			b.hold("n")
			_, err := holding(b.api).Drainer.DrainRound(b.t.Context(), live.Drain{Node: live.NodeID{Name: "n"}})
			if fault.KindOf(err) != tc.kind || b.evicted != tc.evicted {
				b.t.Errorf("a pod is evicted: %t: %v", b.evicted, err)
			}
		})
	}
}
