package kube

import (
	"context"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// annotationConfigVersion is set by Talos on its static pods: the version of the
// machine's config resource that the pod was made from.
const annotationConfigVersion = "talos.dev/config-version"

// StaticPod looks at the mirror pod of a control plane's component, for example
// "kube-apiserver". A pod that ends is not ready. Error: NotFound when the node has
// none.
func (h *Health) StaticPod(ctx context.Context, node, component string) (live.StaticPod, error) {
	op := "read the " + component + " of node " + node
	p, err := h.all.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, component+"-"+node, metav1.GetOptions{})
	if err != nil {
		return live.StaticPod{}, APIError(op, err)
	}
	if _, mirror := p.Annotations[corev1.MirrorPodAnnotationKey]; !mirror || p.Spec.NodeName != node || len(p.Spec.Containers) == 0 {
		return live.StaticPod{}, fault.New(fault.NotFound, op, "the pod of that name is not a static pod of the node")
	}
	image := p.Spec.Containers[0].Image
	if i := slices.IndexFunc(p.Spec.Containers, func(s corev1.Container) bool { return s.Name == component }); i >= 0 {
		image = p.Spec.Containers[i].Image
	}
	ready := p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(s corev1.PodCondition) bool {
		return s.Type == corev1.PodReady && s.Status == corev1.ConditionTrue
	})
	return live.StaticPod{
		Image: image, Version: cluster.ImageTag(image), Ready: ready,
		ConfigVersion: p.Annotations[annotationConfigVersion],
	}, nil
}

// autoscalerImage matches the names under which the project and distributions
// publish the Cluster Autoscaler, per architecture, too.
var autoscalerImage = regexp.MustCompile(`(^|/)cluster-autoscaler(-[a-z0-9]+)?[:@]`)

// labelVersion is what Helm charts put on their objects.
const labelVersion = "app.kubernetes.io/version"

// leadingVersion is the version in a tag. Distributions add parts that semantic versions do not
// have: "v1.35.2_vendor.1".
var leadingVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+(\.[0-9]+)?`)

// AutoscalerVersion is the version of the Cluster Autoscaler that runs in the
// cluster as a Deployment, "v1.36.0"; the lowest when there are several, empty
// when there is none or its version is not known.
func (c *Compatibility) AutoscalerVersion(ctx context.Context) (string, error) {
	var lowest *cluster.Version
	list, err := c.all.AppsV1().Deployments(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", APIError("find a cluster autoscaler", err)
	}
	for _, d := range list.Items {
		if ptr.Deref(d.Spec.Replicas, 1) == 0 {
			continue
		}
		for _, container := range d.Spec.Template.Spec.Containers {
			if !autoscalerImage.MatchString(container.Image + ":") {
				continue
			}
			found, ok := cluster.ParseVersion(leadingVersion.FindString(cluster.ImageTag(container.Image)))
			if !ok { // a tag such as "latest", or a digest only
				found, ok = cluster.ParseVersion(leadingVersion.FindString(d.Labels[labelVersion]))
			}
			if ok && (lowest == nil || found.LT(*lowest)) {
				lowest = &found
			}
		}
	}
	if lowest == nil {
		return "", nil
	}
	return "v" + lowest.String(), nil
}
