package kube

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
)

// FinalizersWithin is how long deleted objects may take to go. Their controller may be among them.
const FinalizersWithin = time.Minute

// WhyTerminating is the reason of an object with live.ChangeTerminating.
const WhyTerminating = "it is deleted, and waits for its finalizers"

// AwaitGone waits for the finalizers of deleted objects, and returns the objects that were not seen to be gone after a time.
func (m *Manifests) AwaitGone(ctx context.Context, objects []*unstructured.Unstructured, within time.Duration) []*unstructured.Unstructured {
	left := slices.Clone(objects)
	_ = wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, within, true, func(ctx context.Context) (bool, error) {
		left = slices.DeleteFunc(left, func(obj *unstructured.Unstructured) bool {
			live, err := m.Find(ctx, obj)
			return err == nil && (live == nil || live.GetDeletionTimestamp() == nil)
		})
		return len(left) == 0, nil
	})
	return left
}
