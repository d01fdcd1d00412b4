// Package reach finds whether the nodes of a cluster admit this worker, and corrects the addresses at which it calls them. It has no activity.
package reach

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RunningMachines returns the machines of a cluster that run according to its cloud.
func RunningMachines(ctx context.Context, p cloud.Provider, ref cluster.Ref) ([]cloud.Machine, error) {
	all, err := p.ListMachines(ctx, cloud.Owner{Cluster: ref})
	return slices.DeleteFunc(all, func(m cloud.Machine) bool { return m.State != cloud.MachineRunning || m.Address() == "" }), err
}

// SplitSilent asks the machine API of some machines. Any answer counts, also a refusal: no firewall has dropped the call then.
func SplitSilent(ctx context.Context, api activities.Machines, bundle secrets.Value, machines []cloud.Machine) (answering, silent []cloud.Machine) {
	errs := make([]error, len(machines))
	_ = attempt.Each(machines, func(i int, m cloud.Machine) error { // errors are the result
		_, errs[i] = api.Probe(ctx, bundle, m.Address())
		return nil
	})
	for i, m := range machines {
		if fault.Is(errs[i], fault.Unavailable) {
			silent = append(silent, m)
		} else {
			answering = append(answering, m)
		}
	}
	return answering, silent
}

// lockOutSample is how many worker nodes have to be silent for a lock-out, beside the control planes.
const lockOutSample = 5

// IsLockedOut reports whether the nodes of a cluster seem to refuse this worker: its own address is not admitted, a control plane is among
// the machines that run, and none of these answers. Behind NAT the worker does not know which address they see, so it is no proof.
func IsLockedOut(ctx context.Context, api activities.Machines, rec cluster.Record, bundle secrets.Value, running []cloud.Machine) bool {
	var planes, workers []cloud.Machine
	for _, m := range running {
		if m.Role == cluster.RoleControlPlane {
			planes = append(planes, m)
		} else if len(workers) < lockOutSample {
			workers = append(workers, m)
		}
	}
	if len(planes) == 0 || !rec.Spec.Network.Refuses(api.CallsFrom(planes[0].Address())) {
		return false
	}
	answering, _ := SplitSilent(ctx, api, bundle, append(planes, workers...))
	return len(answering) == 0 && ctx.Err() == nil
}

// PollLockOut is IsLockedOut for those who look again and again: it asks the cloud only if the first control plane is silent.
// Errors: those of the store and of the cloud.
func PollLockOut(ctx context.Context, s activities.Store, api activities.Machines, clouds activities.Clouds, ref cluster.Ref) (bool, error) {
	rec, bundle, err := activities.OpenCluster(ctx, s, ref)
	if err != nil || len(rec.ControlPlanes) == 0 {
		return false, err
	}
	first := rec.ControlPlanes[0].Address
	if !rec.Spec.Network.Refuses(api.CallsFrom(first)) {
		return false, nil
	}
	if _, silent := SplitSilent(ctx, api, bundle, []cloud.Machine{{Public: first}}); len(silent) == 0 {
		return false, nil
	}
	p, _, err := clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return false, err
	}
	running, err := RunningMachines(ctx, p, rec.Ref)
	return err == nil && IsLockedOut(ctx, api, rec, bundle, running), err
}

// RemoveTalosListener returns when the load balancer of a cluster does not forward the machine API. Errors: those of the cloud that
// another attempt does not settle, or the last one when the context ends.
func RemoveTalosListener(ctx context.Context, p cloud.Provider, rec cluster.Record, every time.Duration) error {
	forwarder, ok := p.(cloud.TalosForwarder)
	if !ok || !plan.HasWayIn(rec.Spec) {
		return nil
	}
	for {
		gone, err := forwarder.RemoveTalosListener(ctx, cloud.Owner{Cluster: rec.Ref})
		if gone || err != nil && !fault.Retryable(err) && !fault.Is(err, fault.Ambiguous) {
			return err
		}
		select {
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "remove the listener of the Talos API", cmp.Or(err, ctx.Err()))
		case <-time.After(every):
		}
	}
}
