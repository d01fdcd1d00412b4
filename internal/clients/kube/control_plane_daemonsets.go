package kube

import (
	"context"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// elsewhere matches all nodes but control planes, whose label is empty. The second value tells it from what people write.
var elsewhere = corev1.NodeSelectorRequirement{Key: cluster.ControlPlaneRole, Operator: corev1.NodeSelectorOpNotIn, Values: []string{"", "reserved-by-ichor"}}

// MisplacedDaemonSets returns those that PlaceDaemonSets would change, as namespace/name, and the reasons of those whose change the API
// refuses. It makes only dry runs.
func (c *Client) MisplacedDaemonSets(ctx context.Context, security *cluster.PodSecurity) (misplaced, refused []string, _ error) {
	return c.updateAffinities(ctx, security, true)
}

// PlaceDaemonSets applies all admission policies for control planes, and makes DaemonSets follow them, which restarts their pods on all nodes.
// It returns those whose change was refused, with the reason. Errors: NotYet until the policies are in force.
func (c *Client) PlaceDaemonSets(ctx context.Context, security *cluster.PodSecurity) (refused []string, err error) {
	if err = c.applyControlPlanePolicies(ctx, security, true); err == nil {
		_, refused, err = c.updateAffinities(ctx, security, false)
	}
	return refused, err
}

// updateAffinities gives elsewhere to the DaemonSets of unprivileged namespaces that tolerate control planes, and takes it from all others.
// Admission policies do neither for objects that exist.
func (c *Client) updateAffinities(ctx context.Context, security *cluster.PodSecurity, dryRun bool) (changed, refused []string, _ error) {
	covered, err := c.namespacesOf(ctx, unprivileged(security))
	if err != nil {
		return nil, nil, err
	}
	all, err := c.Clientset.AppsV1().DaemonSets("").List(ctx, metav1.ListOptions{FieldSelector: "metadata.namespace!=" + metav1.NamespaceSystem})
	if err != nil {
		return nil, nil, APIError("list DaemonSets", err)
	}
	var options metav1.UpdateOptions
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	for _, set := range all.Items {
		op, pod := "set the node affinity of "+describe("DaemonSet", set.Namespace, set.Name), &set.Spec.Template.Spec
		wanted := slices.Contains(covered, set.Namespace) && slices.ContainsFunc(pod.Tolerations, toleratesControlPlanes)
		if !setElsewhere(pod, wanted) {
			continue
		}
		stored, err := c.Clientset.AppsV1().DaemonSets(set.Namespace).Update(ctx, &set, options)
		raced := apierrors.IsConflict(err) || err == nil && !wanted && setElsewhere(&stored.Spec.Template.Spec, false)
		switch {
		case apierrors.IsNotFound(err):
		case raced && !dryRun:
			return nil, nil, fault.New(fault.NotYet, op, "its controller or the former admission policy has changed it, too")
		case raced || err == nil:
			changed = append(changed, set.Namespace+"/"+set.Name)
		default:
			refused = append(refused, APIError(op, err).Error())
		}
	}
	return changed, refused, nil
}

func toleratesControlPlanes(t corev1.Toleration) bool {
	return (t.Key == "" || t.Key == cluster.ControlPlaneRole) && (t.Effect == "" || t.Effect == corev1.TaintEffectNoSchedule)
}

// setElsewhere adds that requirement to each term of a pod's node affinity, or removes it. It reports whether it has changed the pod.
func setElsewhere(pod *corev1.PodSpec, wanted bool) (changed bool) {
	if pod.Affinity == nil {
		pod.Affinity = &corev1.Affinity{}
	}
	if pod.Affinity.NodeAffinity == nil {
		pod.Affinity.NodeAffinity = &corev1.NodeAffinity{}
	}
	required := &pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if *required == nil {
		if wanted {
			*required = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{elsewhere}}}}
		}
		return wanted
	}
	isOurs := func(r corev1.NodeSelectorRequirement) bool { return reflect.DeepEqual(r, elsewhere) }
	isEmpty := func(t corev1.NodeSelectorTerm) bool { return len(t.MatchExpressions)+len(t.MatchFields) == 0 } // it matches no node
	terms := (*required).NodeSelectorTerms
	for i := range terms {
		switch t := &terms[i]; {
		case isEmpty(*t) || slices.ContainsFunc(t.MatchExpressions, isOurs) == wanted:
			continue
		case wanted:
			t.MatchExpressions = append(t.MatchExpressions, elsewhere)
		default:
			if t.MatchExpressions = slices.DeleteFunc(t.MatchExpressions, isOurs); isEmpty(*t) {
				*required = nil
			}
		}
		changed = true
	}
	return changed
}
