package controller

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

// tell records an event if there is news: the cluster begins to change, has changed, or waits for a person.
func (r *reconciler) tell(ctx context.Context, o *kube.ClusterObject, v verdict) error {
	was := meta.FindStatusCondition(o.Status.Conditions, conditionReady)
	if v.reason == reasonWaiting || was != nil && was.Reason == v.reason && was.ObservedGeneration == o.Generation && (!v.stuck || was.Message == v.message) {
		return nil
	}
	// The steps of an operation are no news, and two workers may see different ones.
	key := objectVersion(o) + "/" + v.reason
	if v.stuck {
		key += "/" + v.message
	}
	return r.sources.api.Emit(ctx, o, key, v.stuck, v.reason, v.message)
}

// tellDrift records an event if the cluster has drifted in another way than before.
func (r *reconciler) tellDrift(ctx context.Context, o *kube.ClusterObject, next kube.ClusterStatus) error {
	was, is := meta.FindStatusCondition(o.Status.Conditions, conditionDrifted), meta.FindStatusCondition(next.Conditions, conditionDrifted)
	if is == nil || is.Status != metav1.ConditionTrue || was != nil && was.Message == is.Message {
		return nil
	}
	return r.sources.api.Emit(ctx, o, objectVersion(o)+"/"+conditionDrifted+"/"+is.Message, true, conditionDrifted, is.Message)
}

// announce records an event before something is done for a deleted object. A namespace that is being deleted refuses that, with
// the reason NamespaceDeleted.
func (r *reconciler) announce(ctx context.Context, o *kube.ClusterObject, v verdict) error {
	return r.sources.api.Emit(ctx, o, objectVersion(o)+"/"+v.reason, false, v.reason, v.message)
}
