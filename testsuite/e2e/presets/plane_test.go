//go:build systems

package presets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// The kinds that decide where pods run and whether they can leave. The others cost time, and webhooks would call pods that do not run.
var (
	clusterKinds   = []string{"Namespace", "PriorityClass", "RuntimeClass"}
	namespaceKinds = []string{"ServiceAccount", "ResourceQuota", "PodDisruptionBudget", "Deployment", "StatefulSet", "DaemonSet", "Job"}
)

// plane is a real API server, scheduler and controller manager with the nodes of a rendering. The test takes the part of the kubelets.
type plane struct {
	*rendering
	api kubernetes.Interface
}

// start installs the workloads of a rendering, under Talos' Pod Security and Ichor's policy for control planes.
func start(t *testing.T, r *rendering) plane {
	ctx := t.Context()
	url, _ := kubetest.StartPlane(t, r.bundle, func(*guest.ControlPlane) {})
	kubeconfig := kubetest.Must(pki.Kubeconfig(pki.Access{Bundle: r.bundle, Cluster: "shop", TTL: time.Hour, Now: time.Now()}, url))(t)
	c := kubetest.Must(kube.New(kubeconfig, kube.Options{Timeout: kubetest.Patience}))(t)
	kubetest.Eventually(t, "ready", func() error { return c.Ready(ctx) }, fault.NotYet, fault.Unavailable)
	config := rest.CopyConfig(c.Config)
	config.QPS, config.RateLimiter, config.WarningHandler = -1, nil, rest.NoWarnings{}
	p := plane{rendering: r, api: kubetest.Must(kubernetes.NewForConfig(config))(t)}
	room := corev1.ResourceList{"cpu": resource.MustParse("2"), "memory": resource.MustParse("7Gi"), "pods": resource.MustParse("110")}
	for _, n := range r.nodes {
		kubetest.Must(p.api.CoreV1().Nodes().Create(ctx, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: n.name, Labels: n.labels}, Spec: corev1.NodeSpec{Taints: n.taints},
			Status: corev1.NodeStatus{Capacity: room, Allocatable: room},
		}, metav1.CreateOptions{}))(t)
	}
	var beating sync.WaitGroup
	beating.Go(func() { p.heartbeats(ctx) })
	t.Cleanup(beating.Wait)
	kubetest.Eventually(t, "policy", func() error { return c.ReserveControlPlanes(ctx, r.security) }, fault.NotYet, fault.Unavailable)
	for _, kind := range slices.Concat(clusterKinds, namespaceKinds) {
		for _, obj := range r.objects {
			if hook := obj.GetAnnotations()["helm.sh/hook"]; obj.GetKind() == kind && (hook == "" || strings.Contains(hook, "install")) {
				if err := c.Manifests.ApplyObject(ctx, obj.DeepCopy(), kube.FieldManager); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	return p
}

// heartbeats keeps the nodes ready until the test ends.
func (p plane) heartbeats(ctx context.Context) {
	for ctx.Err() == nil {
		patch := fmt.Appendf(nil, `{"status": {"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": %q}]}}`, time.Now().Format(time.RFC3339))
		for _, n := range p.nodes {
			_, _ = p.api.CoreV1().Nodes().PatchStatus(ctx, n.name, patch) // the next one follows
		}
		select {
		case <-ctx.Done():
		case <-time.After(2 * time.Second):
		}
	}
}

// runPods does once what kubelets do: it ends deleted pods and those of Jobs, and reports the others as ready. It returns all pods.
func (p plane) runPods(t *testing.T) []corev1.Pod {
	pods := kubetest.Must(p.api.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{}))(t).Items
	for _, pod := range pods {
		var err error
		switch api := p.api.CoreV1().Pods(pod.Namespace); {
		case pod.Spec.NodeName == "" || isUp(pod):
		case pod.DeletionTimestamp != nil:
			now := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)), Preconditions: &metav1.Preconditions{UID: &pod.UID}}
			err = api.Delete(t.Context(), pod.Name, now)
		case ownerKind(pod) == "Job":
			pod.Status.Phase = corev1.PodSucceeded
			_, err = api.UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
		default:
			longAgo := metav1.NewTime(time.Now().Add(-time.Hour)) // for minReadySeconds
			pod.Status.Phase = corev1.PodRunning
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: longAgo}}
			_, err = api.UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
		}
		if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			t.Fatal(err)
		}
	}
	return pods
}

func isUp(pod corev1.Pod) bool {
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	return pod.DeletionTimestamp == nil && (pod.Status.Phase == corev1.PodSucceeded || slices.ContainsFunc(pod.Status.Conditions, isReady))
}

func ownerKind(pod corev1.Pod) string {
	if owner := metav1.GetControllerOf(&pod); owner != nil {
		return owner.Kind
	}
	return ""
}

// until runs pods until nothing is left to wait for.
func (p plane) until(t *testing.T, what string, left func(pods []corev1.Pod) []string) {
	t.Helper()
	for end := time.Now().Add(kubetest.Patience); ; time.Sleep(300 * time.Millisecond) {
		pods := p.runPods(t)
		reasons := left(pods)
		if len(reasons) == 0 {
			return
		} else if time.Now().Before(end) {
			continue
		}
		for _, e := range kubetest.Must(p.api.CoreV1().Events("").List(t.Context(), metav1.ListOptions{FieldSelector: "reason=FailedCreate"}))(t).Items {
			reasons = append(reasons, e.InvolvedObject.Name+": "+e.Message)
		}
		for _, pod := range pods {
			if pod.Spec.NodeName == "" && len(pod.Status.Conditions) > 0 {
				reasons = append(reasons, pod.Name+": "+pod.Status.Conditions[0].Message)
			}
		}
		t.Fatalf("%s:\n%s", what, strings.Join(reasons, "\n"))
	}
}

// settle waits until each workload has all its pods, and returns these.
func (p plane) settle(t *testing.T) (settled []corev1.Pod) {
	t.Helper()
	ctx, apps, all := t.Context(), p.api.AppsV1(), metav1.ListOptions{}
	p.until(t, "pods are not scheduled", func(pods []corev1.Pod) (left []string) {
		settled = pods
		want := func(name string, ok bool) {
			if !ok {
				left = append(left, name+" is not ready")
			}
		}
		for _, pod := range pods {
			want("pod "+pod.Name, isUp(pod))
		}
		for _, n := range kubetest.Must(p.api.CoreV1().Nodes().List(ctx, all))(t).Items {
			want("node "+n.Name, !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return strings.HasPrefix(t.Key, "node.kubernetes.io/") }))
		}
		if len(left) > 0 {
			return left
		}
		for _, d := range kubetest.Must(apps.Deployments("").List(ctx, all))(t).Items {
			want("Deployment "+d.Name, d.Status.ReadyReplicas == *d.Spec.Replicas)
		}
		for _, s := range kubetest.Must(apps.StatefulSets("").List(ctx, all))(t).Items {
			want("StatefulSet "+s.Name, s.Status.ReadyReplicas == *s.Spec.Replicas)
		}
		for _, d := range p.daemonSets(t) {
			want("DaemonSet "+d.Name, d.Status.DesiredNumberScheduled > 0 && d.Status.NumberReady == d.Status.DesiredNumberScheduled)
		}
		for _, j := range kubetest.Must(p.api.BatchV1().Jobs("").List(ctx, all))(t).Items {
			want("Job "+j.Name, j.Status.Succeeded > 0)
		}
		return left
	})
	return settled
}

// daemonSets returns those for Linux.
func (p plane) daemonSets(t *testing.T) []appsv1.DaemonSet {
	all := kubetest.Must(p.api.AppsV1().DaemonSets("").List(t.Context(), metav1.ListOptions{}))(t).Items
	return slices.DeleteFunc(all, func(d appsv1.DaemonSet) bool {
		return d.Spec.Template.Spec.NodeSelector[corev1.LabelOSStable] == "windows"
	})
}

// drain cordons a node and evicts its pods, as an upgrade does, and then lets pods return.
func (p plane) drain(t *testing.T, name string) {
	cordon := func(on bool) {
		patch := fmt.Appendf(nil, `{"spec": {"unschedulable": %t}}`, on)
		kubetest.Must(p.api.CoreV1().Nodes().Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}))(t)
	}
	cordon(true)
	p.until(t, "node "+name+" cannot be drained", func(pods []corev1.Pod) (left []string) {
		for _, pod := range pods {
			if pod.Spec.NodeName == name && ownerKind(pod) != "DaemonSet" && pod.Status.Phase != corev1.PodSucceeded {
				left = append(left, pod.Name+": "+kubetest.Must(kube.Evict(t.Context(), p.api, &pod, cluster.DrainOptions{GraceSeconds: -1}))(t))
			}
		}
		return left
	})
	cordon(false)
	p.settle(t)
}
