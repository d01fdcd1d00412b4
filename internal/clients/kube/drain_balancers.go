package kube

import (
	"cmp"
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
// (k8s.io/cloud-provider, controllers/service/controller.go). The Cluster Autoscaler's taint causes no update there. It only fails the health
// check of kube-proxy, which few load balancers ask.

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
// nothing. The node stays in them, or returns, while no other could take its traffic. maxWait is that of live.Drain.
func (dr *Drainer) leaveBalancers(ctx context.Context, n *corev1.Node, maxWait time.Duration) (waits string, err error) {
	const whole = balancerJoinTime + balancerLeaveTime
	since, own := excludedSince(n)
	if isExcluded(n) && !own || !mayExclude(n) {
		return "", nil
	}
	ready, maxWait := readiness(n) == corev1.ConditionTrue, cmp.Or(maxWait, whole)
	other, err := dr.otherBackend(ctx, n)
	switch {
	case apierrors.IsForbidden(err), apierrors.IsNotFound(err): // a standalone group may lack the right, or its cluster the API
		return "", nil
	case err != nil:
		return "", APIError("read the load balancers of node "+n.Name, err)
	case other == nil && own:
		return "", dr.nodes.changeNode(ctx, "put node "+n.Name+" back into load balancers", n.Name, func(n *corev1.Node) (*nodeChange, error) {
			return (&nodeChange{annotations: map[string]any{}}).include(n), nil
		})
	case other == nil:
		return "", nil
	case own:
	case !ready || dr.getsTraffic(other):
		since = dr.now()
		err = dr.exclude(ctx, n.Name, since)
	case maxWait >= whole:
		return "load balancers begin to send traffic to " + other.Name, nil
	}
	if err != nil || !ready || !dr.isRecent(since, min(balancerLeaveTime, maxWait)) {
		return "", err
	}
	return "load balancers stop sending traffic to it", nil
}

func (dr *Drainer) exclude(ctx context.Context, name string, now time.Time) error {
	return dr.nodes.changeNode(ctx, "take node "+name+" out of load balancers", name, func(n *corev1.Node) (*nodeChange, error) {
		if isExcluded(n) || !mayExclude(n) {
			return nil, nil
		}
		return &nodeChange{labels: map[string]any{corev1.LabelNodeExcludeBalancers: excludedPrefix + strconv.FormatInt(now.Unix(), 10)}}, nil
	})
}

func isExcluded(n *corev1.Node) bool {
	_, labelled := n.Labels[corev1.LabelNodeExcludeBalancers]
	return labelled
}

// mayExclude reports whether a node has a mark whose removal also removes the label. A drain that has not noticed its cancellation finds none.
func mayExclude(n *corev1.Node) bool { return n.Annotations[AnnotationHeld] != "" || isBeingDeleted(n) }

// excludedSince returns when a drain has set the label; false if none has.
func excludedSince(n *corev1.Node) (time.Time, bool) {
	text, own := strings.CutPrefix(n.Labels[corev1.LabelNodeExcludeBalancers], excludedPrefix)
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0), own && err == nil
}

// afterDrain adds to a change what returns a drained node to service.
func (c *nodeChange) afterDrain(n *corev1.Node) *nodeChange {
	if c.annotations == nil {
		c.annotations = map[string]any{}
	}
	c.annotations[AnnotationDrain] = nil
	return c.include(n)
}

// include adds to a change what puts a node back into load balancers. A label that others have set stays.
func (c *nodeChange) include(n *corev1.Node) *nodeChange {
	if _, own := excludedSince(n); own {
		c.labels = map[string]any{corev1.LabelNodeExcludeBalancers: nil}
		c.annotations[AnnotationBalanced] = time.Now().UTC().Format(time.RFC3339)
	}
	return c
}

// isRecent reports whether a time is less than d away. It is from another clock, which may be ahead.
func (dr *Drainer) isRecent(t time.Time, d time.Duration) bool { return dr.now().Sub(t).Abs() < d }

// getsTraffic reports whether load balancers have had the time to add a node.
func (dr *Drainer) getsTraffic(n *corev1.Node) bool {
	returned, _ := time.Parse(time.RFC3339, n.Annotations[AnnotationBalanced]) // else it is long ago
	return !dr.isRecent(returned, balancerJoinTime) && !slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && dr.isRecent(c.LastTransitionTime.Time, balancerJoinTime)
	})
}

// isBackend reports whether load balancers have a node, and can go on using it. Of two that are drained together, neither relies on the other.
func isBackend(n *corev1.Node) bool {
	drained := n.Spec.Unschedulable && mayExclude(n)
	return !isExcluded(n) && !drained && n.DeletionTimestamp == nil && readiness(n) == corev1.ConditionTrue &&
		!slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == cluster.AutoscalerTaint })
}

// otherBackend returns a node that can take the traffic of one, if possible one that gets traffic already. There is none without a load
// balancer, or if a Service needs that node. Errors are those of client-go.
func (dr *Drainer) otherBackend(ctx context.Context, n *corev1.Node) (other *corev1.Node, err error) {
	services, some, err := dr.balancedServices(ctx)
	if err != nil || !some {
		return nil, err
	}
	for i := range services {
		if needs, err := dr.needsNode(ctx, &services[i], n.Name); err != nil || needs {
			return nil, err
		}
	}
	// Each round of each drain asks, so it reads no more nodes than it needs.
	for page := (metav1.ListOptions{Limit: 10, LabelSelector: "!" + corev1.LabelNodeExcludeBalancers}); ; {
		list, err := dr.all.CoreV1().Nodes().List(ctx, page)
		if err != nil {
			return nil, err
		}
		for i := range list.Items {
			if o := &list.Items[i]; o.Name != n.Name && isBackend(o) {
				if other = o; dr.getsTraffic(o) {
					return o, nil
				}
			}
		}
		if page.Continue = list.Continue; page.Continue == "" {
			return other, nil
		}
	}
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

// needsNode reports whether only one node answers for a Service. With local traffic, only those with one of its ready pods do, and a budget
// may keep the last pod on a drained node for long.
func (dr *Drainer) needsNode(ctx context.Context, s *corev1.Service, name string) (bool, error) {
	if s.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
		return false, nil
	}
	list, err := dr.all.DiscoveryV1().EndpointSlices(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + s.Name})
	if err != nil {
		return false, err
	}
	var serving []string
	for _, slice := range list.Items {
		for _, e := range slice.Endpoints {
			if e.NodeName != nil && (e.Conditions.Ready == nil || *e.Conditions.Ready) {
				serving = append(serving, *e.NodeName)
			}
		}
	}
	if !slices.Contains(serving, name) {
		return false, nil
	}
	for _, other := range slices.DeleteFunc(serving, func(o string) bool { return o == name }) {
		switch o, err := dr.all.CoreV1().Nodes().Get(ctx, other, metav1.GetOptions{}); {
		case apierrors.IsNotFound(err):
		case err != nil || isBackend(o):
			return false, err
		}
	}
	return true, nil
}
