package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Drainer evicts the pods of nodes, and finds the disruption budgets that would block that.
type Drainer struct {
	all   kubernetes.Interface
	nodes *NodeObjects
	now   func() time.Time
}

// evictionsAtOnce is how many evictions of one node are under way; a full node
// takes seconds then even where a webhook looks at each.
const evictionsAtOnce = 8

// DrainRound requests the eviction of each pod that `kubectl drain --ignore-daemonsets` selects, once, and returns
// what is left, with the reason. It does not wait: call it until nothing is left. The successors of
// evicted pods stay if they pass the cordon. The first rounds take the node out of load balancers instead, if it is in any.
//
// Two things depend on whether the machine is deleted next. If it is, a pod that the options protect is left and the
// others are evicted, and the pods of a kubelet that does not work count as ended some time after their grace period.
// If it is not, such a pod is the error Invalid and none is evicted, and pods count until the kubelet has ended them.
//
// Errors: NotFound when there is no such node; Invalid, naming the pods.
func (dr *Drainer) DrainRound(ctx context.Context, d live.Drain) (live.DrainState, error) {
	var out live.DrainState
	if d.OnlyBalancers {
		n, err := dr.nodes.getNode(ctx, "drain node "+d.Node.Name, d.Node)
		if err == nil {
			out.Waits, err = dr.leaveBalancers(ctx, n, d.MaxWait)
		}
		return out, err
	}
	n, all, err := dr.podsOf(ctx, d.Node)
	if err != nil {
		return out, err
	}
	running, ending := dr.podsToLeave(d, n, all)
	chosen, protected, err := dr.selectPods(ctx, d, running)
	if err != nil {
		return out, err
	}
	if len(d.Options.Taints) == 0 { // a node that only gets taints runs on
		if out.Waits, err = dr.leaveBalancers(ctx, n, d.MaxWait); err != nil || out.Waits != "" {
			return out, err
		}
	}
	left, evicted, err := dr.evictAll(ctx, append(chosen, ending...), d.Options)
	if err = cmp.Or(err, dr.noteEvicted(ctx, d.ID, n, evicted, all)); err != nil {
		return out, err
	}
	out.Pods = slices.SortedFunc(slices.Values(append(left, protected...)), func(a, b live.RemainingPod) int {
		return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
	})
	out.Terminating = len(chosen)+len(protected) == 0 && len(out.Pods) > 0 && readiness(n) == corev1.ConditionTrue && dr.endSoon(ending)
	out.Queued = dr.queued(ctx, out.Pods)
	silent := readiness(n) == corev1.ConditionUnknown
	if silent && !d.Final {
		for i := range out.Pods {
			out.Pods[i].Why += "; its node is unreachable, so it may still be running"
		}
	}
	// A silent kubelet unmounts nothing, and a node that only gets taints runs on.
	if len(out.Pods) == 0 && !silent && len(d.Options.Taints) == 0 {
		out.Volumes, err = dr.leftVolumes(ctx, n, all)
	}
	return out, err
}

// podsToLeave returns the pods that kubectl's filters decide on, and those that are being deleted and have not ended.
func (dr *Drainer) podsToLeave(d live.Drain, n *corev1.Node, all []corev1.Pod) (running, ending []corev1.Pod) {
	note := noteOf(d.ID, n)
	for i := range all {
		switch p := &all[i]; {
		case note.hasReturned(p):
		case len(d.Options.Taints) > 0 && toleratesAll(p, d.Options.Taints):
		case staysOnNode(p) && hasFinished(p): // kubectl would evict it, and a DaemonSet whose pods the kubelet rejects always has one
		case p.DeletionTimestamp == nil:
			running = append(running, *p)
		case !staysOnNode(p) && !dr.hasEnded(p, readiness(n), d.Final):
			ending = append(ending, *p)
		}
	}
	return running, ending
}

// shortGrace is the longest rest of a grace period for which the end of a pod is relied on: four times Kubernetes' default.
const shortGrace = 2 * time.Minute

// endSoon reports whether a working kubelet removes all of these terminating pods within shortGrace. A finalizer may keep a pod
// for ever, and one that has outlasted its grace period is stuck.
func (dr *Drainer) endSoon(pods []corev1.Pod) bool {
	return !slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		left := p.DeletionTimestamp.Sub(dr.now())
		return len(p.Finalizers) > 0 || left < 0 || left > shortGrace
	})
}

// podsOf reads a node and its pods. Errors: NotFound when there is no such node.
func (dr *Drainer) podsOf(ctx context.Context, id live.NodeID) (*corev1.Node, []corev1.Pod, error) {
	op := "drain node " + id.Name
	n, err := dr.nodes.getNode(ctx, op, id)
	if err != nil {
		return nil, nil, err
	}
	list, err := dr.all.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", id.Name).String(),
	})
	if err != nil {
		return nil, nil, APIError(op, err)
	}
	return n, slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return p.Spec.NodeName != id.Name }), nil
}

// readiness returns whether a node is ready; ConditionUnknown if its kubelet does not report.
func readiness(n *corev1.Node) corev1.ConditionStatus {
	for _, cond := range n.Status.Conditions {
		if cond.Type == corev1.NodeReady {
			return cond.Status
		}
	}
	return corev1.ConditionUnknown
}

// isEnding is why a pod is left whose deletion has begun.
const isEnding = "is terminating"

// evictAll asks for the eviction of each pod once and returns those that are still there. evicted are those whose deletion it
// has begun, also with an error.
func (dr *Drainer) evictAll(ctx context.Context, pods []corev1.Pod, opts cluster.DrainOptions) (left []live.RemainingPod, evicted []corev1.Pod, err error) {
	left = make([]live.RemainingPod, len(pods))
	failed := make([]error, len(pods))
	slots := make(chan struct{}, evictionsAtOnce)
	var calls sync.WaitGroup
	for i := range pods {
		left[i] = live.RemainingPod{Namespace: pods[i].Namespace, Name: pods[i].Name}
		calls.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			left[i].Why, failed[i] = Evict(ctx, dr.all, &pods[i], opts)
			left[i].Budget = budgetIn(left[i].Why)
		})
	}
	calls.Wait()
	for i := range pods {
		if pods[i].DeletionTimestamp == nil && left[i].Why == isEnding {
			evicted = append(evicted, pods[i])
		}
	}
	if errors.Join(failed...) != nil {
		return nil, evicted, firstFault(failed)
	}
	return slices.DeleteFunc(left, func(p live.RemainingPod) bool { return p.Why == "" }), evicted, nil
}

const (
	// silentPodTimeout is how long after its grace period a pod of a silent kubelet counts as
	// dead: clocks differ.
	silentPodTimeout = time.Minute
	// unreadyPodTimeout is the same for a kubelet that reports, and says that its node is not ready: it
	// usually still ends pods, but may lack its container runtime.
	unreadyPodTimeout = 10 * time.Minute
)

// hasEnded reports whether a pod that is being deleted counts as ended although its object is still there. The kubelet of a
// ready node removes the object itself. final says that the machine is deleted next.
func (dr *Drainer) hasEnded(p *corev1.Pod, ready corev1.ConditionStatus, final bool) bool {
	late := dr.now().Sub(p.DeletionTimestamp.Time)
	switch {
	case ready == corev1.ConditionTrue:
		return false
	case hasFinished(p):
		return true
	case ready == corev1.ConditionFalse:
		return final && late > unreadyPodTimeout
	}
	return final && late > silentPodTimeout
}

// hasFinished reports whether the containers of a pod have ended for good.
func hasFinished(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// endsSooner reports whether another eviction changes anything for a pod that is being deleted. It shortens a longer grace
// period. Without one, the API server marks and removes a pod in two writes, and only the next request makes up for the second.
func endsSooner(p *corev1.Pod, opts cluster.DrainOptions) bool {
	grace := p.DeletionGracePeriodSeconds
	return grace != nil && (*grace == 0 && len(p.Finalizers) == 0 || opts.GraceSeconds >= 0 && int64(opts.GraceSeconds) < *grace)
}

// firstFault returns the first error: one is enough to know what to do.
func firstFault(errs []error) error {
	i := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	return errs[i]
}

// staysOnNode reports whether a drain leaves a pod where it is: it belongs to the node
// rather than to the cluster.
func staysOnNode(p *corev1.Pod) bool {
	if _, static := p.Annotations[corev1.MirrorPodAnnotationKey]; static {
		return true
	}
	owner := metav1.GetControllerOf(p)
	return owner != nil && owner.Kind == "DaemonSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String()
}

// Evict asks for the eviction of one pod and says why it is still there; "" when
// it is not.
func Evict(ctx context.Context, all kubernetes.Interface, p *corev1.Pod, opts cluster.DrainOptions) (why string, err error) {
	if p.DeletionTimestamp != nil && !endsSooner(p, opts) {
		return isEnding, nil
	}
	uid := p.UID
	how := &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}
	if opts.GraceSeconds >= 0 {
		grace := int64(opts.GraceSeconds)
		how.GracePeriodSeconds = &grace
	}
	err = all.PolicyV1().Evictions(p.Namespace).Evict(ctx, &policyv1.Eviction{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}, DeleteOptions: how,
	})
	switch {
	case err == nil:
		return isEnding, nil
	case apierrors.IsNotFound(err):
		return "", nil
	case apierrors.IsConflict(err): // another pod of the same name, which is somewhere else
		return "changed meanwhile", nil
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return "is in a namespace that is being deleted", nil
	}
	op := "evict pod " + p.Namespace + "/" + p.Name
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		s := status.Status()
		if budget := causeOf(s, policyv1.DisruptionBudgetCause); budget != "" {
			return budget, nil
		}
		if hasSeveralBudgets(s) {
			return s.Message, nil
		}
	}
	refused := APIError(op, err)
	if fault.Is(refused, fault.Invalid) { // by a webhook, which may think otherwise later
		return "may not be evicted: " + refused.Error(), nil
	}
	return "", refused
}

// hasSeveralBudgets reports whether an eviction was refused because the pod has more than one
// PodDisruptionBudget.
//
// Vendor text: the API server answers it as an internal error.
func hasSeveralBudgets(s metav1.Status) bool {
	return strings.Contains(s.Message, "PodDisruptionBudget")
}

var namedBudget = regexp.MustCompile(`^The disruption budget ([a-z0-9.-]+) `)

// budgetIn returns the name of the budget in the cause of a refused eviction, or nothing.
//
// Vendor text: the cause has a type, but the name only in its message.
func budgetIn(why string) string {
	if m := namedBudget.FindStringSubmatch(why); m != nil {
		return m[1]
	}
	return ""
}

func causeOf(s metav1.Status, kind metav1.CauseType) string {
	if s.Details == nil {
		return ""
	}
	for _, cause := range s.Details.Causes {
		if cause.Type == kind {
			return fmt.Sprintf("%s (%s)", cause.Message, strings.TrimSuffix(s.Message, "."))
		}
	}
	return ""
}
