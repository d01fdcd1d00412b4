package kube

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applied "k8s.io/client-go/applyconfigurations/coordination/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// ControlPlanes reads and writes the Lease objects that show whether a control plane does its work.
type ControlPlanes struct{ api coordination.LeasesGetter }

const (
	// writeCheck is the name of the Lease of CommitWrite.
	writeCheck = "ichor-write-check"
	// watchCheck is that of WatchWrite.
	watchCheck = "ichor-watch-check"
	// leaseTries limits the calls that lose against another client.
	leaseTries = 5
)

// CommitWrite returns nil when the API server has stored a new object. It deletes that at once, and so one that an interrupted
// call has left. The object is a Lease in kube-system, which admission webhooks have to leave alone for leaders to be elected.
func (l *ControlPlanes) CommitWrite(ctx context.Context) (err error) {
	leases := l.api.Leases(metav1.NamespaceSystem)
	for range leaseTries {
		_, err = leases.Create(ctx, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: writeCheck}}, metav1.CreateOptions{FieldManager: FieldManager})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			break
		}
		if err := leases.Delete(ctx, writeCheck, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return APIError("delete Lease kube-system/"+writeCheck, err)
		}
		if err == nil {
			break
		}
	}
	return APIError("create Lease kube-system/"+writeCheck, err)
}

// WatchWrite renews a Lease, and returns nil when that has reached the API server's watch cache, which feeds its watches. It waits until ctx
// ends. Errors: NotYet if the cache is behind.
func (l *ControlPlanes) WatchWrite(ctx context.Context) error {
	const op = "renew Lease kube-system/" + watchCheck
	leases := l.api.Leases(metav1.NamespaceSystem)
	renewed := applied.Lease(watchCheck, metav1.NamespaceSystem).WithSpec(applied.LeaseSpec().WithRenewTime(metav1.NowMicro()))
	written, err := leases.Apply(ctx, renewed, metav1.ApplyOptions{FieldManager: FieldManager, Force: true})
	if err != nil {
		return APIError(op, err)
	}
	_, err = leases.Get(ctx, watchCheck, metav1.GetOptions{ResourceVersion: written.ResourceVersion}) // with a version, it reads the cache
	if err != nil && (ctx.Err() != nil || apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge)) {
		return fault.New(fault.NotYet, op, "watches have not seen it")
	}
	return APIError(op, err)
}

// Lease reads a Lease. Errors: NotFound.
func (l *ControlPlanes) Lease(ctx context.Context, name live.LeaseName) (live.Lease, error) {
	o, err := l.api.Leases(name.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
	if err != nil {
		return live.Lease{}, APIError("read Lease "+name.String(), err)
	}
	return leaseOf(o.Spec), nil
}

// APIServerLease reads the Lease that the API server of a node renews through itself, every ten seconds. Errors: NotFound.
func (l *ControlPlanes) APIServerLease(ctx context.Context, node string) (live.Lease, error) {
	op := "read the Lease of the API server on " + node
	list, err := l.api.Leases(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "apiserver.kubernetes.io/identity=kube-apiserver"})
	if err != nil {
		return live.Lease{}, APIError(op, err)
	}
	for i := range list.Items {
		if o := &list.Items[i]; live.IsHostOf(o.Labels[corev1.LabelHostname], node) {
			return leaseOf(o.Spec), nil
		}
	}
	return live.Lease{}, fault.New(fault.NotFound, op, "there is none")
}

// RevokeLease makes a leader step down, unless the Lease has another holder by now. It writes live.RevokedHolder in its place.
//
// There are never two leaders, for the reason that a leader which is cut off causes none: it exits at its renew deadline, and the
// candidates first wait for the whole duration of the Lease, which is longer. An empty holder or a deletion would let them start at once.
func (l *ControlPlanes) RevokeLease(ctx context.Context, name live.LeaseName, holder string) (err error) {
	leases := l.api.Leases(name.Namespace)
	for range leaseTries {
		var o *coordinationv1.Lease
		if o, err = leases.Get(ctx, name.Name, metav1.GetOptions{}); err != nil || leaseOf(o.Spec).Holder != holder {
			break
		}
		o.Spec.HolderIdentity = new(live.RevokedHolder)
		if _, err = leases.Update(ctx, o, metav1.UpdateOptions{FieldManager: FieldManager}); !apierrors.IsConflict(err) {
			break
		}
	}
	return APIError("update Lease "+name.String(), err)
}

func leaseOf(s coordinationv1.LeaseSpec) live.Lease {
	return live.Lease{
		Holder: orZero(s.HolderIdentity), Duration: time.Duration(orZero(s.LeaseDurationSeconds)) * time.Second,
		Acquired: orZero(s.AcquireTime).Time, Renewed: orZero(s.RenewTime).Time, Transitions: int(orZero(s.LeaseTransitions)), Coordinated: s.Strategy != nil,
	}
}

func orZero[T any](p *T) (out T) {
	if p != nil {
		out = *p
	}
	return out
}
