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
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// budget makes one for the pods labelled app: web.
func budget(name, minAvailable, maxUnavailable string, status policyv1.PodDisruptionBudgetStatus) *policyv1.PodDisruptionBudget {
	b := &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: name, Generation: 1},
		Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
		Status:     status,
	}
	if b.Status.ObservedGeneration == 0 {
		b.Status.ObservedGeneration = 1
	}
	if minAvailable != "" {
		v := intstr.Parse(minAvailable)
		b.Spec.MinAvailable = &v
	}
	if maxUnavailable != "" {
		v := intstr.Parse(maxUnavailable)
		b.Spec.MaxUnavailable = &v
	}
	return b
}

func healthy(current, desired, expected, allowed int32) policyv1.PodDisruptionBudgetStatus {
	return policyv1.PodDisruptionBudgetStatus{CurrentHealthy: current, DesiredHealthy: desired, ExpectedPods: expected, DisruptionsAllowed: allowed}
}

var webTemplate = corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "web"}}}

func webPod(name, ownerKind, owner string) *corev1.Pod {
	p := podOn("n", name, ownerKind)
	p.Labels = map[string]string{"app": "web"}
	for i := range p.OwnerReferences {
		p.OwnerReferences[i].Name, p.OwnerReferences[i].UID = owner, "uid-of-"+p.OwnerReferences[i].UID
	}
	return p
}

func TestStuckBudgets(t *testing.T) {
	three, yes := int32(3), true
	set := &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "apps", Name: "web-1",
			OwnerReferences: []metav1.OwnerReference{{Kind: "Deployment", Name: "web", UID: "d", Controller: &yes}},
		},
		Spec: appsv1.ReplicaSetSpec{Replicas: new(int32), Template: webTemplate},
	}
	deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "web"}, Spec: appsv1.DeploymentSpec{Replicas: &three}}
	stateful := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "db"}, Spec: appsv1.StatefulSetSpec{Template: webTemplate}}
	failed := healthy(0, 0, 0, 0)
	failed.Conditions = []metav1.Condition{{
		Type: policyv1.DisruptionAllowedCondition, Status: metav1.ConditionFalse, Reason: policyv1.SyncFailedReason,
		Message: "widgets.example.com does not implement the scale subresource",
	}}
	stale := healthy(2, 2, 2, 0)
	stale.ObservedGeneration = 7

	for _, tc := range []struct {
		name    string
		objects []runtime.Object
		reason  string // "" when the budget is fine
	}{
		{
			"maxUnavailable 0",
			[]runtime.Object{budget("b", "", "0", healthy(2, 2, 2, 0)), webPod("a", "", "")},
			"needs 2 healthy pods of 2 (maxUnavailable: 0) and so never allows an eviction; relax it or add replicas",
		},
		{
			"maxUnavailable 0%",
			[]runtime.Object{budget("b", "", "0%", healthy(2, 2, 2, 0)), webPod("a", "", "")},
			"needs 2 healthy pods of 2 (maxUnavailable: 0%) and so never allows an eviction; relax it or add replicas",
		},
		{
			"minAvailable 100%, not even healthy now",
			[]runtime.Object{budget("b", "100%", "", healthy(1, 2, 2, 0)), webPod("a", "", "")},
			"needs 2 healthy pods of 2 (minAvailable: 100%) and so never allows an eviction; relax it or add replicas",
		},
		{
			"the only replica, by the default",
			[]runtime.Object{budget("b", "", "", healthy(1, 1, 1, 0)), webPod("a", "", "")},
			"needs 1 healthy pods of 1 (minAvailable: 1, the default) and so never allows an eviction; relax it or add replicas",
		},
		{
			"the only replica of a StatefulSet",
			[]runtime.Object{budget("b", "1", "", healthy(1, 1, 1, 0)), stateful, webPod("db-0", "StatefulSet", "db")},
			"needs 1 healthy pods of 1 (minAvailable: 1) and so never allows an eviction; relax it or add replicas",
		},
		{
			"more demanded than there are",
			[]runtime.Object{budget("b", "4", "", healthy(3, 4, 3, 0)), set, deployment, webPod("web-1-a", "ReplicaSet", "web-1")},
			"needs 4 healthy pods of 3 (minAvailable: 4) and so never allows an eviction; relax it or add replicas",
		},
		{
			"not computable",
			[]runtime.Object{budget("b", "", "1", failed), webPod("a", "", "")},
			"allows no eviction because the disruption controller cannot compute it: widgets.example.com does not implement the scale subresource",
		},
		{"waits for a pod to get healthy", []runtime.Object{budget("b", "", "1", healthy(2, 2, 3, 0))}, ""},
		{"waits for pods to be made", []runtime.Object{
			budget("b", "2", "", healthy(2, 2, 2, 0)), set, deployment, webPod("web-1-a", "ReplicaSet", "web-1"),
			webPod("web-1-b", "ReplicaSet", "web-1"),
		}, ""},
		{"allows one", []runtime.Object{budget("b", "1", "", healthy(2, 1, 2, 1))}, ""},
		{"guards nothing", []runtime.Object{budget("b", "1", "", healthy(0, 1, 0, 0))}, ""},
		{"not judged yet", []runtime.Object{budget("b", "", "0", stale)}, ""},
		{"two for one pod", []runtime.Object{
			budget("b", "", "1", healthy(3, 2, 3, 1)), budget("c", "1", "", healthy(3, 1, 3, 2)), webPod("z", "", ""),
			webPod("a", "", ""),
		}, "covers pod a together with budget c; the eviction API refuses pods with several budgets"},
		{"two, one of them for finished pods", []runtime.Object{
			budget("b", "", "1", healthy(3, 2, 3, 1)), budget("c", "1", "", healthy(3, 1, 3, 2)),
			func() *corev1.Pod { p := webPod("z", "", ""); finished(p); return p }(),
		}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := holding(fake.NewClientset(tc.objects...)).Drainer.StuckBudgets(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			var want []plan.StuckBudget
			if tc.reason != "" {
				want = []plan.StuckBudget{{Refusal: plan.Refusal{Field: "PodDisruptionBudget apps/b", Reason: tc.reason}, Nodes: []string{"n"}}}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// Whatever the reason why a budget allows nothing, it holds no node for certain if an operator may change that, or if its pod
// needs no permission.
func TestBudgetsThatMayNotHoldADrain(t *testing.T) {
	type objects struct {
		budget     *policyv1.PodDisruptionBudget
		pod        *corev1.Pod
		set        *appsv1.ReplicaSet
		deployment *appsv1.Deployment
		stateful   *appsv1.StatefulSet
	}
	owner := func(kind, name string) []metav1.OwnerReference {
		return []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: kind, Name: name, UID: "o", Controller: new(true)}}
	}
	operator := owner("Database", "pg")
	failed := healthy(0, 0, 0, 0)
	failed.Conditions = []metav1.Condition{{Type: policyv1.DisruptionAllowedCondition, Reason: policyv1.SyncFailedReason, Message: "no scale"}}
	for name, change := range map[string]func(objects){
		"":                         func(objects) {},
		"an operator's pod":        func(o objects) { o.pod.OwnerReferences = operator },
		"an operator's budget":     func(o objects) { o.budget.OwnerReferences = operator },
		"an operator's ReplicaSet": func(o objects) { o.set.OwnerReferences = operator },
		"an operator's Deployment": func(o objects) { o.deployment.OwnerReferences = operator },
		"an operator's StatefulSet": func(o objects) {
			o.pod.OwnerReferences, o.stateful.OwnerReferences = owner("StatefulSet", "web"), operator
		},
		"an owner, not a controller": func(o objects) { o.pod.OwnerReferences = []metav1.OwnerReference{{Kind: "Database"}} },
		"a label that moves": func(o objects) {
			o.pod.Labels["role"], o.budget.Spec.Selector.MatchLabels["role"] = "primary", "primary"
		},
		"a pod of a DaemonSet":    func(o objects) { daemon(o.pod) },
		"a static pod":            func(o objects) { o.pod.OwnerReferences = nil; static(o.pod) },
		"a pending pod":           func(o objects) { o.pod.Status.Phase = corev1.PodPending },
		"an unhealthy pod may go": func(o objects) { o.budget.Spec.UnhealthyPodEvictionPolicy = new(policyv1.AlwaysAllow) },
	} {
		for why, b := range map[string]*policyv1.PodDisruptionBudget{
			"the only pod": budget("b", "1", "", healthy(1, 1, 1, 0)), "none unavailable": budget("b", "", "0", healthy(1, 1, 1, 0)),
			"not computable": budget("b", "", "1", failed), "shared": budget("b", "", "1", healthy(1, 0, 1, 1)),
		} {
			meta := metav1.ObjectMeta{Namespace: "apps", Name: "web"}
			o := objects{
				budget: b, pod: webPod("p", "ReplicaSet", "web"), deployment: &appsv1.Deployment{ObjectMeta: meta},
				set:      &appsv1.ReplicaSet{ObjectMeta: meta, Spec: appsv1.ReplicaSetSpec{Template: webTemplate}},
				stateful: &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Template: webTemplate}},
			}
			o.set.OwnerReferences = owner("Deployment", "web")
			change(o)
			all := []runtime.Object{o.budget, o.pod, o.set, o.deployment, o.stateful}
			if why == "shared" {
				all = append(all, budget("c", "", "1", healthy(1, 0, 1, 1)))
			}
			// The API counts a pod's budgets before it reads their policies.
			certain := name == "" || why == "shared" && b.Spec.UnhealthyPodEvictionPolicy != nil
			got, err := holding(fake.NewSimpleClientset(all...)).Drainer.StuckBudgets(t.Context())
			if err != nil || len(got) != 1 || (len(got[0].Nodes) > 0) != certain || strings.Contains(got[0].Reason, "no scale") != (why == "not computable") {
				t.Errorf("%s, %s: %+v, %v", name, why, got, err)
			}
		}
	}
}

func TestStuckBudgetsDoNotHideErrors(t *testing.T) {
	for _, resource := range []string{"poddisruptionbudgets", "pods", "replicasets"} {
		api := fake.NewClientset(budget("b", "1", "", healthy(1, 1, 1, 0)), webPod("w", "ReplicaSet", "web-1"))
		api.PrependReactor("*", resource, func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewServiceUnavailable("starting")
		})
		if _, err := holding(api).Drainer.StuckBudgets(t.Context()); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("%s: %v", resource, err)
		}
	}
}

func TestQueued(t *testing.T) {
	closed := func(name string, ago time.Duration, reason string, status policyv1.PodDisruptionBudgetStatus) runtime.Object {
		status.Conditions = []metav1.Condition{{
			Type: policyv1.DisruptionAllowedCondition, Status: metav1.ConditionFalse, Reason: reason, LastTransitionTime: metav1.NewTime(drainStart.Add(-ago)),
		}}
		return budget(name, "", "1", status)
	}
	c := holding(fake.NewClientset(
		closed("moves", time.Minute, policyv1.InsufficientPodsReason, healthy(2, 2, 3, 0)),
		closed("stands", live.BudgetTurn, policyv1.InsufficientPodsReason, healthy(2, 2, 3, 0)),
		closed("never", 0, policyv1.InsufficientPodsReason, healthy(3, 3, 3, 0)),
		closed("failed", 0, policyv1.SyncFailedReason, healthy(2, 2, 3, 0)),
		budget("new", "", "1", healthy(2, 2, 3, 0)),
	))
	c.Drainer.now = func() time.Time { return drainStart }
	for budgets, want := range map[string]bool{
		"moves": true, "moves,,moves": true, "": false, "moves,stands": false, "never": false, "failed": false, "new": false, "absent": false,
	} {
		var left []live.RemainingPod
		for name := range strings.SplitSeq(budgets, ",") {
			left = append(left, live.RemainingPod{Namespace: "apps", Budget: name})
		}
		if got := c.Drainer.queued(t.Context(), left); got != want {
			t.Errorf("pods of the budgets %q: queued is %t", budgets, got)
		}
	}
}
