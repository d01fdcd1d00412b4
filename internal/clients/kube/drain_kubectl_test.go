package kube

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func emptyDir(p *corev1.Pod) {
	p.Spec.Volumes = []corev1.Volume{{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}}
}

func finished(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }

func daemon(p *corev1.Pod) {
	yes := true
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "agent", Controller: &yes}}
}

func static(p *corev1.Pod) { p.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "x"} }

func tolerating(list ...corev1.Toleration) func(*corev1.Pod) {
	return func(p *corev1.Pod) { p.Spec.Tolerations = list }
}

// staying is the drain of the node n for maintenance.
func staying(opts cluster.DrainOptions) live.Drain {
	return live.Drain{Node: live.NodeID{Name: "n"}, Options: opts}
}

func TestDrainRound(t *testing.T) {
	agent := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "agent"}}
	keep := cluster.DrainOptions{GraceSeconds: -1}
	force := cluster.DrainOptions{Force: true, GraceSeconds: -1}
	for _, tc := range []struct {
		name    string
		pods    []runtime.Object
		opts    cluster.DrainOptions
		asked   []string
		left    map[string]string
		refused string // what the Invalid error says
	}{
		{
			name: "what a node carries", opts: keep,
			pods: []runtime.Object{
				agent, podOn("n", "app", "ReplicaSet"), podOn("n", "agent-1", "", daemon), podOn("n", "etcd-n", "Node", static),
				podOn("other", "b", ""),
			},
			asked: []string{"app"}, left: map[string]string{"app": "is terminating"},
		},
		{
			name: "one that no controller restarts", opts: keep, pods: []runtime.Object{podOn("n", "app", "ReplicaSet"), podOn("n", "bare", "")},
			refused: "may not evict Pods that declare no controller (the option force overrides it): apps/bare",
		},
		{
			name: "forced", opts: force, pods: []runtime.Object{podOn("n", "bare", "")},
			asked: []string{"bare"}, left: map[string]string{"bare": "is terminating"},
		},
		{
			name: "local data", opts: keep, pods: []runtime.Object{podOn("n", "app", "ReplicaSet", emptyDir), podOn("n", "other", "ReplicaSet", emptyDir)},
			refused: "may not evict Pods with local storage (the option deleteEmptyDir overrides it): apps/app, apps/other",
		},
		{
			name: "local data given up", opts: cluster.DrainOptions{DeleteEmptyDir: true, GraceSeconds: -1},
			pods:  []runtime.Object{podOn("n", "app", "ReplicaSet", emptyDir)},
			asked: []string{"app"}, left: map[string]string{"app": "is terminating"},
		},
		{
			name: "both reasons", opts: keep, pods: []runtime.Object{podOn("n", "app", "ReplicaSet", emptyDir), podOn("n", "bare", "")},
			refused: "apps/bare; may not evict Pods with local storage",
		},
		{
			name: "finished pods go whatever they are", opts: keep,
			pods:  []runtime.Object{podOn("n", "job", "", finished), podOn("n", "scratch", "Job", finished, emptyDir)},
			asked: []string{"job", "scratch"}, left: map[string]string{"job": "is terminating", "scratch": "is terminating"},
		},
		{
			name: "ending pods need no permission", opts: keep,
			pods: []runtime.Object{
				agent, podOn("n", "bare", "", ending(drainStart)), podOn("n", "data", "ReplicaSet", emptyDir, ending(drainStart)),
				podOn("n", "agent-1", "", daemon, ending(drainStart)), podOn("n", "etcd-n", "Node", static, ending(drainStart)),
			},
			left: map[string]string{"bare": "is terminating", "data": "is terminating"},
		},
		{
			name: "only pods that would not stay with new taints",
			opts: cluster.DrainOptions{GraceSeconds: -1, Taints: []cluster.Taint{
				{Key: "example.com/db", Value: "yes", Effect: "NoExecute"}, {Key: "example.com/new", Effect: "NoExecute"},
			}},
			pods: []runtime.Object{
				podOn("n", "app", "ReplicaSet"), podOn("n", "bare-and-tolerant", "", tolerating(corev1.Toleration{Operator: corev1.TolerationOpExists})),
				podOn("n", "both", "ReplicaSet", tolerating(corev1.Toleration{Key: "example.com/db", Value: "yes", Effect: corev1.TaintEffectNoExecute},
					corev1.Toleration{Key: "example.com/new", Operator: corev1.TolerationOpExists})),
				podOn("n", "one", "ReplicaSet", tolerating(corev1.Toleration{Key: "example.com/db", Value: "yes"})),
				podOn("n", "other-value", "ReplicaSet", tolerating(corev1.Toleration{Key: "example.com/db", Value: "no"},
					corev1.Toleration{Key: "example.com/new", Operator: corev1.TolerationOpExists})),
				podOn("n", "for-a-while", "ReplicaSet", tolerating(corev1.Toleration{Operator: corev1.TolerationOpExists, TolerationSeconds: new(int64(60))})),
			},
			asked: []string{"app", "for-a-while", "one", "other-value"},
			left:  map[string]string{"app": "is terminating", "for-a-while": "is terminating", "one": "is terminating", "other-value": "is terminating"},
		},
		{
			name: "orphan of a DaemonSet", opts: keep, pods: []runtime.Object{podOn("n", "agent-1", "", daemon)},
			refused: `"agent" not found: apps/agent-1`,
		},
		{
			name: "orphan of a DaemonSet, forced", opts: force, pods: []runtime.Object{podOn("n", "agent-1", "", daemon)},
			asked: []string{"agent-1"}, left: map[string]string{"agent-1": "is terminating"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			api := fake.NewClientset(append(tc.pods, nodeNamed("n", corev1.ConditionTrue))...)
			asked := map[string]bool{}
			api.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				asked[a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction).Name] = true
				return true, nil, nil
			})
			c := holding(api)
			c.Drainer.now = func() time.Time { return drainStart }
			left, err := c.Drainer.DrainRound(t.Context(), staying(tc.opts))
			if tc.refused != "" {
				if fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), tc.refused) || strings.Contains(err.Error(), "--") {
					t.Errorf("refusal: %s: %v", fault.KindOf(err), err)
				}
				if len(asked) > 0 {
					t.Errorf("evicted all the same: %v", asked)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{}
			for _, p := range left.Pods {
				got[p.Name] = p.Why
			}
			want := map[string]bool{}
			for _, name := range tc.asked {
				want[name] = true
			}
			if diff := cmp.Diff(want, asked); diff != "" {
				t.Errorf("asked (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.left, got); diff != "" {
				t.Errorf("left (-want +got):\n%s", diff)
			}
		})
	}
}

// A node that stays keeps its pods for as long as its kubelet is silent: they may run on,
// with their volumes.
func TestDrainOfASilentNode(t *testing.T) {
	for status, why := range map[corev1.ConditionStatus]string{
		corev1.ConditionUnknown: "is terminating; its node is unreachable, so it may still be running",
		corev1.ConditionFalse:   "is terminating", // which the kubelet says itself
	} {
		api := fake.NewClientset(nodeNamed("n", status), podOn("n", "p", "StatefulSet", ending(drainStart)))
		c := holding(api)
		c.Drainer.now = func() time.Time { return drainStart.Add(24 * time.Hour) }
		left, err := c.Drainer.DrainRound(t.Context(), staying(cluster.DrainOptions{GraceSeconds: -1}))
		if err != nil || len(left.Pods) != 1 || left.Pods[0].Why != why {
			t.Errorf("%s: left %+v, %v", status, left, err)
		}
	}
}

func TestDrainOverridesGrace(t *testing.T) {
	for _, tc := range []struct {
		opts cluster.DrainOptions
		want *int64
	}{{cluster.DrainOptions{GraceSeconds: -1}, nil}, {cluster.DrainOptions{}, new(int64)}, {cluster.DrainOptions{GraceSeconds: 30}, &[]int64{30}[0]}} {
		api := fake.NewClientset(nodeNamed("n", corev1.ConditionTrue), podOn("n", "p", "ReplicaSet"))
		var got *policyv1.Eviction
		api.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
			got = a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction)
			return true, nil, nil
		})
		if _, err := holding(api).Drainer.DrainRound(t.Context(), staying(tc.opts)); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got.DeleteOptions.GracePeriodSeconds); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", tc.opts, diff)
		}
	}
}

// TestDrainTellsSilenceFromRefusal: kubectl's filters turn every error of the API
// into a pod that may not be evicted.
func TestDrainTellsSilenceFromRefusal(t *testing.T) {
	daemonSets := schema.GroupResource{Group: "apps", Resource: "daemonsets"}
	for want, answer := range map[fault.Kind]error{
		fault.RateLimited:  apierrors.NewTooManyRequests("later", 3),
		fault.Unavailable:  apierrors.NewServiceUnavailable("starting"),
		fault.Unauthorized: apierrors.NewForbidden(daemonSets, "agent", text(`User "x" cannot get resource "daemonsets"`)),
	} {
		api := fake.NewClientset(nodeNamed("n", corev1.ConditionTrue), podOn("n", "agent-1", "", daemon), podOn("n", "bare", ""))
		api.PrependReactor("get", "daemonsets", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, answer })
		if _, err := holding(api).Drainer.DrainRound(t.Context(), staying(cluster.DrainOptions{})); fault.KindOf(err) != want {
			t.Errorf("want %s: %v", want, err)
		}
	}
	if _, err := holding(fake.NewClientset()).Drainer.DrainRound(t.Context(), staying(cluster.DrainOptions{})); fault.KindOf(err) != fault.NotFound {
		t.Errorf("absent node: %v", err)
	}
}
