package activities

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// A recovered cluster has the uid and the volumes of the deleted one. An old attempt must not reach them.
func TestMadeOfALivingClusterStays(t *testing.T) {
	for _, phase := range []cluster.Phase{cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseFailed} {
		s := newFixture()
		s.rec.Phase = phase
		c := &Cloud{Store: fixtureStore{clusterFixture: s}}
		wantType(t, do(t, func(ctx context.Context, in MadeInput) error {
			_, err := c.DeleteMade(ctx, in)
			return err
		}, MadeInput{Ref: testRef, Volumes: true}), fault.Unsafe)
	}
}
