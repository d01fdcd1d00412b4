package kube

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	// firstRetry is the pause after the first failure of an object. It doubles up to lastRetry.
	firstRetry = time.Second
	lastRetry  = 5 * time.Minute
	// maxReconciled is how many objects are reconciled at the same time.
	maxReconciled = 10
)

// Reconcile is called with the name of an object that is new, changed or gone. It returns when it wants to be called
// again at the latest; zero is never.
type Reconcile func(ctx context.Context, name string) (again time.Duration, err error)

// Follow calls reconcile for each object, never twice at the same time for one, until ctx ends. Failures are repeated.
func (o *ClusterObjects) Follow(ctx context.Context, log *slog.Logger, reconcile Reconcile) error {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[string](firstRetry, lastRetry))
	changed := func(obj any) {
		if name, err := cache.DeletionHandlingObjectToName(obj); err == nil {
			queue.Add(name.Name)
		}
	}
	informer := cache.NewSharedIndexInformerWithOptions(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
			return o.objects.List(ctx, opts)
		},
		WatchFuncWithContext: func(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
			return o.objects.Watch(ctx, opts)
		},
	}, &unstructured.Unstructured{}, cache.SharedIndexInformerOptions{})
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: changed, DeleteFunc: changed,
		UpdateFunc: func(was, is any) {
			if changedByPeople(was, is) {
				changed(is)
			}
		},
	})
	if err != nil {
		return fault.Wrap(fault.Internal, "watch Cluster objects", err)
	}
	err = informer.SetWatchErrorHandlerWithContext(func(ctx context.Context, _ *cache.Reflector, err error) {
		log.WarnContext(ctx, "Cluster objects cannot be watched; retrying", "namespace", o.Namespace, "error", err)
	})
	if err != nil {
		return fault.Wrap(fault.Internal, "watch Cluster objects", err)
	}
	var running sync.WaitGroup
	running.Go(func() { informer.RunWithContext(ctx) })
	for range maxReconciled {
		running.Go(func() {
			for next(ctx, log, queue, reconcile) {
			}
		})
	}
	<-ctx.Done()
	queue.ShutDown()
	running.Wait()
	return nil
}

// changedByPeople reports whether more than the status of an object has changed. The generation counts changes of the
// spec, and the request to delete the object.
func changedByPeople(was, is any) bool {
	a, ok := was.(*unstructured.Unstructured)
	b, known := is.(*unstructured.Unstructured)
	return !ok || !known || a.GetUID() != b.GetUID() || a.GetGeneration() != b.GetGeneration() ||
		!maps.Equal(a.GetAnnotations(), b.GetAnnotations()) || !maps.Equal(a.GetLabels(), b.GetLabels())
}

// next reconciles one object. It returns false when the queue has ended.
func next(ctx context.Context, log *slog.Logger, queue workqueue.TypedRateLimitingInterface[string], reconcile Reconcile) bool {
	name, ended := queue.Get()
	if ended {
		return false
	}
	defer queue.Done(name)
	again, err := reconcile(ctx, name)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		if !fault.Is(err, fault.Conflict) { // the object has changed meanwhile
			log.WarnContext(ctx, "a Cluster object cannot be reconciled now", "cluster", name, "error", err)
		}
		queue.AddRateLimited(name)
	default:
		queue.Forget(name)
		if again > 0 {
			queue.AddAfter(name, again)
		}
	}
	return true
}
