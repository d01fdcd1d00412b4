package kubeact

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ProbeClusterInput names a cluster.
type ProbeClusterInput struct {
	Ref cluster.Ref `json:"ref"`
	// Etcd counts a running member of etcd as an answer, even without a leader, if that has the objects of a ready or recovered cluster.
	Etcd bool `json:"etcd,omitempty"`
	// RetrySilent asks a silent cluster again for Timing.Settle.
	RetrySilent bool `json:"patient,omitempty"`
}

// ProbeCluster reports whether the Kubernetes API is ready, at the endpoint or on a recorded control plane. It changes nothing.
// Errors: those of the store.
func (k *Kube) ProbeCluster(ctx context.Context, in ProbeClusterInput) (bool, error) {
	defer attempt.Heartbeat(ctx, "asking the control planes")()
	rec, _, err := activities.ReadRecord(ctx, k.Clients.Store, in.Ref)
	if err != nil || rec.Endpoint == "" || rec.Pinned.Bundle == "" { // no machine is created without them
		return false, err
	}
	bundle, err := k.Clients.Store.Object(ctx, rec.Ref, rec.Pinned.Bundle)
	if err != nil {
		return false, err
	}
	etcd := in.Etcd && (rec.Phase == cluster.PhaseReady || rec.RecoversControlPlanes()) && !rec.Spec.HasDatabase()
	for end := time.Now().Add(k.Timing.Settle()); !k.answers(ctx, rec, bundle, etcd); {
		if !in.RetrySilent || time.Now().After(end) {
			return false, ctx.Err()
		}
		select {
		case <-time.After(k.Timing.Poll):
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return true, nil
}

// answers asks the endpoint and all control planes at once, and returns at the first answer.
func (k *Kube) answers(ctx context.Context, rec cluster.Record, bundle secrets.Value, etcd bool) bool {
	ctx, cancel := context.WithTimeout(ctx, attempt.NodeTimeout)
	defer cancel()
	questions := []func() bool{func() bool { return k.Clients.Serves(ctx, rec, bundle, "") }}
	for _, n := range rec.ControlPlanes {
		questions = append(questions, func() bool { return k.Clients.Serves(ctx, rec, bundle, n.Address) }, func() bool {
			if !etcd {
				return false
			}
			h, err := k.Clients.Machines.EtcdHealth(ctx, bundle, n.Address)
			return err == nil && h.Running
		})
	}
	var answered atomic.Bool
	_ = attempt.Each(questions, func(_ int, ask func() bool) error { // never fails
		if ask() {
			answered.Store(true)
			cancel()
		}
		return nil
	})
	return answered.Load()
}
