package kubelet

import (
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
)

// TestInterruptedDeletion: a pod that is marked with a grace period of 0 is deleted again, unless it only waits for
// finalizers. A mirror pod that stayed would keep its static pod from being shown in a new version.
func TestInterruptedDeletion(t *testing.T) {
	for name, tc := range map[string]struct {
		annotations map[string]string
		finalizers  []string
		deleted     bool
	}{
		"pod":        {deleted: true},
		"mirror pod": {annotations: map[string]string{corev1.MirrorPodAnnotationKey: "hash"}, deleted: true},
		"finalizer":  {finalizers: []string{"example.com/keep"}},
	} {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Name: "p", Namespace: "default", UID: "u", Annotations: tc.annotations, Finalizers: tc.finalizers,
				DeletionTimestamp: &metav1.Time{}, DeletionGracePeriodSeconds: new(int64(0)),
			},
			Status: corev1.PodStatus{Phase: corev1.PodRunning},
		}
		api := fake.NewClientset(pod)
		p := &podSet{store: cache.NewStore(cache.MetaNamespaceKeyFunc), since: map[string]time.Time{}}
		if err := p.store.Add(pod); err != nil {
			t.Fatal(err)
		}
		if err := p.sync(t.Context(), api, true, "", netip.Addr{}); err != nil {
			t.Fatal(err)
		}
		_, err := api.CoreV1().Pods("default").Get(t.Context(), pod.Name, metav1.GetOptions{})
		if deleted := apierrors.IsNotFound(err); deleted != tc.deleted {
			t.Errorf("%s: deleted %t, want %t", name, deleted, tc.deleted)
		}
	}
}
