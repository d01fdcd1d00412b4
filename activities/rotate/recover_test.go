package rotate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// freshConfigs renders base configs anew.
type freshConfigs struct{ fixture.Configs }

func (freshConfigs) Base(_ cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error) {
	return secrets.NewValue([]byte(string(bundle.Reveal()) + " fresh-" + string(role))), nil
}

// New machines of a lost cluster get the secrets that the lost ones had, in every step of a rotation. They can read what any former
// encryption key has encrypted.
func TestRecoveryKeepsRotatedSecrets(t *testing.T) {
	for _, name := range cluster.SecretNames() {
		for n := range len(rotationplan.RotationSteps(name)) + 1 {
			t.Run(fmt.Sprint(name, " ", n), func(t *testing.T) {
				s := fixture.New()
				advanced(t, s, name, n)
				was := *s.Rec.Rotation
				configs := recoveredConfigs(t, s)
				for i, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
					phase := rotationplan.PhaseOf(was, role)
					if name == cluster.EncryptionKey && phase == cluster.RotationDrop {
						phase = cluster.RotationUse // the backup may be older
					}
					if has := strings.Contains(configs[i], versionsText(name, rotationplan.SecretsOf(phase))); has != (phase != "") {
						t.Errorf("the %s has %q in phase %q", role, configs[i], phase)
					}
					if !strings.HasPrefix(configs[i], s.Objects["bundle"]) {
						t.Errorf("the %s is not made of the cluster's bundle, but %q", role, configs[i])
					}
				}
			})
		}
	}
}

// After a finished rotation the keys of older backups are accepted, until RotateSecrets removes them. Other clusters get no rotation.
func TestRecoveryAcceptsFormerKeys(t *testing.T) {
	s := fixture.New()
	if configs := recoveredConfigs(t, s); strings.Contains(configs[0], "and-") || s.Rec.Rotation != nil {
		t.Errorf("without former keys: %q, %+v", configs[0], s.Rec.Rotation)
	}
	s = fixture.New()
	advanced(t, s, cluster.EncryptionKey, len(rotationplan.RotationSteps(cluster.EncryptionKey)))
	if _, err := fixture.Act(t, rotationsOf(s).FinishRotation, rotationID); err != nil {
		t.Fatal(err)
	}
	configs := recoveredConfigs(t, s)
	if !strings.Contains(configs[0], "and-") || strings.Contains(configs[1], "and-") {
		t.Errorf("configs %q", configs)
	}
	if r := s.Rec.Rotation; r == nil || r.Secret != cluster.EncryptionKey || r.ControlPlanes != cluster.RotationUse {
		t.Errorf("%+v", r)
	}
}

// recoveredConfigs are the base configs that new machines of the cluster would get, after two attempts.
func recoveredConfigs(t *testing.T, s *fixture.Cluster) []string {
	t.Helper()
	r := s.Activities().Records
	r.Configs, r.Secrets = freshConfigs{fixture.Configs{Cluster: s}}, fixtureSecrets{Cluster: s}
	for range 2 {
		_, err := fixture.Act(t, r.ReopenRecord, activities.ReopenRecordInput{Ref: fixture.Ref, Recovery: cluster.Recovery{ID: "lost", Key: "backup"}})
		fixture.WantType(t, err, "")
	}
	out, err := fixture.Act(t, r.EnsureBaseConfigs, activities.EnsureBaseConfigsInput{Ref: fixture.Ref})
	if err != nil || len(out.BaseConfig) != 2 {
		t.Fatalf("%+v, %v", out, err)
	}
	return []string{s.Objects[out.BaseConfig[0].Ref], s.Objects[out.BaseConfig[1].Ref]}
}
