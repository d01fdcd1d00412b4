package kinetest

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// writeEvery is the pause between two writes.
	writeEvery = 250 * time.Millisecond
	// callTimeout ends a request that gets no answer, so that another is sent.
	callTimeout = 15 * time.Second
)

// writer creates ConfigMaps in the namespace default.
type writer struct {
	stack *stack.Stack
	label string

	mu        sync.Mutex
	confirmed []string
	failed    int
}

// WhileWriting runs do while a client creates one object after the other, from before its beginning until after its end. Then it requires each
// object whose creation was confirmed. The client gets a new kubeconfig when its own is refused.
func (s *System) WhileWriting(do func()) {
	s.T.Helper()
	w := &writer{stack: s.Stack, label: fmt.Sprint("writer-", time.Now().UnixNano())}
	ctx, cancel := context.WithCancel(s.T.Context())
	var work sync.WaitGroup
	work.Go(func() { w.run(ctx) })
	defer work.Wait()
	defer cancel()
	s.Until("a first write is confirmed", func() bool { return w.count() > 0 })
	do()
	during := w.count()
	s.Until("a last write is confirmed", func() bool { return w.count() > during })
	cancel()
	work.Wait()

	var list *corev1.ConfigMapList
	maps := s.Kube(Name).CoreV1().ConfigMaps(metav1.NamespaceDefault)
	stack.Eventually(s.T, "list what was written", func(ctx context.Context) (err error) {
		list, err = maps.List(ctx, metav1.ListOptions{LabelSelector: w.label})
		return err
	})
	s.T.Logf("%d writes were confirmed, and %d were not", len(w.confirmed), w.failed)
	if lost := slices.DeleteFunc(w.confirmed, func(name string) bool {
		return slices.ContainsFunc(list.Items, func(m corev1.ConfigMap) bool { return m.Name == name })
	}); len(lost) > 0 {
		s.T.Errorf("these writes were confirmed, and are lost: %v", lost)
	}
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.confirmed)
}

func (w *writer) run(ctx context.Context) {
	var api kubernetes.Interface
	for n := 0; ctx.Err() == nil; n++ {
		var err error
		name := fmt.Sprint(w.label, "-", n)
		if api == nil {
			api, err = w.connect(ctx)
		}
		if err == nil {
			_, err = api.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx,
				&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{w.label: ""}}}, metav1.CreateOptions{})
		}
		if apierrors.IsUnauthorized(err) || errors.As(err, new(x509.UnknownAuthorityError)) {
			api = nil
		}
		w.mu.Lock()
		if err == nil {
			w.confirmed = append(w.confirmed, name)
		} else if ctx.Err() == nil {
			w.failed++
		}
		w.mu.Unlock()
		time.Sleep(writeEvery)
	}
}

func (w *writer) connect(ctx context.Context) (kubernetes.Interface, error) {
	file := filepath.Join(w.stack.Dir(), w.label+".kubeconfig")
	if r, err := w.stack.Ichor(ctx, "kubeconfig", Name, "--write", file); err != nil || r.Code != e2e.OK {
		return nil, errors.Join(err, fmt.Errorf("ichor kubeconfig: %s", r))
	}
	config, err := clientcmd.BuildConfigFromFlags("", file)
	if err != nil {
		return nil, err
	}
	config.Timeout = callTimeout
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return api, nil
}
