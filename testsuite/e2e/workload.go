package e2e

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Workload runs pods of which at most one is on each worker, and waits for them.
func (s *System) Workload(name, app string, replicas int32) {
	s.T.Helper()
	ctx, api, labels := s.T.Context(), s.Kube(name), map[string]string{"app": app}
	d := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: app, Namespace: "default"},
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					Containers: []corev1.Container{{Name: "pause", Image: "registry.k8s.io/pause:3.10"}},
					Affinity: &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
						RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
							LabelSelector: &metav1.LabelSelector{MatchLabels: labels}, TopologyKey: corev1.LabelHostname,
						}},
					}},
				},
			},
		},
	}
	if _, err := api.AppsV1().Deployments("default").Create(ctx, d, metav1.CreateOptions{}); err != nil {
		s.T.Fatal(err)
	}
	s.Until(fmt.Sprintf("%d pods of %s are ready", replicas, app), func() bool {
		d, err := api.AppsV1().Deployments("default").Get(ctx, app, metav1.GetOptions{})
		return err == nil && d.Status.ReadyReplicas == replicas
	})
}

// Budget requires that so many of a workload's pods remain, and waits until Kubernetes has
// counted them.
func (s *System) Budget(name, app string, least int32) {
	s.T.Helper()
	ctx, api, minimum := s.T.Context(), s.Kube(name).PolicyV1().PodDisruptionBudgets("default"), intstr.FromInt32(least)
	b := &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: app, Namespace: "default"},
		Spec:       policyv1.PodDisruptionBudgetSpec{MinAvailable: &minimum, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}},
	}
	if _, err := api.Create(ctx, b, metav1.CreateOptions{}); err != nil {
		s.T.Fatal(err)
	}
	s.Until("the budget "+app+" counts its pods", func() bool {
		b, err := api.Get(ctx, app, metav1.GetOptions{})
		return err == nil && b.Status.ExpectedPods > 0 && b.Status.ObservedGeneration == b.Generation
	})
}

// Lift removes a budget.
func (s *System) Lift(name, app string) {
	s.T.Helper()
	if err := s.Kube(name).PolicyV1().PodDisruptionBudgets("default").Delete(s.T.Context(), app, metav1.DeleteOptions{}); err != nil {
		s.T.Fatal(err)
	}
}

// Remove removes a workload.
func (s *System) Remove(name, app string) {
	s.T.Helper()
	if err := s.Kube(name).AppsV1().Deployments("default").Delete(s.T.Context(), app, metav1.DeleteOptions{}); err != nil {
		s.T.Fatal(err)
	}
}
