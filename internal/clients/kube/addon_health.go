package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// AddonHealth returns the objects of an addon that are not healthy: workloads without all their pods, Jobs that have failed,
// Services without the load balancer that they ask for, APIs that are not served, and objects whose own controller says so. An
// object that is gone is not healthy, except for Jobs, which may be deleted after their end. Errors: Invalid as of Decode; others when the
// API does not answer.
func (h *Health) AddonHealth(ctx context.Context, name string, manifest []byte) ([]cluster.ObjectProblem, error) {
	objects, err := Decode("of addon "+name, manifest)
	if err != nil {
		return nil, err
	}
	away, err := h.nodes.notReady(ctx)
	if err != nil {
		return nil, err
	}
	var out []cluster.ObjectProblem
	for _, obj := range objects {
		if !hasHealth(obj) {
			continue
		}
		op := "read " + describe(obj.GetKind(), obj.GetNamespace(), obj.GetName())
		resource, err := h.manifests.resource(obj)
		if meta.IsNoMatchError(err) {
			out = append(out, problemOf(obj, "its kind is not served"))
			continue
		}
		if err != nil {
			return nil, APIError(op, err)
		}
		live, err := resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			if obj.GetKind() != "Job" {
				out = append(out, problemOf(obj, "it does not exist"))
			}
			continue
		}
		if err != nil {
			return nil, APIError(op, err)
		}
		why, selector := unhealthy(live, away)
		if why == "" {
			continue
		}
		if selector != nil {
			pods, err := h.all.CoreV1().Pods(live.GetNamespace()).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(selector)})
			if err != nil {
				return nil, APIError(op, err)
			}
			why = strings.TrimSuffix(why+": "+cmp.Or(podProblem(pods.Items), h.refusedPod(ctx, live)), ": ")
		}
		out = append(out, problemOf(live, why))
	}
	return out, nil
}

// builtInGroups have only objects whose existence is enough, except for the workloads.
var builtInGroups = []string{
	"", "admissionregistration.k8s.io", "autoscaling", "batch", "networking.k8s.io", "policy", "rbac.authorization.k8s.io",
	"storage.k8s.io",
}

func hasHealth(obj *unstructured.Unstructured) bool {
	return !slices.Contains(builtInGroups, obj.GroupVersionKind().Group) || obj.GetKind() == "Job" || needsBalancer(obj)
}

// needsBalancer reports whether an object is a Service that gets its address from the cloud.
func needsBalancer(obj *unstructured.Unstructured) bool {
	kind, _, _ := unstructured.NestedString(obj.Object, "spec", "type")
	return obj.GetKind() == "Service" && kind == string(corev1.ServiceTypeLoadBalancer)
}

// unhealthy returns what is wrong with an object, and the selector of its pods if it is a workload.
func unhealthy(live *unstructured.Unstructured, away int32) (why string, pods *metav1.LabelSelector) {
	into := func(typed any) bool {
		return runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, typed) == nil
	}
	if live.GroupVersionKind().Group == appsv1.GroupName {
		switch live.GetKind() {
		case "Deployment":
			if d := new(appsv1.Deployment); into(d) {
				return deploymentLacks(d), d.Spec.Selector
			}
		case "DaemonSet":
			if d := new(appsv1.DaemonSet); into(d) {
				return daemonSetLacks(d, away), d.Spec.Selector
			}
		case "StatefulSet":
			if s := new(appsv1.StatefulSet); into(s) {
				return statefulSetLacks(s), s.Spec.Selector
			}
		}
	}
	if l := new(coordinationv1.Lease); live.GetKind() == "Lease" && live.GetName() == Tunnel && into(l) {
		return tunnelLacks(l, time.Now()), nil
	}
	if addresses, _, _ := unstructured.NestedSlice(live.Object, "status", "loadBalancer", "ingress"); needsBalancer(live) && len(addresses) == 0 {
		return "it has no load balancer yet, which a controller of the cloud creates", nil
	}
	for _, c := range conditionsOf(live) {
		if c.status == "False" && slices.Contains([]string{"Ready", "Available", "Established"}, c.kind) ||
			c.status == "True" && c.kind == "Failed" && live.GetKind() == "Job" {
			return cmp.Or(c.text(), "it is not "+c.kind), nil
		}
	}
	return "", nil
}

// podProblem returns why the first pod that has a problem does not run; empty if none says so.
func podProblem(pods []corev1.Pod) string {
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	for i := range pods {
		p := &pods[i]
		for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			w := s.State.Waiting
			if w != nil && w.Reason != "ContainerCreating" && w.Reason != "PodInitializing" {
				return fmt.Sprintf("pod %s: %s", p.Name, condition{reason: w.Reason, message: w.Message}.text())
			}
		}
		for _, c := range p.Status.Conditions {
			if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
				return fmt.Sprintf("pod %s: %s", p.Name, condition{reason: c.Reason, message: c.Message}.text())
			}
		}
	}
	return ""
}

// refusedPod returns why the API server refuses the pods of a workload, as Pod Security does; empty if that is not known.
func (h *Health) refusedPod(ctx context.Context, live *unstructured.Unstructured) string {
	for _, state := range conditionsOf(live) { // of a Deployment, whose ReplicaSet has the events
		if state.kind == "ReplicaFailure" && state.status == "True" {
			return state.message
		}
	}
	which := metav1.ListOptions{FieldSelector: "reason=FailedCreate,involvedObject.uid=" + string(live.GetUID()), Limit: 1}
	if events, err := h.all.CoreV1().Events(live.GetNamespace()).List(ctx, which); err == nil && len(events.Items) > 0 {
		return events.Items[0].Message
	}
	return ""
}

// problemOf names an object with its problem, and with the command that shows more.
func problemOf(obj *unstructured.Unstructured, why string) cluster.ObjectProblem {
	return cluster.ObjectProblem{Object: describe(obj.GetKind(), obj.GetNamespace(), obj.GetName()), Problem: why, Command: remedy.Describe(Named(obj))}
}

// Named returns an object as kubectl names it.
func Named(obj *unstructured.Unstructured) remedy.Object {
	kind := strings.ToLower(obj.GetKind())
	if group := obj.GroupVersionKind().Group; group != "" && group != appsv1.GroupName {
		kind += "." + group
	}
	return remedy.Object{Namespace: obj.GetNamespace(), Type: kind, Name: obj.GetName()}
}

// condition is one of an object's status.
type condition struct{ kind, status, reason, message string }

func (c condition) text() string { return strings.Trim(c.reason+": "+c.message, ": ") }

func conditionsOf(live *unstructured.Unstructured) []condition {
	list, _, _ := unstructured.NestedSlice(live.Object, "status", "conditions")
	var out []condition
	for _, item := range list {
		c, _ := item.(map[string]any)
		text := func(key string) string { s, _ := c[key].(string); return s }
		out = append(out, condition{text("type"), text("status"), text("reason"), text("message")})
	}
	return out
}
