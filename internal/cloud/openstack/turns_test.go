package openstack_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

func TestControlPlanesAreScheduledOneAtATime(t *testing.T) {
	// The scheduler is paused briefly, or for longer than a create may wait.
	for pause, want := range map[time.Duration]int{5 * time.Second: 3, time.Minute: 1} {
		inProject(t, pause.String(), sim.Options{}, func(t *testing.T, w *project) {
			w.withoutEndpoint()
			owner := cloud.Owner{Cluster: shop.Cluster, Group: cluster.ControlPlaneGroup}
			step, err := w.p.PlacementStep(owner, "nova", 0)
			w.must(err)
			placement, err := w.p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: owner, Step: step, Create: true})
			w.must(err)
			w.SetPaused(sim.Scheduler, true)
			var together sync.WaitGroup
			for _, id := range []string{"a1", "a2", "a3"} {
				req := w.request(id)
				req.Spec.Owner, req.Spec.Role, req.Spec.PlacementGroup = owner, cluster.RoleControlPlane, placement.Resource.ID
				together.Go(func() {
					_, err := w.p.EnsureMachine(t.Context(), req)
					if err != nil && (!fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "host")) {
						t.Error(err)
					}
				})
			}
			time.Sleep(pause)
			if n := len(w.List("servers")); n != 1 {
				t.Errorf("%d servers wait for a host, want 1", n)
			}
			w.SetPaused(sim.Scheduler, false)
			together.Wait()
			if n := len(w.List("servers")); n != want {
				t.Errorf("%d servers in the end, want %d", n, want)
			}
		})
	}
}
