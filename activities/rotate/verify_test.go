package rotate

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// fixtureObjects are the objects of a cluster during a rotation.
type fixtureObjects struct {
	RotationAPI
	heartbeat time.Time
	// accepted are the versions whose credentials the API server accepts.
	accepted []rotationplan.SecretVersion
}

func (o *fixtureObjects) OpenRotation(context.Context, cluster.Record, secrets.Value, string) (RotationAPI, error) {
	return o, nil
}

func (o *fixtureObjects) KubeletHeartbeat(context.Context, string) (time.Time, error) {
	return o.heartbeat, nil
}

// A Node that is Ready from before proves nothing, nor does a last renewal of the kubelet that is being stopped. The node's clock does not matter.
func TestWorkerProvesItsRestartedKubelet(t *testing.T) {
	s := fixture.New()
	advanced(t, s, cluster.KubernetesCA, 2)
	r, objects := rotationsOf(s), &fixtureObjects{}
	r.Objects = objects
	o, err := r.open(t.Context(), rotationID)
	if err != nil {
		t.Fatal(err)
	}
	p := proof{Rotations: r, rotating: o, in: ProveRotationInput{RotationInput: rotationID, Target: fixture.Workers[0], Phase: cluster.RotationAccept}}
	for i, tc := range []struct {
		second int64
		proven bool
	}{{50, false}, {50, false}, {60, false}, {60, false}, {7, true}} {
		objects.heartbeat = time.Unix(tc.second, 0)
		missing, err := fixture.Act(t, func(ctx context.Context, _ struct{}) (string, error) { return p.check(ctx) }, struct{}{})
		if err != nil || (missing == "") != tc.proven {
			t.Errorf("check %d: %q, %v", i, missing, err)
		}
	}
}

func (fixtureSecrets) Credential(bundle secrets.Value, name cluster.SecretName) (secrets.Value, error) {
	if strings.Contains(string(bundle.Reveal()), "new-"+string(name)) {
		return secrets.NewValue([]byte(rotationplan.NewSecret)), nil
	}
	return secrets.NewValue([]byte(rotationplan.OldSecret)), nil
}

func (o *fixtureObjects) Accepts(_ context.Context, _ cluster.SecretName, credential secrets.Value) (bool, error) {
	return slices.Contains(o.accepted, rotationplan.SecretVersion(credential.Reveal())), nil
}

// An API server proves the version in use, whether or not its config has room for two, and at last that it refuses the old one.
func TestAPIServerProvesCredentials(t *testing.T) {
	const old, renewed = rotationplan.OldSecret, rotationplan.NewSecret
	for _, tc := range []struct {
		phase    cluster.RotationPhase
		accepted []rotationplan.SecretVersion
		proven   bool
	}{
		{cluster.RotationAccept, []rotationplan.SecretVersion{old}, true},
		{cluster.RotationUse, []rotationplan.SecretVersion{old}, false},
		{cluster.RotationUse, []rotationplan.SecretVersion{renewed}, true},
		{cluster.RotationDrop, []rotationplan.SecretVersion{old, renewed}, false},
		{cluster.RotationDrop, nil, false},
		{cluster.RotationDrop, []rotationplan.SecretVersion{renewed}, true},
	} {
		s := fixture.New()
		advanced(t, s, cluster.AggregatorCA, 1)
		r := rotationsOf(s)
		r.Objects = &fixtureObjects{accepted: tc.accepted}
		o, err := r.open(t.Context(), rotationID)
		if err != nil {
			t.Fatal(err)
		}
		p := proof{Rotations: r, rotating: o, in: ProveRotationInput{Phase: tc.phase}}
		missing, err := fixture.Act(t, func(ctx context.Context, _ struct{}) (string, error) { return p.credentials(ctx) }, struct{}{})
		if err != nil || (missing == "") != tc.proven {
			t.Errorf("%s with %v: %q, %v", tc.phase, tc.accepted, missing, err)
		}
	}
}
