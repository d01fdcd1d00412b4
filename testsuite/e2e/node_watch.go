package e2e

import (
	"context"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"
)

// NodeWatch follows the nodes of a cluster while something changes them.
type NodeWatch struct {
	Stop func()

	mu sync.Mutex
	// usable says of each node whether it is ready and not cordoned.
	usable map[string]bool
	// Least is how many were usable at the same time.
	Least int
	begun bool
}

// WatchNodes begins to follow the nodes of a cluster.
func (s *System) WatchNodes(name string) *NodeWatch {
	s.T.Helper()
	ctx, cancel := context.WithCancel(s.T.Context())
	var over sync.WaitGroup
	w := &NodeWatch{usable: map[string]bool{}, Stop: func() { cancel(); over.Wait() }}
	_, controller := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(s.Kube(name).CoreV1().RESTClient(), "nodes", "", fields.Everything()),
		ObjectType:    &corev1.Node{},
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    w.see,
			UpdateFunc: func(_, now any) { w.see(now) },
			DeleteFunc: w.gone,
		},
	})
	over.Go(func() { controller.RunWithContext(ctx) })
	s.T.Cleanup(w.Stop)
	s.Until("the nodes are listed", controller.HasSynced)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Least, w.begun = countTrue(w.usable), true
	return w
}

// see records the state of a node.
func (w *NodeWatch) see(now any) {
	n, ok := now.(*corev1.Node)
	if !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.usable[n.Name] = !n.Spec.Unschedulable && slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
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
	w.observe()
}

func (w *NodeWatch) observe() {
	if w.begun {
		w.Least = min(w.Least, countTrue(w.usable))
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
