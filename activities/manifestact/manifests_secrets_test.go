package manifestact_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// withSecrets is a fixture whose spec has a token as before, another one from a new reference, and a third that is new.
func withSecrets() *fixture.Cluster {
	s := fixture.New()
	s.Values = map[secrets.Ref]string{"env:OLD": fixture.Canary + " old", "env:NEW": fixture.Canary + " new"}
	s.Rec.Spec.Secrets = []cluster.KubeSecret{
		fixture.KubeSecret("same", "env:OLD"), fixture.KubeSecret("renewed", "env:NEW"), fixture.KubeSecret("more", "env:NEW"),
	}
	return s
}

var secretsBefore = []cluster.KubeSecret{
	fixture.KubeSecret("same", "env:OLD"), fixture.KubeSecret("renewed", "env:OLD"), fixture.KubeSecret("removed", "env:OLD"),
}

// Only changed Secrets are set: the others may have been changed in the cluster.
func TestSetKubeSecretsAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, withSecrets, func(ctx context.Context, s *fixture.Cluster) error {
		_, err := s.Activities().SetKubeSecrets(ctx, manifestact.SetKubeSecretsInput{Ref: fixture.Ref, Before: secretsBefore})
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		want := map[string]string{"kube-system/cloud#renewed": fixture.Canary + " new", "kube-system/cloud#more": fixture.Canary + " new"}
		if diff := cmp.Diff(want, s.Set); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestSetKubeSecretsNamesTheReference(t *testing.T) {
	s := withSecrets()
	delete(s.Values, "env:NEW")
	_, err := fixture.Act(t, s.Activities().SetKubeSecrets, manifestact.SetKubeSecretsInput{Ref: fixture.Ref, Before: secretsBefore})
	fixture.WantType(t, err, fault.NotFound, "spec.secrets[1].from: ")
}

// A reference that the worker cannot read is found before anything changes.
func TestResolveUpgradeReadsNewSecrets(t *testing.T) {
	s := withSecrets()
	spec := s.Rec.Spec
	s.Rec.Spec.Secrets = secretsBefore
	_, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}})
	fixture.WantType(t, err, "")
	delete(s.Values, "env:NEW")
	_, err = fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}})
	fixture.WantType(t, err, fault.Invalid, "spec.secrets[1].from: ", "spec.secrets[2].from: ")
}
