package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// SystemPods returns the static pods of a node, and its pods of DaemonSets that are in kube-system or have one of
// Kubernetes' own priority classes. A DaemonSet without a pod on the node has an entry, too, while it lacks a pod on
// any node: a node's shutdown ends its pods, and their controller replaces them.
func (h *Health) SystemPods(ctx context.Context, node string) ([]live.SystemPod, error) {
	op := "list the system pods of node " + node
	onNode := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String()}
	pods, err := h.all.CoreV1().Pods(metav1.NamespaceAll).List(ctx, onNode)
	if err != nil {
		return nil, APIError(op, err)
	}
	sets, err := h.all.AppsV1().DaemonSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	var out []live.SystemPod
	for i := range pods.Items {
		if p := &pods.Items[i]; p.Namespace == metav1.NamespaceSystem && p.Annotations[corev1.MirrorPodAnnotationKey] != "" {
			pod := systemPod(strings.TrimSuffix(p.Name, "-"+node), p)
			pod.Static = true
			out = append(out, pod)
		}
	}
	for i := range sets.Items {
		d := &sets.Items[i]
		if d.DeletionTimestamp != nil || d.Namespace != metav1.NamespaceSystem && !strings.HasPrefix(d.Spec.Template.Spec.PriorityClassName, "system-") {
			continue
		}
		of, before := "DaemonSet "+d.Namespace+"/"+d.Name, len(out)
		for j := range pods.Items {
			if p := &pods.Items[j]; metav1.IsControlledBy(p, d) {
				out = append(out, systemPod(of, p))
			}
		}
		if len(out) == before && (d.Status.ObservedGeneration < d.Generation || d.Status.CurrentNumberScheduled < d.Status.DesiredNumberScheduled) {
			out = append(out, live.SystemPod{Of: of, Lacks: "has no pod here, and has not scheduled all of its pods"})
		}
	}
	return out, nil
}

func systemPod(of string, p *corev1.Pod) live.SystemPod {
	out := live.SystemPod{Of: of, Annotations: p.Annotations}
	why := p.Status.Reason
	for _, c := range p.Status.ContainerStatuses {
		if c.State.Waiting != nil {
			why = c.State.Waiting.Reason
		}
		if t := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated); t != nil {
			if out.Exit = fmt.Sprint("exit code ", t.ExitCode); t.Reason != "" && t.Reason != "Error" {
				out.Exit += ", " + t.Reason
			}
		}
		if r := c.State.Running; r != nil && (out.Started.IsZero() || r.StartedAt.Time.Before(out.Started)) {
			out.Started = r.StartedAt.Time
		}
	}
	switch {
	case p.DeletionTimestamp != nil:
		out.Lacks = "is being replaced"
	case !slices.ContainsFunc(p.Status.Conditions, func(s corev1.PodCondition) bool { return s.Type == corev1.PodReady && s.Status == corev1.ConditionTrue }):
		out.Lacks = "is not ready (" + cmp.Or(why, string(p.Status.Phase)) + ")"
	}
	return out
}
