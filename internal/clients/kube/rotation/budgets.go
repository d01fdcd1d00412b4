package rotation

import (
	"context"
	"fmt"
	"math"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

// Controllers replace pods without asking disruption budgets, so a restart has to ask for them.

// rollout is how a workload replaces its pods.
type rollout struct {
	// rolling says that it is replacing pods now, and short that some of its pods are not available.
	rolling, short bool
	// stops is how many ready pods a restart has to stop before their successors are ready. A rolling update may be set to stop more.
	stops int
}

func deploymentRollout(d *appsv1.Deployment) rollout {
	if d.Spec.Paused {
		return rollout{}
	}
	want, s := ptr.Deref(d.Spec.Replicas, 1), d.Status
	out := rollout{rolling: s.ObservedGeneration < d.Generation || s.UpdatedReplicas < want || s.Replicas > s.UpdatedReplicas, stops: 1}
	out.short = s.AvailableReplicas < want
	if d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		out.stops = math.MaxInt
	} else if u := d.Spec.Strategy.RollingUpdate; u != nil {
		// The controller rounds like this, and stops one pod if both are 0. The API server has validated them.
		surge, _ := intstr.GetScaledValueFromIntOrPercent(u.MaxSurge, int(want), true)
		unavailable, _ := intstr.GetScaledValueFromIntOrPercent(u.MaxUnavailable, int(want), false)
		if surge > 0 && unavailable == 0 {
			out.stops = 0
		}
	}
	return out
}

// daemonSetRollout stops no pod that counts: the disruption controller cannot tell how many a DaemonSet wants, and drains skip them.
func daemonSetRollout(d *appsv1.DaemonSet) rollout {
	behind := d.Status.ObservedGeneration < d.Generation || d.Status.UpdatedNumberScheduled < d.Status.DesiredNumberScheduled
	return rollout{rolling: behind && d.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType}
}

func statefulSetRollout(set *appsv1.StatefulSet) rollout {
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		return rollout{}
	}
	want, s := ptr.Deref(set.Spec.Replicas, 1), set.Status
	out := rollout{short: s.AvailableReplicas < want, stops: 1}
	if r := set.Spec.UpdateStrategy.RollingUpdate; r != nil && r.Partition != nil {
		want -= *r.Partition
	}
	out.rolling = s.ObservedGeneration < set.Generation || s.UpdateRevision != s.CurrentRevision && s.UpdatedReplicas < want
	return out
}

// restartBudget is a disruption budget with the workloads that it covers.
type restartBudget struct {
	name string
	// room is how many ready pods may stop now.
	room int
	// members are the workloads, and ready the number of the ready pods of each that the budget covers.
	members []*restartable
	ready   map[*restartable]int
}

// restartTurns decides which workloads may restart now.
type restartTurns struct {
	client Client
	// workloads has those last that are short of pods: if their rollout never ends, no others wait for it.
	workloads []*restartable
	budgets   []policyv1.PodDisruptionBudget
	// read has the budgets of the namespaces whose pods were read.
	read map[string][]restartBudget
}

// restartTurns reads workloads and budgets. The rollout of a workload that was restarted with a stamp lasts until all its pods are available.
func (r Client) restartTurns(ctx context.Context, stamp string) (*restartTurns, error) {
	all, err := r.workloads(ctx, metav1.NamespaceAll)
	if err != nil {
		return nil, err
	}
	var whole, short []*restartable
	for _, w := range all {
		if w.short {
			w.rolling = w.rolling || w.pods.Annotations[restartedAt] == stamp
			short = append(short, w)
		} else {
			whole = append(whole, w)
		}
	}
	list, err := r.all.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, kube.APIError("list pod disruption budgets", err)
	}
	return &restartTurns{client: r, workloads: slices.Concat(whole, short), budgets: list.Items, read: map[string][]restartBudget{}}, nil
}

// budgetsIn reads the pods of a namespace once, and only if it has budgets.
func (t *restartTurns) budgetsIn(ctx context.Context, namespace string) ([]restartBudget, error) {
	if out, read := t.read[namespace]; read {
		return out, nil
	}
	var pods *corev1.PodList
	for i := range t.budgets {
		if t.budgets[i].Namespace != namespace {
			continue
		}
		if pods == nil {
			var err error
			if pods, err = t.client.all.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{}); err != nil {
				return nil, kube.APIError("list pods of namespace "+namespace, err)
			}
		}
		t.read[namespace] = append(t.read[namespace], newRestartBudget(&t.budgets[i], pods.Items, t.workloads))
	}
	return t.read[namespace], nil
}

// restart patches a workload, or says why it has to wait.
func (t *restartTurns) restart(ctx context.Context, w *restartable, patch []byte) (why string, err error) {
	budgets, err := t.budgetsIn(ctx, w.ref.Namespace)
	if err != nil {
		return "", err
	}
	for _, b := range budgets {
		if why := b.holds(w); why != "" {
			return why, nil
		}
	}
	w.rolling = true
	if err := kube.APIError("restart "+w.ref.String(), w.patch(ctx, patch)); !fault.Is(err, fault.NotFound) {
		return "", err
	}
	return "", nil
}

// newRestartBudget finds the workloads of a budget by their templates and by their pods, to which operators add labels.
func newRestartBudget(b *policyv1.PodDisruptionBudget, pods []corev1.Pod, workloads []*restartable) restartBudget {
	ready := slices.DeleteFunc(kube.PodsOfBudget(b, pods), func(p *corev1.Pod) bool { return !podServes(p) })
	out := restartBudget{name: b.Namespace + "/" + b.Name, ready: map[*restartable]int{}}
	if b.Status.ObservedGeneration >= b.Generation { // its status may still count a pod that has just ended
		out.room = max(min(int(b.Status.DisruptionsAllowed), len(ready)-int(b.Status.DesiredHealthy)), 0)
	}
	covered := selectorOf(b.Spec.Selector)
	for _, w := range workloads {
		if w.ref.Namespace != b.Namespace {
			continue
		}
		own := selectorOf(w.selector)
		for _, p := range ready {
			if own.Matches(labels.Set(p.Labels)) {
				out.ready[w]++
			}
		}
		if out.ready[w] > 0 || covered.Matches(labels.Set(w.pods.Labels)) {
			out.members = append(out.members, w)
		}
	}
	return out
}

func selectorOf(s *metav1.LabelSelector) labels.Selector {
	out, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		return labels.Nothing() // the API server validates selectors
	}
	return out
}

// holds says why a workload may not restart now; it is empty if it may. The members restart one after the other, and each when there
// is room for the pods that it stops.
func (b restartBudget) holds(w *restartable) string {
	if !slices.Contains(b.members, w) {
		return ""
	}
	if i := slices.IndexFunc(b.members, func(o *restartable) bool { return o != w && o.rolling }); i >= 0 {
		return fmt.Sprintf("waits for the rollout of %s, which shares PodDisruptionBudget %s", b.members[i].ref, b.name)
	}
	if stops := min(w.stops, b.ready[w]); stops > b.room {
		return fmt.Sprintf("would stop %d of its pods, but PodDisruptionBudget %s allows %d disruptions", stops, b.name, b.room)
	}
	return ""
}
