package sweep

import (
	"context"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// KeptVolumes lists the volumes that deletions have kept.
type KeptVolumes interface {
	// KeptVolumes returns those of all records that can be read, by name.
	KeptVolumes(ctx context.Context) (map[string][]cluster.KeptVolumes, error)
}

// ForgetGoneVolumesInput is empty.
type ForgetGoneVolumesInput struct{}

// ForgetGoneVolumes forgets the kept volumes of deleted clusters that people have deleted in the cloud. Those of a cloud that does not answer stay
// in their records. Safe to repeat.
func (s *Sweeps) ForgetGoneVolumes(ctx context.Context, _ ForgetGoneVolumesInput) error {
	defer attempt.Heartbeat(ctx, "looking for kept volumes")()
	all, err := s.Kept.KeptVolumes(ctx)
	for name, kept := range all {
		for _, k := range kept {
			if err := (activities.KeptVolumeFinder{Store: s.Store, Clouds: s.Clouds}).LookFor(ctx, name, k); err != nil {
				activity.GetLogger(ctx).Warn("the kept volumes of a deleted cluster could not be listed", "cluster", name, "uid", k.UID, "error", err)
			}
		}
	}
	return err
}
