package activities

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// freshConfigs renders base configs anew.
type freshConfigs struct{ fixtureConfigs }

func (freshConfigs) Base(_ cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error) {
	return secrets.NewValue([]byte(string(bundle.Reveal()) + " fresh-" + string(role))), nil
}

// New machines of a lost cluster get the secrets that the lost ones had, in every step of a rotation. They can read what any former
// encryption key has encrypted.
func TestRecoveryKeepsRotatedSecrets(t *testing.T) {
	for _, name := range cluster.SecretNames() {
		for n := range len(plan.RotationSteps(name)) + 1 {
			t.Run(fmt.Sprint(name, " ", n), func(t *testing.T) {
				s := newFixture()
				advanced(t, s, name, n)
				was := *s.rec.Rotation
				configs := recoveredConfigs(t, s)
				for i, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
					phase := plan.PhaseOf(was, role)
					if name == cluster.EncryptionKey && phase == cluster.RotationDrop {
						phase = cluster.RotationUse // the backup may be older
					}
					if has := strings.Contains(configs[i], versionsText(name, plan.SecretsOf(phase))); has != (phase != "") {
						t.Errorf("the %s has %q in phase %q", role, configs[i], phase)
					}
					if !strings.HasPrefix(configs[i], s.objects["bundle"]) {
						t.Errorf("the %s is not made of the cluster's bundle, but %q", role, configs[i])
					}
				}
			})
		}
	}
}

// After a finished rotation the keys of older backups are accepted, until RotateSecrets removes them. Other clusters get no rotation.
func TestRecoveryAcceptsFormerKeys(t *testing.T) {
	s := newFixture()
	if configs := recoveredConfigs(t, s); strings.Contains(configs[0], "and-") || s.rec.Rotation != nil {
		t.Errorf("without former keys: %q, %+v", configs[0], s.rec.Rotation)
	}
	s = newFixture()
	advanced(t, s, cluster.EncryptionKey, len(plan.RotationSteps(cluster.EncryptionKey)))
	if _, err := act(t, rotationsOf(s).FinishRotation, rotationID); err != nil {
		t.Fatal(err)
	}
	configs := recoveredConfigs(t, s)
	if !strings.Contains(configs[0], "and-") || strings.Contains(configs[1], "and-") {
		t.Errorf("configs %q", configs)
	}
	if r := s.rec.Rotation; r == nil || r.Secret != cluster.EncryptionKey || r.ControlPlanes != cluster.RotationUse {
		t.Errorf("%+v", r)
	}
}

// recoveredConfigs are the base configs that new machines of the cluster would get, after two attempts.
func recoveredConfigs(t *testing.T, s *clusterFixture) []string {
	t.Helper()
	r := s.upgrades().Records
	r.Configs, r.Secrets = freshConfigs{fixtureConfigs{s}}, fixtureSecrets{clusterFixture: s}
	for range 2 {
		_, err := act(t, r.ReopenRecord, ReopenRecordInput{Ref: testRef, Recovery: cluster.Recovery{ID: "lost", Key: "backup"}})
		wantType(t, err, "")
	}
	out, err := act(t, r.EnsureBaseConfigs, EnsureBaseConfigsInput{Ref: testRef})
	if err != nil || len(out.BaseConfig) != 2 {
		t.Fatalf("%+v, %v", out, err)
	}
	return []string{s.objects[out.BaseConfig[0].Ref], s.objects[out.BaseConfig[1].Ref]}
}

// Until etcd is restored, another backup may take the place of the first one, which turned out to be damaged.
func TestRecoveryChangesItsBackup(t *testing.T) {
	for machine, want := range map[string]string{"": "second", "m1": "first"} {
		s := newFixture()
		r := s.upgrades().Records
		s.rec.Phase, s.rec.BootstrapMachine, s.rec.Recovery = cluster.PhaseCreating, machine, &cluster.Recovery{ID: "run", Key: "first"}
		rec, err := act(t, r.ReopenRecord, ReopenRecordInput{Ref: testRef, Recovery: cluster.Recovery{ID: "other", Key: "second", Where: "s3://elsewhere"}})
		wantType(t, err, "")
		if rec.Recovery.Key != want || rec.Recovery.ID != "run" || (rec.Recovery.Where != "") != (want == "second") {
			t.Errorf("bootstrap machine %q: %+v", machine, rec.Recovery)
		}
	}
}
