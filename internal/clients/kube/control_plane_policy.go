package kube

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

//go:embed control_plane_policy.yaml
var controlPlanePolicy []byte

// ReserveControlPlanes applies the admission policies that keep unprivileged namespaces off control planes; with nil it deletes them. It
// restarts no pod, so it leaves the mutating one to PlaceDaemonSets while there are MisplacedDaemonSets: any update of these would restart
// theirs. Errors: NotYet until the policies are in force.
func (c *Client) ReserveControlPlanes(ctx context.Context, security *cluster.PodSecurity) error {
	misplaced, _, err := c.MisplacedDaemonSets(ctx, security)
	if err != nil {
		return err
	}
	return c.applyControlPlanePolicies(ctx, security, len(misplaced) == 0)
}

// applyControlPlanePolicies applies the mutating one only with mutates, and if the API serves its kind: by default from Kubernetes 1.36 on.
func (c *Client) applyControlPlanePolicies(ctx context.Context, security *cluster.PodSecurity, mutates bool) error {
	selector := unprivileged(security)
	text, _ := json.Marshal(selector) // it has only strings
	objects, err := Decode("of the policy for control planes", bytes.ReplaceAll(controlPlanePolicy, []byte("UNPRIVILEGED"), text))
	if err != nil {
		return err
	}
	for _, obj := range objects {
		op := "change " + describe(obj.GetKind(), "", obj.GetName())
		switch err = preferVersion(c.Manifests, obj); {
		case meta.IsNoMatchError(err):
			mutates, err = false, nil
		case err != nil:
			err = APIError(op, err)
		case security == nil:
			err = APIError(op, deleteNamed(ctx, c.Manifests, obj))
		case mutates || strings.HasPrefix(obj.GetKind(), "Validating"):
			err = c.Manifests.ApplyObject(ctx, obj, FieldManager)
		}
		if err != nil {
			return err
		}
	}
	if !mutates || security == nil {
		return nil
	}
	covered, err := c.namespacesOf(ctx, selector)
	if err == nil && slices.Contains(covered, corev1.NamespaceNodeLease) && c.leavesProbeAlone(ctx) {
		return fault.New(fault.NotYet, "keep DaemonSets off control planes", "the admission policy is not in force")
	}
	return err
}

// unprivileged selects the namespaces to which the policies apply; nil selects none.
func unprivileged(security *cluster.PodSecurity) *metav1.LabelSelector {
	if security == nil {
		return nil
	}
	level := metav1.LabelSelectorRequirement{Key: "pod-security.kubernetes.io/enforce", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"privileged"}}
	if !security.Enforces {
		level.Operator, level.Values = metav1.LabelSelectorOpIn, []string{"baseline", "restricted"}
	}
	exempt := slices.Compact(slices.Sorted(slices.Values(append([]string{metav1.NamespaceSystem}, security.Exempt...))))
	return &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpNotIn, Values: exempt}, level,
	}}
}

// namespacesOf returns the names of the namespaces that a selector matches.
func (c *Client) namespacesOf(ctx context.Context, selector *metav1.LabelSelector) (out []string, _ error) {
	const op = "list namespaces"
	matches, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	all, err := c.Clientset.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	for _, n := range all.Items {
		if matches.Matches(labels.Set(n.Labels)) {
			out = append(out, n.Name)
		}
	}
	return out, nil
}

// preferVersion gives an object the version of its kind that the API prefers.
func preferVersion(m *Manifests, obj *unstructured.Unstructured) error {
	if _, err := m.mapping(obj); !meta.IsNoMatchError(err) {
		return err
	}
	mapping, err := m.mapper.RESTMapping(obj.GroupVersionKind().GroupKind())
	if err == nil {
		obj.SetGroupVersionKind(mapping.GroupVersionKind)
	}
	return err
}

// deleteNamed deletes the object with the name of another one. An absent one is success.
func deleteNamed(ctx context.Context, m *Manifests, obj *unstructured.Unstructured) error {
	resource, err := m.resource(obj)
	if err == nil {
		err = resource.Delete(ctx, obj.GetName(), metav1.DeleteOptions{})
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// leavesProbeAlone reports whether a dry run shows that the mutating policy is not in force yet. Other admission controllers may refuse it.
func (c *Client) leavesProbeAlone(ctx context.Context) bool {
	app := map[string]string{"app": "ichor-probe"}
	probe := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{GenerateName: "ichor-probe-"}}
	probe.Spec.Selector, probe.Spec.Template.Labels = &metav1.LabelSelector{MatchLabels: app}, app
	probe.Spec.Template.Spec = corev1.PodSpec{
		Containers: []corev1.Container{{Name: "probe", Image: "probe"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
	}
	probe, err := c.Clientset.AppsV1().DaemonSets(corev1.NamespaceNodeLease).Create(ctx, probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err == nil && probe.Spec.Template.Spec.Affinity == nil
}
