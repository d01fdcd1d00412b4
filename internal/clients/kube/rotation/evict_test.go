package rotation

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestClientTiers(t *testing.T) {
	for _, tc := range []struct {
		kind, namespace, priority, label string
		host                             bool
		want                             cluster.ClientTier
	}{
		{"DaemonSet", "kube-system", "", "kube-proxy", true, cluster.TierNetwork},
		{"DaemonSet", "calico-system", "system-node-critical", "calico-node", true, cluster.TierNetwork},
		{"DaemonSet", "ingress", "", "nginx", true, cluster.TierOthers},
		{"DaemonSet", "kube-system", "system-node-critical", "csi", false, cluster.TierOthers},
		{"Deployment", "kube-system", "system-cluster-critical", "cilium-operator", true, cluster.TierOthers},
		{"Deployment", "kube-system", "system-cluster-critical", "kube-dns", false, cluster.TierDNS},
	} {
		w := restartable{ref: live.WorkloadRef{Kind: tc.kind, Namespace: tc.namespace}, pods: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"k8s-app": tc.label}},
			Spec:       corev1.PodSpec{HostNetwork: tc.host, PriorityClassName: tc.priority},
		}}
		if got := w.tier(); got != tc.want {
			t.Errorf("%s is of the tier %s, want %s", tc.label, got, tc.want)
		}
	}
}

// restartedAgents returns a restarted DaemonSet and its pods. Each letter is a node with an old pod (o), a new one (n), one that starts (s), or none.
func restartedAgents(nodes string, at time.Time) (*appsv1.DaemonSet, []runtime.Object) {
	labels, stamp := map[string]string{"app": "agent"}, map[string]string{restartedAt: stampOf(at)}
	d := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "agent", UID: "agent"}}
	d.Spec.Selector, d.Spec.Template.Annotations = &metav1.LabelSelector{MatchLabels: labels}, stamp
	d.Status.DesiredNumberScheduled = int32(len(nodes))
	all := []runtime.Object{d}
	for i, state := range nodes {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Namespace: d.Namespace, Name: fmt.Sprintf("%02d", i), Labels: labels, OwnerReferences: []metav1.OwnerReference{{UID: d.UID, Controller: new(true)}},
		}}
		if state != 'o' {
			p.Annotations = stamp
		}
		if state != 's' {
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		if state != '-' {
			all = append(all, p)
		}
	}
	return d, all
}

// Three quarters of the pods always serve, so new ones that do not start stop the evictions.
func TestEvictOldPods(t *testing.T) {
	at := time.Unix(1e9, 0)
	for name, tc := range map[string]struct {
		nodes   string
		change  func(*appsv1.DaemonSet)
		left    int
		evicted []string
	}{
		"at first":           {nodes: "oooooooooooo", left: 12, evicted: []string{"00", "01", "02"}},
		"some are on it":     {nodes: "nns-oooooooo", left: 8, evicted: []string{"04"}},
		"new ones are stuck": {nodes: "ssssoooooooo", left: 8},
		"done":               {nodes: "nnnnnnnnnsss"},
		"few nodes":          {nodes: "ooooooo"},
		"not seen yet":       {nodes: "oooooooo", change: func(d *appsv1.DaemonSet) { d.Generation++ }, left: 8},
		"restart taken back": {nodes: "oooooooo", change: func(d *appsv1.DaemonSet) { d.Spec.Template.Annotations = nil }},
		"replaced by hand":   {nodes: "oooooooo", change: func(d *appsv1.DaemonSet) { d.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType }},
	} {
		d, objects := restartedAgents(tc.nodes, at)
		if tc.change != nil {
			tc.change(d)
		}
		all := fake.NewClientset(objects...)
		var evicted []string
		all.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
			evicted = append(evicted, a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction).Name)
			return true, nil, nil
		})
		r := Client{all: all}
		left, err := r.EvictOldPods(t.Context(), live.WorkloadRef{Kind: "DaemonSet", Namespace: d.Namespace, Name: d.Name}, at)
		if diff := cmp.Diff(tc.evicted, evicted); diff != "" || err != nil || left != tc.left {
			t.Errorf("%s: %d left, %v\n%s", name, left, err, diff)
		}
	}
}
