package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/testsuite/devcloud/kube/kubelet"
)

// startPods runs a pod on each worker that takes so long to terminate, in simulated time. The pods have no controller, so that each
// node has exactly one until it is drained.
func (s *system) startPods(ctx context.Context, stop time.Duration) error {
	config, err := s.kubeconfig(ctx)
	if err != nil {
		return err
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{} // Pod Security warns of each pod
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	workers, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "!node-role.kubernetes.io/control-plane"})
	if err != nil {
		return err
	}
	pods := api.CoreV1().Pods(metav1.NamespaceDefault)
	annotations := map[string]string{kubelet.StopAnnotation: strconv.FormatFloat(stop.Seconds(), 'f', -1, 64)}
	for _, n := range workers.Items {
		_, err := pods.Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: n.Name, Annotations: annotations},
			Spec:       corev1.PodSpec{NodeName: n.Name, Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}, metav1.CreateOptions{})
		if err != nil {
			return fmt.Errorf("the pod of %s: %w", n.Name, err)
		}
	}
	return until(ctx, time.Second, "all pods run", func(ctx context.Context) (bool, error) {
		list, err := pods.List(ctx, metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(list.Items, func(p corev1.Pod) bool { return p.Status.Phase != corev1.PodRunning }), err
	})
}
