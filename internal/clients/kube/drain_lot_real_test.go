//go:build systems

package kube_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// lotLabel is on the nodes and pods of a lot. As a taint it keeps other pods off these nodes.
const lotLabel = "example.com/lot"

// lot is a node and a namespace of the same name, with pods that the real controllers make and the real scheduler places.
type lot struct {
	t    *testing.T
	api  kubernetes.Interface
	name string
	// size is the number of its pods, allowed what each budget allows when they run.
	size    int
	allowed map[string]int32
	// found are the apps of the pods before the drain.
	found map[types.UID]string
}

func newLot(t *testing.T, api kubernetes.Interface, name string) *lot {
	l := &lot{t: t, api: api, name: name, allowed: map[string]int32{}, found: map[types.UID]string{}}
	inNamespace(t, api, name)
	l.node(name)
	return l
}

// must may be called by kubectl's goroutines.
func (l *lot) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Error(err)
	}
}

func (l *lot) node(name string) {
	room := corev1.ResourceList{corev1.ResourcePods: resource.MustParse("110")}
	_, err := l.api.CoreV1().Nodes().Create(l.t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{lotLabel: l.name, corev1.LabelHostname: name}},
		Spec:       corev1.NodeSpec{Taints: []corev1.Taint{{Key: lotLabel, Effect: corev1.TaintEffectNoSchedule}}},
		Status: corev1.NodeStatus{Capacity: room, Allocatable: room, Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()},
		}},
	}, metav1.CreateOptions{})
	l.must(err)
}

func (l *lot) template(app string, replicas int32, change ...func(*corev1.PodSpec)) (metav1.ObjectMeta, *metav1.LabelSelector, corev1.PodTemplateSpec) {
	l.size += int(replicas)
	spec := corev1.PodSpec{
		Containers: []corev1.Container{{Name: "c", Image: "example.com/c:1"}}, NodeSelector: map[string]string{lotLabel: l.name},
		Tolerations: []corev1.Toleration{{Key: lotLabel, Operator: corev1.TolerationOpExists}}, AutomountServiceAccountToken: new(false),
	}
	for _, f := range change {
		f(&spec)
	}
	labels := map[string]string{"app": app, lotLabel: l.name}
	return metav1.ObjectMeta{Name: app}, &metav1.LabelSelector{MatchLabels: labels},
		corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec}
}

// deployment makes the ReplicaSet of a Deployment.
func (l *lot) deployment(app string, replicas int32, change ...func(*corev1.PodSpec)) {
	meta, selector, pod := l.template(app, replicas, change...)
	_, err := l.api.AppsV1().ReplicaSets(l.name).Create(l.t.Context(),
		&appsv1.ReplicaSet{ObjectMeta: meta, Spec: appsv1.ReplicaSetSpec{Replicas: &replicas, Selector: selector, Template: pod}}, metav1.CreateOptions{})
	l.must(err)
}

func (l *lot) statefulSet(app string) {
	meta, selector, pod := l.template(app, 1)
	_, err := l.api.AppsV1().StatefulSets(l.name).Create(l.t.Context(),
		&appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Selector: selector, Template: pod}}, metav1.CreateOptions{})
	l.must(err)
}

func (l *lot) daemonSet(app string) {
	meta, selector, pod := l.template(app, 1)
	_, err := l.api.AppsV1().DaemonSets(l.name).Create(l.t.Context(),
		&appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: pod}}, metav1.CreateOptions{})
	l.must(err)
}

func (l *lot) pod(app string, change ...func(*corev1.Pod)) {
	_, _, template := l.template(app, 1)
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: app, Labels: template.Labels}, Spec: template.Spec}
	for _, f := range change {
		f(p)
	}
	_, err := l.api.CoreV1().Pods(l.name).Create(l.t.Context(), p, metav1.CreateOptions{})
	l.must(err)
}

func (l *lot) budget(name, app string, allowed int32, spec policyv1.PodDisruptionBudgetSpec) {
	l.allowed[name] = allowed
	guard(l.t, l.api, l.name, name, app, spec)
}

func withEmptyDir(p *corev1.PodSpec) {
	p.Volumes = []corev1.Volume{{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}}
}

// tolerant tolerates every taint, and fits the drained node only.
func (l *lot) tolerant(p *corev1.PodSpec) {
	p.Tolerations, p.NodeSelector = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}, map[string]string{corev1.LabelHostname: l.name}
}

func (l *lot) mirror(p *corev1.Pod) {
	p.Annotations, p.Spec.NodeName = map[string]string{corev1.MirrorPodAnnotationKey: "x"}, l.name
}

// ofOperator gives a pod a controller that is none of Kubernetes' own.
func (l *lot) ofOperator(p *corev1.Pod) {
	owner, err := l.api.CoreV1().ConfigMaps(l.name).Create(l.t.Context(),
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: p.Name}}, metav1.CreateOptions{})
	l.must(err)
	p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap"))}
}

func (l *lot) relabel(pod, app string) {
	body := fmt.Appendf(nil, `{"metadata":{"labels":{"app":%q}}}`, app)
	_, err := l.api.CoreV1().Pods(l.name).Patch(l.t.Context(), pod, types.MergePatchType, body, metav1.PatchOptions{})
	l.must(err)
}

// pods are those on the node.
func (l *lot) pods() []corev1.Pod {
	list, err := l.api.CoreV1().Pods(l.name).List(l.t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + l.name})
	l.must(err)
	return list.Items
}

// settle waits until all pods have started and the budgets have counted them.
func (l *lot) settle() {
	kubetest.Eventually(l.t, "pods and budgets of "+l.name, func() error {
		for _, p := range l.pods() {
			if p.Status.Phase != corev1.PodPending {
				l.found[p.UID] = p.Labels["app"]
			}
		}
		if len(l.found) != l.size {
			return fault.New(fault.NotYet, "pods", "%v of %d", l.found, l.size)
		}
		list, err := l.api.PolicyV1().PodDisruptionBudgets(l.name).List(l.t.Context(), metav1.ListOptions{})
		for _, b := range list.Items {
			allowed, counted := l.allowed[b.Name]
			if s := b.Status; counted && (s.ObservedGeneration != b.Generation || s.ExpectedPods == 0 || s.DisruptionsAllowed != allowed) {
				return fault.New(fault.NotYet, "budgets", "%s: %+v", b.Name, s)
			}
		}
		return err
	}, fault.NotYet)
}

// gone are the apps of the pods that were found and are there no more, sorted.
func (l *lot) gone() []string {
	var out []string
	pods := l.pods()
	for uid, app := range l.found {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == uid }) {
			out = append(out, app)
		}
	}
	slices.Sort(out)
	return out
}

// playKubelets keeps the nodes of all lots ready, starts their pods and removes those that are deleted. At the end of the test it
// removes the nodes. A call that fails is repeated with the next resync or heartbeat.
func playKubelets(t *testing.T, api kubernetes.Interface) {
	ctx, ofLots := t.Context(), metav1.ListOptions{LabelSelector: lotLabel}
	factory := informers.NewSharedInformerFactoryWithOptions(api, time.Second,
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = lotLabel }))
	handle := func(object any) { runPod(ctx, api, object.(*corev1.Pod).DeepCopy()) }
	_, err := factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: handle, UpdateFunc: func(_, p any) { handle(p) }})
	if err != nil {
		t.Fatal(err)
	}
	factory.StartWithContext(ctx)
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		for ctx.Err() == nil {
			list, _ := api.CoreV1().Nodes().List(ctx, ofLots)
			for _, n := range list.Items {
				n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()}}
				_, _ = api.CoreV1().Nodes().UpdateStatus(ctx, &n, metav1.UpdateOptions{})
			}
			select {
			case <-ctx.Done():
			case <-time.After(4 * time.Second):
			}
		}
	})
	t.Cleanup(func() {
		factory.Shutdown()
		heartbeats.Wait()
		if err := api.CoreV1().Nodes().DeleteCollection(context.WithoutCancel(ctx), metav1.DeleteOptions{}, ofLots); err != nil {
			t.Error(err)
		}
	})
}

// runPod does a kubelet's next step for a pod. The apps finished and unready do what their names say.
func runPod(ctx context.Context, api kubernetes.Interface, p *corev1.Pod) {
	pods := api.CoreV1().Pods(p.Namespace)
	switch {
	case p.Spec.NodeName == "":
	case p.DeletionTimestamp != nil:
		_ = pods.Delete(ctx, p.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &metav1.Preconditions{UID: &p.UID}})
	case p.Status.Phase == corev1.PodPending:
		p.Status.Phase, p.Status.Conditions = corev1.PodRunning, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		switch p.Labels["app"] {
		case "finished":
			p.Status.Phase, p.Status.Conditions = corev1.PodSucceeded, nil
		case "unready":
			p.Status.Conditions[0].Status = corev1.ConditionFalse
		}
		_, _ = pods.UpdateStatus(ctx, p, metav1.UpdateOptions{})
	}
}
