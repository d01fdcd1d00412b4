package tunnel

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

const (
	// leaseDuration is for how long another holder has to be seen silent. Two holders at once do no harm.
	leaseDuration = 3 * every
	// resignTimeout limits how long a silent cluster delays the end of the process.
	resignTimeout = 2 * time.Second
	mostProblem   = 500
)

// acquire returns the Lease if this process holds it now, and nil if another one does. It compares no clocks of two machines.
func (t *Tunnel) acquire(ctx context.Context, api *kube.Client) (*coordinationv1.Lease, error) {
	lease, err := api.Clientset.CoordinationV1().Leases(t.Namespace).Get(ctx, kube.Tunnel, metav1.GetOptions{})
	if err != nil {
		return nil, kube.APIError("read Lease "+kube.Tunnel, err)
	}
	holder := ptr.Deref(lease.Spec.HolderIdentity, "")
	if holder == t.Identity {
		return lease, nil
	}
	if lease.ResourceVersion != t.other {
		t.other, t.otherSince = lease.ResourceVersion, time.Now()
	}
	if holder != "" && time.Since(t.otherSince) < leaseDuration {
		return nil, nil
	}
	return lease, t.report(ctx, api, lease, "a worker is connecting")
}

// report renews the Lease, with why the autoscaler is not connected.
func (t *Tunnel) report(ctx context.Context, api *kube.Client, lease *coordinationv1.Lease, problem string) error {
	lease.Spec.HolderIdentity, lease.Spec.RenewTime = &t.Identity, new(metav1.NowMicro())
	return update(ctx, api, lease, problem)
}

// resign lets another process take over at once.
func (t *Tunnel) resign(ctx context.Context) {
	if t.relays == nil {
		return
	}
	t.stop()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resignTimeout)
	defer cancel()
	api, err := t.Open(ctx)
	if err != nil {
		return
	}
	lease, err := api.Clientset.CoordinationV1().Leases(t.Namespace).Get(ctx, kube.Tunnel, metav1.GetOptions{})
	if err == nil && ptr.Deref(lease.Spec.HolderIdentity, "") == t.Identity {
		lease.Spec.HolderIdentity = nil
		_ = update(ctx, api, lease, "its worker has stopped") // else the Lease expires
	}
}

func update(ctx context.Context, api *kube.Client, lease *coordinationv1.Lease, problem string) error {
	metav1.SetMetaDataAnnotation(&lease.ObjectMeta, kube.TunnelProblem, fault.Clip(problem, mostProblem))
	now, err := api.Clientset.CoordinationV1().Leases(lease.Namespace).Update(ctx, lease, metav1.UpdateOptions{FieldManager: fieldManager})
	if err == nil {
		*lease = *now
	}
	return kube.APIError("renew Lease "+kube.Tunnel, err)
}
