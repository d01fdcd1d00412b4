package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// replicas is the size of the workload, which has a pod on every worker node without a taint.
const replicas = 3

// blockedUpgrade takes a picture of an upgrade while a disruption budget blocks a drain.
func (s *session) blockedUpgrade(ctx context.Context) error {
	kube, err := s.kube(ctx)
	if err != nil {
		return err
	}
	labels := map[string]string{"app": "web"}
	selector := &metav1.LabelSelector{MatchLabels: labels}
	if _, err := kube.AppsV1().Deployments("default").Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec: appsv1.DeploymentSpec{Replicas: new(int32(replicas)), Selector: selector, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	if out, err := s.command(ctx, "upgrade", name, "--talos", toTalos, "--yes", "--detach").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	// The pre-flight would refuse the budget.
	if err := until(ctx, s, api.QueryUpgrade, func(u api.UpgradeStatus) bool { return u.Stage > 0 }); err != nil {
		return err
	}
	if _, err := kube.PolicyV1().PodDisruptionBudgets("default").Create(ctx, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(replicas)), Selector: selector},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	if err := until(ctx, s, api.QueryProgress, func(p api.Progress) bool { return len(p.Waits) > 0 && p.Waits[0].Remedy != "" }); err != nil {
		return err
	}
	return s.lifecycle(ctx, "temporal-waiting", "/user-metadata", frame{width: 1360, height: 1080})
}

func (s *session) kube(ctx context.Context) (*kubernetes.Clientset, error) {
	kubeconfig, err := s.command(ctx, "kubeconfig", name).Output()
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

// until repeats a query of the cluster's run until its answer meets a condition.
func until[T any](ctx context.Context, s *session, query string, done func(T) bool) error {
	c, err := s.stack.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for ; ; time.Sleep(time.Second) {
		var got T
		answer, err := c.QueryWorkflow(ctx, cluster.LifecycleID(name), "", query)
		if err == nil && answer.Get(&got) == nil && done(got) {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(fmt.Errorf("the query %s answers %+v", query, got), err, ctx.Err())
		}
	}
}
