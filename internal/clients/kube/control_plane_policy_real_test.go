//go:build systems

package kube_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

const tenants = `{apiVersion: v1, kind: Node, metadata: {name: reserved, labels: {node-role.kubernetes.io/control-plane: ""}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: trusted, labels: {pod-security.kubernetes.io/enforce: privileged}}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: tenant}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: trusted}}
`

// reservesControlPlanes tries each way onto a control plane.
func reservesControlPlanes(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	t.Helper()
	ctx, dry := t.Context(), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	podOf := func(fields string) *corev1.Pod {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Labels: map[string]string{"app": "p"}}}
		must(nil, yaml.UnmarshalStrict([]byte("{containers: [{name: c, image: i}], "+fields+"}"), &p.Spec))
		return p
	}
	const all, workers, everywhere = "tolerations: [{operator: Exists}]", "false true ", "true true "
	must(nil, c.Manifests.Apply(ctx, "tenants", []byte(tenants)))
	for _, namespace := range []string{"tenant", "trusted"} {
		p := podOf(all)
		set := &appsv1.DaemonSet{ObjectMeta: p.ObjectMeta}
		set.Spec.Selector, set.Spec.Template = &metav1.LabelSelector{MatchLabels: p.Labels}, corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
		must(clientset.AppsV1().DaemonSets(namespace).Create(ctx, set, metav1.CreateOptions{}))
	}
	place := func(namespace, fields string) error {
		_, err := clientset.CoreV1().Pods(namespace).Create(ctx, podOf(fields), dry)
		return err
	}
	must(nil, place("tenant", "nodeName: reserved"))

	reserve := func(security *cluster.PodSecurity) {
		t.Helper()
		kubetest.Eventually(t, "the policy", func() error {
			refused, err := c.PlaceDaemonSets(ctx, security)
			if len(refused) > 0 {
				t.Error(refused)
			}
			return err
		}, fault.NotYet)
	}
	wantSet := func(namespace, want string) int64 {
		t.Helper()
		set, err := clientset.AppsV1().DaemonSets(namespace).Get(ctx, "p", metav1.GetOptions{})
		if must(nil, err); fits(set.Spec.Template.Spec) != want {
			t.Errorf("the DaemonSet in %s has %v, want %s", namespace, set.Spec.Template.Spec.Affinity, want)
		}
		return set.Generation
	}
	awaitRefusal := func(want bool) {
		t.Helper()
		kubetest.Eventually(t, "the validating policy", func() error {
			if err := place("tenant", "nodeName: reserved"); apierrors.IsForbidden(err) != want {
				return fault.New(fault.NotYet, "place a pod", "%v", err)
			}
			return nil
		}, fault.NotYet)
	}
	must(nil, c.ReserveControlPlanes(ctx, &cluster.PodSecurity{Enforces: true}))
	awaitRefusal(true)
	misplaced, _, err := c.MisplacedDaemonSets(ctx, &cluster.PodSecurity{Enforces: true})
	must(clientset.AppsV1().DaemonSets("tenant").Patch(ctx, "p", types.MergePatchType, []byte(`{"metadata": {"labels": {"a": "b"}}}`), metav1.PatchOptions{}))
	if must(nil, err); wantSet("tenant", everywhere) != 1 || !slices.Equal(misplaced, []string{"tenant/p"}) {
		t.Errorf("before its turn, the DaemonSet must be as it was, and misplaced: %v", misplaced)
	}
	for range 2 {
		reserve(&cluster.PodSecurity{Enforces: true})
	}
	if older, spared := wantSet("tenant", workers), wantSet("trusted", everywhere); older != 2 || spared != 1 {
		t.Errorf("the DaemonSets have the generations %d and %d, want 2 and 1", older, spared)
	}
	const terms = all + ", affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: ["
	for fields, want := range map[string]string{
		"":  everywhere, // the taint keeps it away
		all: workers,
		"tolerations: [{key: " + cluster.ControlPlaneRole + "}]": workers,
		"tolerations: [{operator: Exists, effect: NoExecute}]":   everywhere,
		all + ", affinity: {podAffinity: {}}":                    workers,
		all + ", affinity: {nodeAffinity: {}}":                   workers,
		terms + "{matchExpressions: [{key: disk, operator: Exists}]}, {matchFields: [{key: metadata.name, operator: In, values: ['n']}]}]}}}": workers,
	} {
		p, err := clientset.CoreV1().Pods("tenant").Create(ctx, podOf(fields), dry)
		if must(nil, err); fits(p.Spec) != want {
			t.Errorf("a pod with %s gets %v", fields, p.Spec.Affinity)
		}
	}
	must(clientset.CoreV1().Pods("tenant").Create(ctx, podOf("schedulerName: none"), metav1.CreateOptions{}))
	bind := func(node string) error {
		binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Target: corev1.ObjectReference{Name: node}}
		return clientset.CoreV1().Pods("tenant").Bind(ctx, binding, dry)
	}
	selects := "nodeSelector: {" + cluster.ControlPlaneRole + ": ''}"
	for _, err := range []error{place("tenant", "nodeName: reserved"), place("tenant", selects), bind("reserved")} {
		if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "enforce=privileged") {
			t.Errorf("a way onto the control plane ends with %v", err)
		}
	}
	must(nil, errors.Join(bind("a"), place("trusted", "nodeName: reserved"), place("trusted", selects)))
	must(nil, clientset.CoreV1().Pods("tenant").Delete(ctx, "p", metav1.DeleteOptions{}))

	for _, back := range []*cluster.PodSecurity{{Enforces: true, Exempt: []string{"tenant"}}, {}, nil} {
		reserve(&cluster.PodSecurity{Enforces: true})
		wantSet("tenant", workers)
		awaitRefusal(true)
		reserve(back)
		wantSet("tenant", everywhere)
		awaitRefusal(false)
	}
	reserve(nil)
	must(nil, clientset.CoreV1().Nodes().Delete(ctx, "reserved", metav1.DeleteOptions{}))
}

// fits says whether the affinity of a pod admits a control plane, and a worker node. Terms are alternatives.
func fits(spec corev1.PodSpec) string {
	plane, worker := true, true
	if a := spec.Affinity; a != nil && a.NodeAffinity != nil && a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		terms := a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
		without := func(operator corev1.NodeSelectorOperator) bool {
			return slices.ContainsFunc(terms, func(term corev1.NodeSelectorTerm) bool {
				return !slices.ContainsFunc(term.MatchExpressions, func(e corev1.NodeSelectorRequirement) bool {
					return e.Key == cluster.ControlPlaneRole && e.Operator == operator && slices.Contains(e.Values, "")
				})
			})
		}
		plane, worker = without(corev1.NodeSelectorOpNotIn), without(corev1.NodeSelectorOpIn)
	}
	return fmt.Sprintf("%t %t ", plane, worker)
}
