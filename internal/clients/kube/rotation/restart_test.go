package rotation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

var rotationBegan = time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)

// storageDaemons returns a Recreate Deployment for each letter, named from "a", under a budget that wants so many ready pods. Its status
// is from when all were ready. The letters:
//
//	o  not restarted        r  restarted, its old pod is ending   s  restarted, its new pod is starting   n  restarted and ready
//	d  not restarted, down  h  restarted by hand and ready        2  not restarted, with two pods         +  not restarted, only surges
//	l  not restarted; only its pod has the label of the budget    f  not restarted, under no budget
func storageDaemons(states string, desired int32) []runtime.Object {
	meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "ceph", Name: name} }
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: meta("osd")}
	budget.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "osd"}}
	budget.Status.DesiredHealthy, budget.Status.DisruptionsAllowed = desired, -desired
	binding := &rbacv1.RoleBinding{ObjectMeta: meta("osd"), Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "default"}}}
	all := []runtime.Object{budget, binding}
	for i, state := range states {
		name, is := string(rune('a'+i)), func(letters string) bool { return strings.ContainsRune(letters, state) }
		d := &appsv1.Deployment{ObjectMeta: meta(name), Status: appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1}}
		d.Spec.Strategy.Type, d.Spec.Selector = appsv1.RecreateDeploymentStrategyType, &metav1.LabelSelector{MatchLabels: map[string]string{"osd": name}}
		p := &corev1.Pod{ObjectMeta: meta(name)}
		p.Labels = map[string]string{"osd": name, "app": "osd"}
		d.Spec.Template.Labels = p.Labels
		if !is("sd") {
			d.Status.AvailableReplicas = 1
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		if is("rsn") {
			d.Spec.Template.Annotations = map[string]string{restartedAt: stampOf(rotationBegan)}
		}
		budget.Status.DisruptionsAllowed++
		switch state {
		case 'r':
			d.Status.UpdatedReplicas = 0
		case 'h':
			d.Spec.Template.Annotations = map[string]string{restartedAt: stampOf(rotationBegan.Add(time.Hour))}
		case '2':
			second := p.DeepCopy()
			second.Name += "2"
			all = append(all, second)
			budget.Status.DisruptionsAllowed++
		case '+':
			quarter := new(intstr.FromString("25%"))
			d.Spec.Strategy = appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: quarter, MaxUnavailable: quarter}}
		case 'l':
			d.Spec.Template.Labels = d.Spec.Selector.MatchLabels
		case 'f':
			delete(p.Labels, "app")
		}
		all = append(all, d, p)
	}
	return all
}

func TestRestartsObeyBudgets(t *testing.T) {
	for _, tc := range []struct {
		what, states string
		desired      int32
		done         string
		// patched are the Deployments that restart now, and held says why the next one does not.
		patched, held string
	}{
		{"the first of three", "ooo", 2, "", "a", "ceph/b waits for the rollout of Deployment ceph/a, which shares PodDisruptionBudget ceph/osd"},
		{"one at a time in a wide budget", "ooo", 0, "", "a", "workloads left: 2"},
		{"its old pod is ending", "roo", 2, "", "", "waits for the rollout"},
		{"its new pod is starting", "soo", 0, "", "", "waits for the rollout"},
		{"a broken one is last", "doo", 1, "", "b", "ceph/c waits"},
		{"the second", "noo", 2, "", "b", "ceph/c waits"},
		{"the last", "nno", 2, "", "c", ""},
		{"all are restarted", "nnn", 2, "", "", ""},
		{"an operator has taken the restart back", "ono", 2, "a", "c", ""},
		{"only a broken one restarts", "odo", 2, "", "b", "ceph/a would stop 1 of its pods, but PodDisruptionBudget ceph/osd allows 0"},
		{"more pods than the budget allows", "2", 1, "", "", "would stop 2 of its pods"},
		{"a person has restarted what is held", "h", 1, "", "", ""},
		{"a surge needs no room", "+", 1, "", "a", ""},
		{"an operator labels the pods", "lll", 2, "", "a", "ceph/b waits"},
		{"others do not wait", "ooff", 1, "", "acd", "workloads left: 1"},
	} {
		t.Run(tc.what, func(t *testing.T) {
			client := fake.NewClientset(storageDaemons(tc.states, tc.desired)...)
			patched := ""
			client.PrependReactor("patch", "deployments", func(a clienttesting.Action) (bool, runtime.Object, error) {
				patched += a.(clienttesting.PatchAction).GetName()
				return true, nil, nil
			})
			done := live.WorkloadRef{Kind: "Deployment", Namespace: "ceph", Name: tc.done}
			out, err := Client{all: client}.RestartClients(t.Context(), rotationBegan, cluster.TierOthers, done)
			if diff := cmp.Diff(tc.patched, patched); diff != "" {
				t.Errorf("restarted (-want +got):\n%s", diff)
			}
			if tc.held == "" && (err != nil || len(out) != len(tc.states)) ||
				tc.held != "" && (!fault.Is(err, fault.NotYet) || !strings.Contains(err.Error(), tc.held)) {
				t.Errorf("%v, %v; want %q", out, err, tc.held)
			}
		})
	}
}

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
