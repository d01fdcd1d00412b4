package kube

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applied "k8s.io/client-go/applyconfigurations/coordination/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The mark is a Lease in kube-system, for the reason that CommitWrite gives. Its times are annotations: those of its spec lose nanoseconds.
const (
	ownerLease   = "ichor-owner"
	ownerSince   = "ichor.dev/owner-since"
	ownerUpdated = "ichor.dev/record-updated"
)

// OwnerMark reads which installation manages the cluster. A mark that is absent or malformed is zero.
func (l *ControlPlanes) OwnerMark(ctx context.Context) (cluster.OwnerMark, error) {
	o, err := l.api.Leases(metav1.NamespaceSystem).Get(ctx, ownerLease, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return cluster.OwnerMark{}, nil
	}
	if err != nil {
		return cluster.OwnerMark{}, APIError("read Lease kube-system/"+ownerLease, err)
	}
	mark := cluster.OwnerMark{Namespace: orZero(o.Spec.HolderIdentity)}
	if mark.Namespace != "" && mark.Since.UnmarshalText([]byte(o.Annotations[ownerSince])) == nil &&
		mark.Updated.UnmarshalText([]byte(o.Annotations[ownerUpdated])) == nil {
		return mark, nil
	}
	return cluster.OwnerMark{}, nil
}

// SetOwnerMark replaces the mark. Safe to repeat.
func (l *ControlPlanes) SetOwnerMark(ctx context.Context, mark cluster.OwnerMark) error {
	lease := applied.Lease(ownerLease, metav1.NamespaceSystem).WithSpec(applied.LeaseSpec().WithHolderIdentity(mark.Namespace)).
		WithAnnotations(map[string]string{ownerSince: mark.Since.UTC().Format(time.RFC3339Nano), ownerUpdated: mark.Updated.UTC().Format(time.RFC3339Nano)})
	_, err := l.api.Leases(metav1.NamespaceSystem).Apply(ctx, lease, metav1.ApplyOptions{FieldManager: FieldManager, Force: true})
	return APIError("write Lease kube-system/"+ownerLease, err)
}
