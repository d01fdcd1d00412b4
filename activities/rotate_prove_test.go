package activities

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fixtureObjects are the objects of a cluster during a rotation.
type fixtureObjects struct {
	RotationAPI
	heartbeat time.Time
}

func (o *fixtureObjects) OpenRotation(context.Context, cluster.Record, secrets.Value, string) (RotationAPI, error) {
	return o, nil
}

func (o *fixtureObjects) KubeletHeartbeat(context.Context, string) (time.Time, error) {
	return o.heartbeat, nil
}

// A Node that is Ready from before proves nothing, nor does a last renewal of the kubelet that is being stopped. The node's clock does not matter.
func TestWorkerProvesItsRestartedKubelet(t *testing.T) {
	s := newFixture()
	advanced(t, s, cluster.KubernetesCA, 2)
	r, objects := s.rotations(), &fixtureObjects{}
	r.Objects = objects
	o, err := r.open(t.Context(), rotationID)
	if err != nil {
		t.Fatal(err)
	}
	p := proof{Rotations: r, rotating: o, in: ProveRotationInput{RotationInput: rotationID, Target: workers[0], Phase: cluster.RotationAccept}}
	for i, tc := range []struct {
		second int64
		proven bool
	}{{50, false}, {50, false}, {60, false}, {60, false}, {7, true}} {
		objects.heartbeat = time.Unix(tc.second, 0)
		missing, err := act(t, func(ctx context.Context, _ struct{}) (string, error) { return p.check(ctx) }, struct{}{})
		if err != nil || (missing == "") != tc.proven {
			t.Errorf("check %d: %q, %v", i, missing, err)
		}
	}
}
