package world

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func (k kubeAPI) OwnerMark(ctx context.Context) (out cluster.OwnerMark, err error) {
	err = k.read(ctx, func(s *kubeState) error {
		out = s.owner
		return nil
	})
	return out, err
}

func (k kubeAPI) SetOwnerMark(ctx context.Context, mark cluster.OwnerMark) error {
	return k.write(ctx, func(s *kubeState) error {
		s.owner = mark
		return nil
	})
}

// OwnerMark returns that in the etcd of the newest control plane.
func (w *World) OwnerMark() cluster.OwnerMark {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.planes[len(w.planes)-1].etcd.state.owner
}

// RemoveOwnerMark makes the first cluster one that an older release has created.
func (w *World) RemoveOwnerMark() {
	w.change(func() { w.planes[0].etcd.state.owner = cluster.OwnerMark{} })
}
