package world

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ReserveControlPlanes implements activities.KubeAPI.
func (k kubeAPI) ReserveControlPlanes(ctx context.Context, security *cluster.PodSecurity) error {
	reserve, same := security != nil, false
	if err := k.read(ctx, func(s *kubeState) error { same = s.reserved == reserve; return nil }); err != nil || same {
		return err // the API server stores nothing that has not changed
	}
	return k.write(ctx, func(s *kubeState) error {
		s.reserved = reserve
		return nil
	})
}

// MisplacedDaemonSets implements activities.KubeAPI.
func (k kubeAPI) MisplacedDaemonSets(ctx context.Context, security *cluster.PodSecurity) (misplaced, _ []string, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		if s.hasAgent && s.agentSkipsPlanes != (security != nil) {
			misplaced = []string{Agent}
		}
		return nil
	})
	return misplaced, nil, err
}

// PlaceDaemonSets implements activities.KubeAPI.
func (k kubeAPI) PlaceDaemonSets(ctx context.Context, security *cluster.PodSecurity) ([]string, error) {
	if err := k.ReserveControlPlanes(ctx, security); err != nil {
		return nil, err
	}
	if misplaced, _, err := k.MisplacedDaemonSets(ctx, security); len(misplaced) == 0 {
		return nil, err
	}
	return nil, k.write(ctx, func(s *kubeState) error {
		s.agentSkipsPlanes = security != nil
		return nil
	})
}

// Agent is the DaemonSet of AddAgent.
const Agent = "default/agent"

// AddAgent gives the etcd of the newest control plane a DaemonSet that tolerates all taints, in an unprivileged namespace.
func (w *World) AddAgent() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.planes[len(w.planes)-1].etcd.state.hasAgent = true
}

// AgentSkipsControlPlanes reports whether that DaemonSet has the affinity for other nodes.
func (w *World) AgentSkipsControlPlanes() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.planes[len(w.planes)-1].etcd.state.agentSkipsPlanes
}

// ReservesControlPlanes reports whether the etcd of the newest control plane has the admission policy for control planes.
func (w *World) ReservesControlPlanes() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.planes[len(w.planes)-1].etcd.state.reserved
}
