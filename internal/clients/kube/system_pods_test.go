package kube

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestSystemPods(t *testing.T) {
	first := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	set := func(namespace, name, class string, scheduled int32) *appsv1.DaemonSet {
		d := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(name)}}
		d.Spec.Template.Spec.PriorityClassName, d.Status.DesiredNumberScheduled, d.Status.CurrentNumberScheduled = class, 2, scheduled
		return d
	}
	pod := func(namespace, name string, change func(*corev1.Pod)) *corev1.Pod {
		return mirror(name, "image", func(p *corev1.Pod) {
			p.Namespace, p.Annotations = namespace, nil
			p.OwnerReferences = []metav1.OwnerReference{{UID: types.UID(name), Controller: new(true)}}
		}, change)
	}
	runs := func(p *corev1.Pod) {
		for _, at := range []time.Time{first.Add(time.Hour), first} {
			p.Status.ContainerStatuses = append(p.Status.ContainerStatuses,
				corev1.ContainerStatus{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(at)}}})
		}
	}
	crashes := func(p *corev1.Pod) {
		p.Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}},
		}}
	}
	got, err := holding(fake.NewClientset(
		mirror("kube-scheduler", "image", runs),
		set("kube-system", "proxy", "", 2), pod("kube-system", "proxy", runs),
		set("calico", "cni", "system-node-critical", 2), pod("calico", "cni", crashes),
		set("shop", "logs", "", 2), pod("shop", "logs", crashes),
		set("kube-system", "elsewhere", "", 2),
		set("kube-system", "replaced", "", 1),
	)).Health.SystemPods(t.Context(), "n")
	if err != nil {
		t.Fatal(err)
	}
	want := []live.SystemPod{
		{Of: "kube-scheduler", Static: true, Started: first},
		{Of: "DaemonSet calico/cni", Lacks: "is not ready (CrashLoopBackOff)"},
		{Of: "DaemonSet kube-system/proxy", Started: first},
		{Of: "DaemonSet kube-system/replaced", Lacks: "has no pod here, and has not scheduled all of its pods"},
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(live.SystemPod{}, "Annotations")); diff != "" {
		t.Error(diff)
	}
}
