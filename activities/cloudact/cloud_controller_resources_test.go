package cloudact_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A recovered cluster has the uid and the volumes of the deleted one. An old attempt must not reach them.
func TestMadeOfALivingClusterStays(t *testing.T) {
	for _, phase := range []cluster.Phase{cluster.PhaseCreating, cluster.PhaseReady, cluster.PhaseFailed} {
		s := fixture.New()
		s.Rec.Phase = phase
		c := &cloudact.Cloud{Store: fixture.Store{Cluster: s}}
		fixture.WantType(t, fixture.Do(t, func(ctx context.Context, in kubeact.MadeInput) error {
			_, err := c.DeleteMade(ctx, in)
			return err
		}, kubeact.MadeInput{Ref: fixture.Ref, Volumes: true}), fault.Unsafe)
	}
}
