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
