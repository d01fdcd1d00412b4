package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// StuckBudgets returns the pod disruption budgets that may hold up a drain for
// ever, sorted: those that allow no eviction even while all their pods are
// healthy, those whose pods have no other node, those that the controller cannot compute, and pairs that share a pod,
// which the eviction API refuses. A budget that merely waits for pods to get
// healthy is none, nor one without pods.
func (dr *Drainer) StuckBudgets(ctx context.Context) ([]plan.StuckBudget, error) {
	const op = "list pod disruption budgets"
	list, err := dr.all.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	byNamespace := map[string][]policyv1.PodDisruptionBudget{}
	for _, b := range list.Items {
		byNamespace[b.Namespace] = append(byNamespace[b.Namespace], b)
	}
	if len(byNamespace) == 0 {
		return nil, nil
	}
	all, err := dr.all.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError("list nodes", err)
	}
	var out []plan.StuckBudget
	for namespace, budgets := range byNamespace {
		pods, err := dr.all.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, APIError("list pods of namespace "+namespace, err)
		}
		workloads := &workloads{apps: dr.all.AppsV1(), namespace: namespace, seen: map[types.UID]workload{}}
		for i := range budgets {
			b := &budgets[i]
			reason, err := whyStuck(ctx, b, pods.Items, workloads)
			if err != nil {
				return nil, err
			}
			if reason == "" {
				found, err := withoutRoom(ctx, b, pods.Items, all.Items, workloads)
				if out = append(out, found...); err != nil {
					return nil, err
				}
				continue
			}
			nodes, err := workloads.heldNodes(ctx, slices.DeleteFunc(PodsOfBudget(b, pods.Items), func(p *corev1.Pod) bool { return exempts(b, p) }), b)
			if err != nil {
				return nil, err
			}
			if len(nodes) == 0 && syncFailure(b) == nil {
				reason = "allows no eviction now (" + budgetRule(b) + "); a drain of its pods waits " +
					"until that changes, for example when their operator sees the cordon"
			}
			out = append(out, plan.StuckBudget{Refusal: refuseBudget(b, reason), Nodes: nodes})
		}
		shared, err := sharedPods(ctx, budgets, pods.Items, workloads)
		if err != nil {
			return nil, err
		}
		out = append(out, shared...)
	}
	slices.SortFunc(out, func(a, b plan.StuckBudget) int {
		return cmp.Or(strings.Compare(a.Field, b.Field), strings.Compare(a.Reason, b.Reason))
	})
	return out, nil
}

// queued reports whether budgets hold some of the pods, and each of them is letting evictions through. One that cannot be read is not.
func (dr *Drainer) queued(ctx context.Context, left []live.RemainingPod) bool {
	asked := map[types.NamespacedName]bool{}
	for _, p := range left {
		name := types.NamespacedName{Namespace: p.Namespace, Name: p.Budget}
		if p.Budget == "" || asked[name] {
			continue
		}
		asked[name] = true
		b, err := dr.all.PolicyV1().PodDisruptionBudgets(p.Namespace).Get(ctx, p.Budget, metav1.GetOptions{})
		if err != nil || !takesTurns(b, dr.now()) {
			return false
		}
	}
	return len(asked) > 0
}

// takesTurns reports whether a budget allowed evictions until lately, or is new, and will again when its pods are healthy. The API
// server sets the condition to false with the eviction that uses the budget up, and the controller follows the health of the pods.
func takesTurns(b *policyv1.PodDisruptionBudget, now time.Time) bool {
	c := meta.FindStatusCondition(b.Status.Conditions, policyv1.DisruptionAllowedCondition)
	return c != nil && syncFailure(b) == nil && b.Status.DesiredHealthy < b.Status.ExpectedPods &&
		now.Sub(c.LastTransitionTime.Time).Abs() < live.BudgetTurn
}

// exempts reports whether a budget lets a pod be evicted whatever it allows.
func exempts(b *policyv1.PodDisruptionBudget, p *corev1.Pod) bool {
	policy := b.Spec.UnhealthyPodEvictionPolicy
	return policy != nil && *policy == policyv1.AlwaysAllow && !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func refuseBudget(b *policyv1.PodDisruptionBudget, reason string) plan.Refusal {
	return plan.Refusal{Field: "PodDisruptionBudget " + b.Namespace + "/" + b.Name, Reason: reason}
}

// whyStuck says why a budget can never allow an eviction as things are; empty when
// it can.
func whyStuck(ctx context.Context, b *policyv1.PodDisruptionBudget, pods []corev1.Pod, w *workloads) (string, error) {
	s := b.Status
	if s.ObservedGeneration != b.Generation || s.DisruptionsAllowed > 0 {
		return "", nil // not judged yet, or allows one now
	}
	if failed := syncFailure(b); failed != nil {
		return "allows no eviction because the disruption controller cannot compute it: " + failed.Message, nil
	}
	if s.ExpectedPods == 0 {
		return "", nil
	}
	expected := s.ExpectedPods
	if least := b.Spec.MinAvailable; least != nil && least.Type == intstr.Int {
		// With a number the controller counts the pods that exist, which may be
		// fewer than there will be.
		intended, err := w.intendedPods(ctx, b, pods)
		if err != nil {
			return "", err
		}
		expected = max(expected, intended)
	}
	if s.DesiredHealthy < expected {
		return "", nil
	}
	return fmt.Sprintf("needs %d healthy pods of %d (%s) and so never allows an eviction; relax it or add replicas",
		s.DesiredHealthy, expected, budgetRule(b)), nil
}

// syncFailure returns the condition that says why the controller cannot compute a budget; nil if it can.
func syncFailure(b *policyv1.PodDisruptionBudget) *metav1.Condition {
	if c := meta.FindStatusCondition(b.Status.Conditions, policyv1.DisruptionAllowedCondition); c != nil && c.Reason == policyv1.SyncFailedReason {
		return c
	}
	return nil
}

// budgetRule is what a budget demands, as it is written there.
func budgetRule(b *policyv1.PodDisruptionBudget) string {
	switch {
	case b.Spec.MaxUnavailable != nil:
		return "maxUnavailable: " + b.Spec.MaxUnavailable.String()
	case b.Spec.MinAvailable != nil:
		return "minAvailable: " + b.Spec.MinAvailable.String()
	default:
		return "minAvailable: 1, the default"
	}
}

// PodsOfBudget returns the pods that count for a budget.
func PodsOfBudget(b *policyv1.PodDisruptionBudget, pods []corev1.Pod) []*corev1.Pod {
	selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	if err != nil {
		return nil // the API server validates selectors
	}
	var out []*corev1.Pod
	for i := range pods {
		if !hasFinished(&pods[i]) && pods[i].DeletionTimestamp == nil && selector.Matches(labels.Set(pods[i].Labels)) {
			out = append(out, &pods[i])
		}
	}
	return out
}

// sharedPods finds the budgets that have a pod in common.
func sharedPods(ctx context.Context, budgets []policyv1.PodDisruptionBudget, pods []corev1.Pod, w *workloads) ([]plan.StuckBudget, error) {
	owners := map[*corev1.Pod][]int{}
	for i := range budgets {
		for _, p := range PodsOfBudget(&budgets[i], pods) {
			owners[p] = append(owners[p], i)
		}
	}
	type pair struct{ first, second int }
	shared := map[pair][]*corev1.Pod{}
	for pod, of := range owners {
		for i, first := range of {
			for _, second := range of[i+1:] {
				shared[pair{first, second}] = append(shared[pair{first, second}], pod)
			}
		}
	}
	var out []plan.StuckBudget
	for p, pods := range shared {
		nodes, err := w.heldNodes(ctx, pods, &budgets[p.first], &budgets[p.second])
		if err != nil {
			return nil, err
		}
		example := slices.MinFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
		out = append(out, plan.StuckBudget{Nodes: nodes, Refusal: refuseBudget(&budgets[p.first], fmt.Sprintf(
			"covers pod %s together with budget %s; the eviction API refuses pods with several budgets", example.Name, budgets[p.second].Name))})
	}
	return out, nil
}

// workloads reads the controllers of the pods of one namespace.
type workloads struct {
	apps      appsclient.AppsV1Interface
	namespace string
	seen      map[types.UID]workload // by the uid of a pod's controller
}

type workload struct {
	uid      types.UID
	replicas int32
	// plain says that it is a Deployment, ReplicaSet or StatefulSet that nothing owns. labels are those of its template.
	plain  bool
	labels labels.Set
}

// heldNodes returns the nodes of the pods that budgets which allow nothing hold for certain, sorted. That is not certain where an
// operator may answer the cordon: if the budget, the pod or its workload has an owner that is not known, or if the pod has got a
// label of the budget from elsewhere than its template. Pending pods need no permission, and some pods are not evicted at all.
func (w *workloads) heldNodes(ctx context.Context, pods []*corev1.Pod, budgets ...*policyv1.PodDisruptionBudget) ([]string, error) {
	var nodes []string
	for _, p := range pods {
		of := workload{plain: len(p.OwnerReferences) == 0, labels: p.Labels}
		if owner := metav1.GetControllerOf(p); owner != nil {
			var err error
			if of, err = w.of(ctx, owner); err != nil {
				return nil, err
			}
		}
		mayRelease := func(b *policyv1.PodDisruptionBudget) bool {
			selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
			return err != nil || len(b.OwnerReferences) > 0 || !selector.Matches(of.labels)
		}
		if of.plain && !slices.ContainsFunc(budgets, mayRelease) && p.Status.Phase != corev1.PodPending && !staysOnNode(p) {
			nodes = append(nodes, p.Spec.NodeName)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes), nil
}

// intendedPods is how many pods of a budget there will be when all controllers have
// made theirs, as far as their kinds are known.
func (w *workloads) intendedPods(ctx context.Context, b *policyv1.PodDisruptionBudget, pods []corev1.Pod) (int32, error) {
	var total int32
	counted := map[types.UID]bool{}
	for _, p := range PodsOfBudget(b, pods) {
		owner := metav1.GetControllerOf(p)
		if owner == nil {
			total++
			continue
		}
		found, err := w.of(ctx, owner)
		if err != nil {
			return 0, err
		}
		if !counted[found.uid] {
			counted[found.uid] = true
			total += found.replicas
		}
	}
	return total, nil
}

func (w *workloads) of(ctx context.Context, owner *metav1.OwnerReference) (workload, error) {
	if known, ok := w.seen[owner.UID]; ok {
		return known, nil
	}
	out := workload{uid: owner.UID}
	var err error
	switch owner.Kind {
	case "StatefulSet":
		set, e := w.apps.StatefulSets(w.namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		if err = e; err == nil {
			out.replicas, out.plain, out.labels = ptr.Deref(set.Spec.Replicas, 1), len(set.OwnerReferences) == 0, set.Spec.Template.Labels
		}
	case "ReplicaSet":
		set, e := w.apps.ReplicaSets(w.namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		if err = e; err != nil {
			break
		}
		out.replicas, out.plain, out.labels = ptr.Deref(set.Spec.Replicas, 1), len(set.OwnerReferences) == 0, set.Spec.Template.Labels
		// During a rollout a Deployment has several sets.
		if above := metav1.GetControllerOf(set); above != nil && above.Kind == "Deployment" {
			deployment, e := w.apps.Deployments(w.namespace).Get(ctx, above.Name, metav1.GetOptions{})
			if err = e; err == nil {
				out.uid, out.replicas, out.plain = above.UID, ptr.Deref(deployment.Spec.Replicas, 1), len(deployment.OwnerReferences) == 0
			}
		}
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return out, APIError("read "+describe(owner.Kind, w.namespace, owner.Name), err)
	}
	w.seen[owner.UID] = out
	return out, nil
}
