package adapter

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// KeptVolumes implements sweep.KeptVolumes.
func (s Store) KeptVolumes(ctx context.Context) (map[string][]cluster.KeptVolumes, error) {
	all, err := s.Records(ctx)
	out := map[string][]cluster.KeptVolumes{}
	for _, r := range all {
		out[r.Ref.Name] = r.Record.KeptVolumes()
	}
	return out, err
}
