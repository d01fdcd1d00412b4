package kube

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// drainOf is a drain of the node n with the default settings.
func drainOf(final bool) live.Drain {
	return live.Drain{Node: live.NodeID{Name: "n"}, ID: "first", Final: final, Options: cluster.DrainSettings{}.Options()}
}

// evicting makes an API remove the pods that are evicted, and returns their names.
func evicting(api *fake.Clientset) *[]string {
	var names []string
	api.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		e := a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction)
		names = append(names, e.Name)
		return true, nil, api.Tracker().Delete(corev1.SchemeGroupVersion.WithResource("pods"), e.Namespace, e.Name)
	})
	return &names
}

// A pod that passes the cordon is evicted once in each drain, by whichever worker. One that the scheduler has placed late is evicted, too.
func TestDrainEvictsNoPodThatHasReturned(t *testing.T) {
	pinned := func(p *corev1.Pod) {
		p.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:nodeName":{}}}`)}}
	}
	for name, tc := range map[string]struct {
		pod  func(*corev1.Pod)
		want []string
	}{
		"tolerates everything":  {tolerating(corev1.Toleration{Operator: corev1.TolerationOpExists}), []string{"a"}},
		"tolerates the cordon":  {tolerating(corev1.Toleration{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}), []string{"a"}},
		"names its node":        {pinned, []string{"a"}},
		"tolerates other taint": {tolerating(corev1.Toleration{Key: "example.com/db", Operator: corev1.TolerationOpExists}), []string{"a", "b"}},
	} {
		for _, final := range []bool{false, true} {
			api := fake.NewSimpleClientset(nodeNamed("n", corev1.ConditionTrue))
			evicted, d := evicting(api), drainOf(final)
			if err := holding(api).NodeObjects.HoldNode(t.Context(), "n", "upgrade", true); err != nil {
				t.Fatal(err)
			}
			round := func(comes string) {
				if comes != "" {
					if err := api.Tracker().Add(podOn("n", comes, "ReplicaSet", tc.pod, func(p *corev1.Pod) { p.UID = types.UID(comes) })); err != nil {
						t.Fatal(err)
					}
				}
				if _, err := holding(api).Drainer.DrainRound(t.Context(), d); err != nil {
					t.Fatal(err)
				}
			}
			round("a")
			round("b")
			if diff := cmp.Diff(tc.want, *evicted); diff != "" {
				t.Errorf("%s, final %t (-want +got):\n%s", name, final, diff)
			}
			d.ID = "second"
			if round(""); len(*evicted) != 2 {
				t.Errorf("%s, final %t: two drains have evicted %v", name, final, *evicted)
			}
			if err := holding(api).NodeObjects.ReleaseNode(t.Context(), "n", "upgrade"); err != nil || stateOf(t, api, "n").Annotations != nil {
				t.Errorf("%s, final %t: released: %+v, %v", name, final, stateOf(t, api, "n"), err)
			}
		}
	}
}

// A pod that passes the cordon and comes late is left alone only if a pod of its controller was evicted before.
func TestDrainLeavesOnlySuccessorsOfEvictedPods(t *testing.T) {
	pod := func(name, controller string) *corev1.Pod {
		return podOn("n", name, controller, tolerating(corev1.Toleration{Operator: corev1.TolerationOpExists}), func(p *corev1.Pod) {
			p.UID = types.UID(name)
			for i := range p.OwnerReferences {
				p.OwnerReferences[i].UID = types.UID(controller)
			}
		})
	}
	api := fake.NewSimpleClientset(nodeNamed("n", corev1.ConditionTrue), pod("web-1", "Web"), pod("web-held", "Web"), pod("db-held", "DB"))
	evicting(api)
	api.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		refusal := apierrors.NewTooManyRequests("budget", 0)
		refusal.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: "budget"}}
		return a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction).Name != "web-1", nil, refusal
	})
	round := func(want ...string) {
		t.Helper()
		left, err := holding(api).Drainer.DrainRound(t.Context(), drainOf(true))
		var got []string
		for _, p := range left.Pods {
			got = append(got, p.Name)
		}
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
	round("db-held", "web-1", "web-held")
	if err := api.Tracker().Delete(corev1.SchemeGroupVersion.WithResource("pods"), "apps", "db-held"); err != nil {
		t.Fatal(err)
	}
	for name, controller := range map[string]string{"web-2": "Web", "db-again": "DB", "bare": "", "new": "Other"} {
		if err := api.Tracker().Add(pod(name, controller)); err != nil {
			t.Fatal(err)
		}
	}
	round("bare", "db-again", "new", "web-held")
}

func TestDrainLeavesFinishedPodsOfDaemonSets(t *testing.T) {
	for _, final := range []bool{false, true} {
		api := fake.NewSimpleClientset(nodeNamed("n", corev1.ConditionTrue),
			podOn("n", "rejected", "", daemon, func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }))
		evicted := evicting(api)
		if left, err := holding(api).Drainer.DrainRound(t.Context(), drainOf(final)); err != nil || len(left.Pods)+len(*evicted) > 0 {
			t.Errorf("final %t: left %+v, evicted %v, %v", final, left, *evicted, err)
		}
	}
}

// Only pods that nothing but their own shutdown keeps count as terminating.
func TestDrainKnowsWhenNoPodCanHoldItUp(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	endsIn := func(d time.Duration, finalizers ...string) func(*corev1.Pod) {
		return func(p *corev1.Pod) { p.DeletionTimestamp, p.Finalizers = &metav1.Time{Time: now.Add(d)}, finalizers }
	}
	for name, tc := range map[string]struct {
		ready corev1.ConditionStatus
		pod   func(*corev1.Pod)
		want  bool
	}{
		"in its grace period": {corev1.ConditionTrue, endsIn(shortGrace), true},
		"a long grace period": {corev1.ConditionTrue, endsIn(shortGrace + time.Second), false},
		"overdue":             {corev1.ConditionTrue, endsIn(-time.Second), false},
		"a finalizer":         {corev1.ConditionTrue, endsIn(time.Second, "example.com/keep"), false},
		"not evicted yet":     {corev1.ConditionTrue, func(*corev1.Pod) {}, false},
		"node not ready":      {corev1.ConditionFalse, endsIn(time.Second), false},
		"node unreachable":    {corev1.ConditionUnknown, endsIn(time.Second), false},
	} {
		api := fake.NewSimpleClientset(nodeNamed("n", tc.ready), podOn("n", "a", "ReplicaSet", endsIn(time.Second)), podOn("n", "b", "ReplicaSet", tc.pod))
		evicting(api)
		c := holding(api)
		c.Drainer.now = func() time.Time { return now }
		if left, err := c.Drainer.DrainRound(t.Context(), drainOf(false)); err != nil || len(left.Pods) != 2 || left.Terminating != tc.want {
			t.Errorf("%s: %+v, %v", name, left, err)
		}
	}
}

func TestDrainOfPodsThatAreBeingDeleted(t *testing.T) {
	grace := func(seconds int64) func(*corev1.Pod) {
		return func(p *corev1.Pod) { p.DeletionGracePeriodSeconds, p.Finalizers = &seconds, nil }
	}
	for _, tc := range []struct {
		name          string
		ready         corev1.ConditionStatus
		pod           func(*corev1.Pod)
		grace         time.Duration
		evicted, left int
	}{
		{name: "finished, and the kubelet is dead", ready: corev1.ConditionUnknown, pod: finished},
		{name: "finished, and the node is not ready", ready: corev1.ConditionFalse, pod: finished},
		{name: "finished, and the kubelet removes it", ready: corev1.ConditionTrue, pod: finished, left: 1},
		{name: "marked and not removed", ready: corev1.ConditionUnknown, pod: grace(0), evicted: 1, left: 1},
		{name: "in its grace period", ready: corev1.ConditionTrue, pod: grace(3600), left: 1},
		{name: "in a longer one than the group's", ready: corev1.ConditionTrue, pod: grace(3600), grace: time.Minute, evicted: 1, left: 1},
		{name: "in that of the group", ready: corev1.ConditionTrue, pod: grace(60), grace: time.Minute, left: 1},
	} {
		for _, final := range []bool{false, true} {
			api := fake.NewClientset(nodeNamed("n", tc.ready), podOn("n", "p", "Job", ending(drainStart), tc.pod))
			evicted, c, d := evicting(api), holding(api), drainOf(final)
			c.Drainer.now, d.Options = func() time.Time { return drainStart }, cluster.DrainSettings{Grace: cluster.Duration(tc.grace)}.Options()
			if left, err := c.Drainer.DrainRound(t.Context(), d); err != nil || len(left.Pods) != tc.left || len(*evicted) != tc.evicted {
				t.Errorf("%s, final %t: left %+v, evicted %v, %v", tc.name, final, left, *evicted, err)
			}
		}
	}
}

func TestDrainNamesAttachedVolumes(t *testing.T) {
	const own, shared = "kubernetes.io/csi/csi.example.com^vol-data", "kubernetes.io/csi/csi.example.com^vol-logs"
	attachment := func(volume, node string) *storagev1.VolumeAttachment {
		return &storagev1.VolumeAttachment{
			ObjectMeta: metav1.ObjectMeta{Name: volume},
			Spec:       storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume}},
		}
	}
	for _, tc := range []struct {
		name, failing string
		answer        error
		silent        bool
		taints        []cluster.Taint
		want          []string
		kind          fault.Kind
	}{
		{name: "all but that of a DaemonSet", want: []string{"data", own}},
		{name: "a silent node", silent: true},
		{name: "a node that only gets taints", taints: []cluster.Taint{{Key: "example.com/db", Effect: "NoExecute"}}},
		{
			name: "no right to attachments", failing: "volumeattachments", answer: apierrors.NewForbidden(storagev1.Resource(""), "", errCannot),
			want: []string{own},
		},
		{
			name: "no right to volumes", failing: "persistentvolumes", answer: apierrors.NewForbidden(corev1.Resource(""), "", errCannot),
			want: []string{"data", own, shared},
		},
		{
			name: "a claim that is gone", failing: "persistentvolumeclaims", answer: apierrors.NewNotFound(corev1.Resource(""), ""),
			want: []string{"data", own, shared, "logs"},
		},
		{name: "no answer", failing: "volumeattachments", answer: apierrors.NewServiceUnavailable("starting"), kind: fault.Unavailable},
	} {
		for _, final := range []bool{false, true} {
			n := nodeNamed("n", corev1.ConditionTrue)
			if tc.silent {
				n = nodeNamed("n", corev1.ConditionUnknown)
			}
			n.Status.VolumesInUse, n.Status.VolumesAttached = []corev1.UniqueVolumeName{own, shared}, []corev1.AttachedVolume{{Name: own}, {Name: shared}}
			api := fake.NewClientset(n, attachment("data", "n"), attachment("logs", "n"), attachment("far", "other"),
				&appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "agent"}},
				podOn("n", "agent-1", "", daemon, func(p *corev1.Pod) {
					claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "logs"}
					p.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim}}}
				}),
				&corev1.PersistentVolumeClaim{
					ObjectMeta: metav1.ObjectMeta{Namespace: "apps", Name: "logs"}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "logs"},
				},
				&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "logs"}, Spec: corev1.PersistentVolumeSpec{
					PersistentVolumeSource: corev1.PersistentVolumeSource{
						CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "vol-logs"},
					},
				}})
			api.PrependReactor("*", tc.failing, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, tc.answer })
			d := drainOf(final)
			d.Options.Taints = tc.taints
			left, err := holding(api).Drainer.DrainRound(t.Context(), d)
			if diff := cmp.Diff(tc.want, left.Volumes); diff != "" || fault.KindOf(err) != tc.kind {
				t.Errorf("%s, final %t: %v (-want +got):\n%s", tc.name, final, err, diff)
			}
		}
	}
}
