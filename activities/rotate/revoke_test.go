package rotate

import (
	"context"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func (o *fixtureObjects) DeleteBootstrapToken(_ context.Context, former, _ secrets.Value) ([]string, error) {
	o.accepted = slices.DeleteFunc(o.accepted, func(v rotationplan.SecretVersion) bool { return string(v) == string(former.Reveal()) })
	return nil, nil
}

// The old bootstrap token is only deleted while the new one is accepted, and not by a delayed attempt of another rotation.
func TestRevokeBootstrapToken(t *testing.T) {
	s := fixture.New()
	advanced(t, s, cluster.BootstrapToken, len(rotationplan.RotationSteps(cluster.BootstrapToken)))
	r, objects := rotationsOf(s), &fixtureObjects{accepted: []rotationplan.SecretVersion{rotationplan.OldSecret}}
	r.Objects = objects
	o, err := r.open(t.Context(), rotationID)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.revokeToken(t.Context(), o, objects); !fault.Is(err, fault.NotYet) || len(objects.accepted) != 1 {
		t.Fatalf("without the new token: %v, accepted are %v", err, objects.accepted)
	}
	objects.accepted = append(objects.accepted, rotationplan.NewSecret)
	_, err = fixture.Act(t, r.RevokeSecret, RotationInput{Ref: fixture.Ref, ID: "r0"})
	fixture.WantType(t, err, fault.Conflict)
	for range 2 {
		if _, err := fixture.Act(t, r.RevokeSecret, rotationID); err != nil ||
			!slices.Equal(objects.accepted, []rotationplan.SecretVersion{rotationplan.NewSecret}) {
			t.Errorf("%v, accepted are %v", err, objects.accepted)
		}
	}
}
