package kube

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The controllers of load balancers ignore a cordon. They obey the label corev1.LabelNodeExcludeBalancers, also if that leaves them no node
// (k8s.io/cloud-provider, controllers/service/controller.go).

const (
	// excludedPrefix and the Unix time are the value with which a drain sets that label. Any value but a false one excludes a node.
	excludedPrefix = "ichor-"
	// AnnotationBalanced is when Ichor last removed that label, in RFC 3339.
	AnnotationBalanced = "ichor.dev/load-balanced-since"

	// balancerLeaveTime is how long a controller and its cloud get to remove a node. Neither reports that in the cluster.
	balancerLeaveTime = 20 * time.Second
	// balancerJoinTime is how long they get to add one, and to see it pass their health checks.
	balancerJoinTime = time.Minute
)

// leaveBalancers takes a node out of the load balancers of Services and Ingresses, and returns what evictions have to wait for; empty for
// nothing. The node stays in them while no other could take its traffic. An urgent drain does not wait until one can.
func (dr *Drainer) leaveBalancers(ctx context.Context, n *corev1.Node, urgent bool) (waits string, err error) {
	const leaves = "load balancers stop sending traffic to it"
	if _, labelled := n.Labels[corev1.LabelNodeExcludeBalancers]; labelled || !mayExclude(n) {
		if since, own := excludedSince(n); own && dr.isRecent(since, balancerLeaveTime) && readiness(n) == corev1.ConditionTrue {
			return leaves, nil
		}
		return "", nil
	}
	others, err := dr.otherBackends(ctx, n)
	switch {
	case apierrors.IsForbidden(err): // the role of a standalone group may be older than this step
		return "", nil
	case err != nil || len(others) == 0:
		return "", APIError("read the load balancers of node "+n.Name, err)
	case readiness(n) == corev1.ConditionTrue && !slices.ContainsFunc(others, dr.getsTraffic):
		if urgent {
			return "", nil
		}
		return "load balancers begin to send traffic to " + others[0].Name, nil
	}
	err = dr.nodes.changeNode(ctx, "take node "+n.Name+" out of load balancers", n.Name, func(n *corev1.Node) (*nodeChange, error) {
		if _, labelled := n.Labels[corev1.LabelNodeExcludeBalancers]; labelled || !mayExclude(n) {
			return nil, nil
		}
		return &nodeChange{labels: map[string]any{corev1.LabelNodeExcludeBalancers: excludedPrefix + strconv.FormatInt(dr.now().Unix(), 10)}}, nil
	})
	if readiness(n) != corev1.ConditionTrue {
		return "", err
	}
	return leaves, err
}

// mayExclude reports whether a node has a mark whose removal also removes the label. A drain that has not noticed its cancellation finds none.
func mayExclude(n *corev1.Node) bool { return n.Annotations[AnnotationHeld] != "" || isBeingDeleted(n) }

// excludedSince returns when a drain has set the label; false if none has.
func excludedSince(n *corev1.Node) (time.Time, bool) {
	text, own := strings.CutPrefix(n.Labels[corev1.LabelNodeExcludeBalancers], excludedPrefix)
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0), own && err == nil
}

// afterDrain adds to a change what returns a drained node to service. A label that others have set stays.
func (c *nodeChange) afterDrain(n *corev1.Node) *nodeChange {
	if c.annotations == nil {
		c.annotations = map[string]any{}
	}
	c.annotations[AnnotationDrain] = nil
	if _, own := excludedSince(n); own {
		c.labels = map[string]any{corev1.LabelNodeExcludeBalancers: nil}
		c.annotations[AnnotationBalanced] = time.Now().UTC().Format(time.RFC3339)
	}
	return c
}

// isRecent reports whether a time is less than d away. It is from another clock, which may be ahead.
func (dr *Drainer) isRecent(t time.Time, d time.Duration) bool { return dr.now().Sub(t).Abs() < d }

// getsTraffic reports whether load balancers have had the time to add a node.
func (dr *Drainer) getsTraffic(n corev1.Node) bool {
	returned, _ := time.Parse(time.RFC3339, n.Annotations[AnnotationBalanced]) // else it is long ago
	return !dr.isRecent(returned, balancerJoinTime) && !slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && dr.isRecent(c.LastTransitionTime.Time, balancerJoinTime)
	})
}

// isBackend reports whether load balancers have a node, and can go on using it. Of two that are drained together, neither relies on the other.
func isBackend(n *corev1.Node) bool {
	_, excluded := n.Labels[corev1.LabelNodeExcludeBalancers]
	drained := n.Spec.Unschedulable && mayExclude(n)
	return !excluded && !drained && n.DeletionTimestamp == nil && readiness(n) == corev1.ConditionTrue &&
		!slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == cluster.AutoscalerTaint })
}

// otherBackends returns the nodes that can take the traffic of one. There are none without a load balancer, or if a Service needs that node.
// Errors are those of client-go.
func (dr *Drainer) otherBackends(ctx context.Context, n *corev1.Node) ([]corev1.Node, error) {
	services, some, err := dr.balancedServices(ctx)
	if err != nil || !some {
		return nil, err
	}
	nodes, err := dr.all.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(nodes.Items, func(o corev1.Node) bool { return o.Name == n.Name || !isBackend(&o) })
	for _, s := range services {
		if s.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
			continue
		}
		// Only nodes with one of its pods answer for such a Service, and a budget may keep the last pod here for long.
		serving, err := dr.nodesOfEndpoints(ctx, &s)
		if err != nil || serving[n.Name] && !slices.ContainsFunc(others, func(o corev1.Node) bool { return serving[o.Name] }) {
			return nil, err
		}
	}
	return others, nil
}

// balancedServices reports whether a load balancer sends traffic to nodes, and returns the Services to which one may.
func (dr *Drainer) balancedServices(ctx context.Context) (services []corev1.Service, some bool, err error) {
	cached := metav1.ListOptions{ResourceVersion: "0"}
	list, err := dr.all.CoreV1().Services("").List(ctx, metav1.ListOptions{ResourceVersion: "0", FieldSelector: "spec.type!=ClusterIP"})
	if apierrors.IsBadRequest(err) { // Kubernetes before 1.31 lacks that selector
		list, err = dr.all.CoreV1().Services("").List(ctx, cached)
	}
	if err != nil {
		return nil, false, err
	}
	var nodePorts []corev1.Service
	for _, s := range list.Items {
		if s.Spec.Type == corev1.ServiceTypeNodePort {
			nodePorts = append(nodePorts, s)
		} else if len(s.Status.LoadBalancer.Ingress) > 0 {
			services = append(services, s)
		}
	}
	if len(nodePorts) == 0 {
		return services, len(services) > 0, nil
	}
	// An Ingress with a load balancer of its own, such as an ALB, has that one's host name, and reaches its Services at their node ports.
	ingresses, err := dr.all.NetworkingV1().Ingresses("").List(ctx, cached)
	if err != nil {
		return nil, false, err
	}
	for _, i := range ingresses.Items {
		if slices.ContainsFunc(i.Status.LoadBalancer.Ingress, func(b networkingv1.IngressLoadBalancerIngress) bool { return b.Hostname != "" }) {
			return append(services, nodePorts...), true, nil
		}
	}
	return services, len(services) > 0, nil
}

// nodesOfEndpoints returns the names of the nodes that have a ready pod of a Service.
func (dr *Drainer) nodesOfEndpoints(ctx context.Context, s *corev1.Service) (map[string]bool, error) {
	list, err := dr.all.DiscoveryV1().EndpointSlices(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + s.Name})
	if err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, slice := range list.Items {
		for _, e := range slice.Endpoints {
			if e.NodeName != nil && (e.Conditions.Ready == nil || *e.Conditions.Ready) {
				out[*e.NodeName] = true
			}
		}
	}
	return out, nil
}
