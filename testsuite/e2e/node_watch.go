package e2e

import (
	"context"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"
)

// NodeWatch follows the nodes of a cluster while something changes them.
type NodeWatch struct {
	prefix string // of the names of the nodes that count
	Stop   func()

	mu sync.Mutex
	// usable says of each node whether it is ready and not cordoned.
	usable map[string]bool
	// Least is how many were usable at the same time, and Cordons how often each was cordoned.
	Least   int
	begun   bool
	Cordons map[string]int
	// LeastUncordoned is like Least, but counts nodes that are not ready, too. A slow machine cannot lower it.
	LeastUncordoned int
	uncordoned      map[string]bool
}

// WatchNodes begins to follow the nodes of a group, or of all groups for an empty name.
func (s *System) WatchNodes(name, group string) *NodeWatch {
	s.T.Helper()
	ctx, cancel := context.WithCancel(s.T.Context())
	var over sync.WaitGroup
	w := &NodeWatch{
		prefix: name + "-" + group, usable: map[string]bool{}, uncordoned: map[string]bool{}, Cordons: map[string]int{},
		Stop: func() { cancel(); over.Wait() },
	}
	_, controller := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(s.Kube(name).CoreV1().RESTClient(), "nodes", "", fields.Everything()),
		ObjectType:    &corev1.Node{},
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(now any) { w.see(nil, now) },
			UpdateFunc: w.see,
			DeleteFunc: w.gone,
		},
	})
	over.Go(func() { controller.RunWithContext(ctx) })
	s.T.Cleanup(w.Stop)
	s.Until("the nodes are listed", controller.HasSynced)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Least, w.LeastUncordoned, w.begun = countTrue(w.usable), countTrue(w.uncordoned), true
	return w
}

// see records the former and the new state of a node.
func (w *NodeWatch) see(was, now any) {
	n, ok := now.(*corev1.Node)
	if !ok || !strings.HasPrefix(n.Name, w.prefix) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uncordoned[n.Name] = !n.Spec.Unschedulable
	w.usable[n.Name] = !n.Spec.Unschedulable && slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
	if old, ok := was.(*corev1.Node); ok && !old.Spec.Unschedulable && n.Spec.Unschedulable {
		w.Cordons[n.Name]++
	}
	w.observe()
}

func (w *NodeWatch) gone(was any) {
	name, err := cache.DeletionHandlingMetaNamespaceKeyFunc(was)
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.usable, name)
	delete(w.uncordoned, name)
	w.observe()
}

func (w *NodeWatch) observe() {
	if w.begun {
		w.Least = min(w.Least, countTrue(w.usable))
		w.LeastUncordoned = min(w.LeastUncordoned, countTrue(w.uncordoned))
	}
}

func countTrue(nodes map[string]bool) (n int) {
	for _, is := range nodes {
		if is {
			n++
		}
	}
	return n
}
