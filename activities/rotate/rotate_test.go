package rotate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// fixtureSecrets writes the versions of a secret into bundles and configs as text.
type fixtureSecrets struct {
	RotatingSecrets
	*fixture.Cluster
	// accepts are the versions whose clients a node accepts; the first signed its certificate.
	accepts []rotationplan.SecretVersion
}

func (fixtureSecrets) Renew(bundle secrets.Value, _ string, name cluster.SecretName) (secrets.Value, error) {
	return secrets.NewValue([]byte(string(bundle.Reveal()) + " new-" + string(name))), nil
}

func (fixtureSecrets) Client(
	_ activities.SecretVersions, _ cluster.SecretName, shows rotationplan.SecretVersion, trusts []rotationplan.SecretVersion,
) (secrets.Value, error) {
	return secrets.NewValue(fmt.Appendf(nil, "%s shows %s trusts %s", fixture.Canary, shows, trusts)), nil
}

func (fixtureSecrets) Config(
	base secrets.Value, name cluster.SecretName, _ activities.SecretVersions, order []rotationplan.SecretVersion,
) (secrets.Value, error) {
	fields := slices.DeleteFunc(strings.Fields(string(base.Reveal())), func(f string) bool { return strings.HasPrefix(f, string(name)+"=") })
	return secrets.NewValue([]byte(strings.Join(append(fields, versionsText(name, order)), " "))), nil
}

func versionsText(name cluster.SecretName, order []rotationplan.SecretVersion) string {
	return strings.ReplaceAll(fmt.Sprintf("%s=%s", name, order), " ", ",")
}

// Has finds the last setting, as a patch comes after the base.
func (fixtureSecrets) Has(config secrets.Value, name cluster.SecretName, _ activities.SecretVersions, order []rotationplan.SecretVersion) (bool, error) {
	text := string(config.Reveal())
	return strings.HasPrefix(text[strings.LastIndex(text, string(name)+"="):], versionsText(name, order)), nil
}

func (fixtureSecrets) AcceptKeys(base, former secrets.Value) (secrets.Value, error) {
	added := " and-" + strings.Fields(string(former.Reveal()))[1]
	if text := string(base.Reveal()); !strings.Contains(text, added) {
		return secrets.NewValue([]byte(text + added)), nil
	}
	return base, nil
}

// Probe connects as the bundle says.
func (s fixtureSecrets) Probe(_ context.Context, bundle secrets.Value, address string) (live.NodeProbe, error) {
	text := string(bundle.Reveal())
	_, trusts, _ := strings.Cut(text, " trusts ")
	if err := s.OnNode("probe", address, func(*fixture.Node) error { return nil }); err != nil {
		return live.NodeProbe{}, err
	}
	if !strings.Contains(trusts, string(s.accepts[0])) ||
		!slices.ContainsFunc(s.accepts, func(v rotationplan.SecretVersion) bool { return strings.Contains(text, "shows "+string(v)) }) {
		return live.NodeProbe{}, fault.New(fault.Unauthorized, "probe", "the certificate is refused")
	}
	return live.NodeProbe{}, nil
}

func rotationsOf(s *fixture.Cluster, accepts ...rotationplan.SecretVersion) *Rotations {
	u := s.Activities()
	made := fixtureSecrets{Cluster: s, accepts: accepts}
	return &Rotations{
		Store: u.Records.Store, Configs: u.Records.Configs, Secrets: made, Machines: rotatingMachines{secrets: made}, Kube: u.Clients,
		Timing: fixture.Quick,
		Now:    u.Records.Now,
	}
}

// rotatingMachines answers Probe as the fixture's secrets do.
type rotatingMachines struct {
	activities.Machines
	secrets fixtureSecrets
}

func (m rotatingMachines) Probe(ctx context.Context, bundle secrets.Value, address string) (live.NodeProbe, error) {
	return m.secrets.Probe(ctx, bundle, address)
}

var rotationID = RotationInput{Ref: fixture.Ref, ID: "r1"}

// advanceAll begins the replacement of a secret, and records its first steps.
func advanceAll(ctx context.Context, r *Rotations, name cluster.SecretName, n int) error {
	if _, err := r.BeginRotation(ctx, BeginRotationInput{RotationInput: rotationID, Secret: name, From: "bundle"}); err != nil {
		return err
	}
	for _, s := range rotationplan.RotationSteps(name)[:n] {
		if _, err := r.AdvanceRotation(ctx, AdvanceRotationInput{RotationInput: rotationID, Step: s}); err != nil {
			return err
		}
	}
	return nil
}

func advanced(t *testing.T, s *fixture.Cluster, name cluster.SecretName, n int) {
	t.Helper()
	fixture.WantType(t, fixture.Do(t, func(ctx context.Context, r *Rotations) error { return advanceAll(ctx, r, name, n) }, rotationsOf(s)), "")
}

// The record gets the base configs and the bundle of each phase, whatever happens to the worker.
func TestRotationAtEveryMoment(t *testing.T) {
	for _, name := range cluster.SecretNames() {
		for n := range len(rotationplan.RotationSteps(name)) + 1 {
			t.Run(fmt.Sprint(name, " ", n), func(t *testing.T) {
				fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error { return advanceAll(ctx, rotationsOf(s), name, n) },
					func(t *testing.T, s *fixture.Cluster) {
						t.Helper()
						wantPhases(t, s, name, n)
					})
			})
		}
	}
}

func wantPhases(t *testing.T, s *fixture.Cluster, name cluster.SecretName, steps int) {
	t.Helper()
	want := cluster.Rotation{Secret: name}
	for _, step := range rotationplan.RotationSteps(name)[:steps] {
		want, _ = rotationplan.RecordStep(want, step)
	}
	r := s.Rec.Rotation
	if r == nil || r.ID != "r1" || r.Old != "bundle" || r.ControlPlanes != want.ControlPlanes || r.Workers != want.Workers {
		t.Fatalf("%+v, want %+v", r, want)
	}
	for i, phase := range []cluster.RotationPhase{want.ControlPlanes, want.Workers} {
		base := s.Objects[s.Rec.Pinned.BaseConfig[i].Ref]
		if has := strings.Contains(base, versionsText(name, rotationplan.SecretsOf(phase))); has != (phase != "") {
			t.Errorf("base config %q in phase %q", base, phase)
		}
	}
	bundle := s.Objects[s.Rec.Pinned.Bundle]
	shows := rotationplan.SecretsOf(rotationplan.ClientPhase(want))
	switch authority := name == cluster.TalosCA || name == cluster.KubernetesCA; {
	case authority && len(shows) > 1:
		if !strings.Contains(bundle, "shows "+string(shows[0])) {
			t.Errorf("clients have %q, want one that shows the %s", bundle, shows[0])
		}
	case strings.Contains(bundle, "new-"+string(name)) != (shows[0] == rotationplan.NewSecret):
		t.Errorf("clients have %q, want the %s", bundle, shows[0])
	}
	if dropped := name == cluster.EncryptionKey && want.ControlPlanes == cluster.RotationDrop; (len(s.Rec.Former.Keys) == 1) != dropped {
		t.Errorf("former keys: %v", s.Rec.Former.Keys)
	}
}

// A delayed attempt of an earlier rotation changes nothing, and none begins while another is not finished.
func TestRotationRefused(t *testing.T) {
	s := fixture.New()
	r := rotationsOf(s)
	steps := rotationplan.RotationSteps(cluster.TalosCA)
	begin := func(id string, name cluster.SecretName, from string) error {
		_, err := fixture.Act(t, r.BeginRotation, BeginRotationInput{RotationInput: RotationInput{Ref: fixture.Ref, ID: id}, Secret: name, From: from})
		return err
	}
	advance := func(id string, step rotationplan.RotationStep) error {
		_, err := fixture.Act(t, r.AdvanceRotation, AdvanceRotationInput{RotationInput: RotationInput{Ref: fixture.Ref, ID: id}, Step: step})
		return err
	}
	fixture.WantType(t, begin("r0", cluster.TalosCA, "an earlier bundle"), fault.Conflict)
	fixture.WantType(t, begin("r1", cluster.TalosCA, "bundle"), "")
	fixture.WantType(t, begin("r2", cluster.KubernetesCA, "bundle"), fault.Conflict, "talos-ca is not finished")
	fixture.WantType(t, advance("r0", steps[0]), fault.Conflict)
	fixture.WantType(t, advance("r1", steps[1]), fault.Internal, "would skip")
	_, err := fixture.Act(t, r.FinishRotation, rotationID)
	fixture.WantType(t, err, fault.Internal, "is not done yet")
	if s.Rec.Rotation.ControlPlanes != "" || s.Rec.Pinned.Bundle != "bundle" {
		t.Errorf("%+v", s.Rec)
	}
	for _, step := range steps {
		fixture.WantType(t, advance("r1", step), "")
	}
	for range 2 {
		if rec, err := fixture.Act(t, r.FinishRotation, rotationID); err != nil || rec.Rotation != nil {
			t.Errorf("%+v, %v", rec.Rotation, err)
		}
	}
	fixture.WantType(t, advance("r1", steps[0]), fault.Conflict)
}

// What machine configs of the contract cannot have, or what a patch would undo, is refused before anything is written.
func TestPlanRotation(t *testing.T) {
	for name, tc := range map[string]struct {
		contract, patch string
		ask, want       []cluster.SecretName
		left            int
		refused         string
	}{
		"all":                      {contract: "v1.14", want: cluster.SecretNames()},
		"all of an older contract": {contract: "v1.13", want: []cluster.SecretName{"talos-ca", "kubernetes-ca", "aggregator-ca", "bootstrap-token"}, left: 3},
		"some": {
			contract: "v1.14", ask: []cluster.SecretName{"encryption-key", "talos-ca"},
			want: []cluster.SecretName{"talos-ca", "encryption-key"},
		},
		"refused by the contract": {contract: "v1.13", ask: []cluster.SecretName{"talos-ca", "encryption-key"}, refused: "hold one key"},
		"refused by Talos":        {contract: "v1.13", ask: []cluster.SecretName{"machine-token"}, refused: "upgrade to v1.14"},
		"unknown":                 {contract: "v1.14", ask: []cluster.SecretName{"etcd-ca"}, refused: "there is no such secret"},
		"set by a patch":          {contract: "v1.14", patch: "talos-ca=[own]", ask: []cluster.SecretName{"talos-ca"}, refused: "a config patch for group cp"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Pinned.Contract, s.Rec.Pinned.TalosVersion = tc.contract, tc.contract+".1"
			if tc.patch != "" {
				s.Rec.Spec.Talos.Patches = append(s.Rec.Spec.Talos.Patches, fixture.Source("p", "own"))
				s.Bodies["p@own"] = tc.patch
			}
			out, err := fixture.Act(t, rotationsOf(s).PlanRotation, PlanRotationInput{Name: "demo", Secrets: tc.ask})
			if tc.refused != "" {
				fixture.WantType(t, err, fault.Invalid, tc.refused, "nothing was changed")
			} else if err != nil || !slices.Equal(out.Secrets, tc.want) || len(out.Left) != tc.left {
				t.Errorf("%v, left %v, %v", out.Secrets, out.Left, err)
			}
			if s.Rev != 7 || len(s.Objects) != 3 {
				t.Errorf("it wrote: revision %d, objects %v", s.Rev, len(s.Objects))
			}
		})
	}
}

// An unfinished rotation comes first, whatever is asked.
func TestPlanContinuesRotation(t *testing.T) {
	s := fixture.New()
	s.Rec.Pinned.Contract = "v1.14"
	s.Rec.Rotation = &cluster.Rotation{ID: "r1", Secret: cluster.EncryptionKey, Old: "bundle", New: "bundle"}
	out, err := fixture.Act(t, rotationsOf(s).PlanRotation, PlanRotationInput{Name: "demo", Secrets: []cluster.SecretName{cluster.TalosCA}})
	if want := []cluster.SecretName{cluster.EncryptionKey, cluster.TalosCA}; err != nil || !slices.Equal(out.Secrets, want) {
		t.Errorf("%v, %v", out.Secrets, err)
	}
	_, err = fixture.Act(t, rotationsOf(s).PlanRotation, PlanRotationInput{Name: "demo"})
	fixture.WantType(t, err, fault.Conflict, "ichor rotate demo encryption-key")
	s.Rec.Spec.Talos.Patches, s.Bodies["p@own"] = append(s.Rec.Spec.Talos.Patches, fixture.Source("p", "own")), "talos-ca=[own]"
	_, err = fixture.Act(t, rotationsOf(s).PlanRotation, PlanRotationInput{Name: "demo", Secrets: []cluster.SecretName{cluster.TalosCA}})
	fixture.WantType(t, err, fault.Invalid, "a config patch for group cp")
}

// A node proves a phase with its answers: only one that has exactly this phase passes.
func TestProveRotation(t *testing.T) {
	phases := []cluster.RotationPhase{cluster.RotationAccept, cluster.RotationUse, cluster.RotationDrop}
	for _, wanted := range phases {
		for _, has := range append([]cluster.RotationPhase{""}, phases...) {
			s := fixture.New()
			advanced(t, s, cluster.TalosCA, 1)
			r := rotationsOf(s, rotationplan.SecretsOf(has)...)
			o, err := r.open(t.Context(), rotationID)
			if err != nil {
				t.Fatal(err)
			}
			p := proof{Rotations: r, rotating: o, in: ProveRotationInput{RotationInput: rotationID, Target: fixture.Workers[0], Phase: wanted}}
			missing, err := fixture.Act(t, func(ctx context.Context, _ struct{}) (string, error) { return p.check(ctx) }, struct{}{})
			// Nothing but a certificate tells accepting from using.
			passes := wanted == has || wanted == cluster.RotationAccept && has != ""
			if err != nil || (missing == "") != passes {
				t.Errorf("%q proves %s: %q, %v", has, wanted, missing, err)
			}
		}
	}
}

// A node that does not answer proves nothing, least of all that it refuses the old secret.
func TestSilentNodeProvesNothing(t *testing.T) {
	s := fixture.New()
	advanced(t, s, cluster.TalosCA, len(rotationplan.RotationSteps(cluster.TalosCA)))
	s.Nodes[fixture.Workers[0].Node.Address].Err = fault.New(fault.Unavailable, "dial", "no answer")
	fixture.WantType(t, fixture.Do(t, func(ctx context.Context, in ProveRotationInput) error {
		ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		return rotationsOf(s, rotationplan.NewSecret).ProveRotation(ctx, in)
	}, ProveRotationInput{RotationInput: rotationID, Target: fixture.Workers[0], Phase: cluster.RotationDrop}), fault.Unavailable)
}

// After a restoration the control planes can read what former keys have encrypted. The next rotation removes them.
func TestAcceptFormerKeys(t *testing.T) {
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Objects["former"] = fixture.Canary + " former-cp"
		s.Rec.Former.Keys = []cluster.BaseConfig{{Role: cluster.RoleControlPlane, Ref: "former", SHA256: "3"}}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		_, err := rotationsOf(s).AcceptFormerKeys(ctx, RotationInput{Ref: fixture.Ref, ID: "restored"})
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if base := s.Objects[s.Rec.Pinned.BaseConfig[0].Ref]; strings.Count(base, "and-former-cp") != 1 {
			t.Errorf("base config %q", base)
		}
		if r := s.Rec.Rotation; r == nil || r.Secret != cluster.EncryptionKey || r.ControlPlanes != cluster.RotationUse {
			t.Errorf("%+v", r)
		}
	})
	// The snapshot may have Secrets of the key that an unfinished rotation has dropped.
	dropped := fixture.New()
	advanced(t, dropped, cluster.EncryptionKey, len(rotationplan.RotationSteps(cluster.EncryptionKey)))
	if rec, err := fixture.Act(t, rotationsOf(dropped).AcceptFormerKeys, RotationInput{Ref: fixture.Ref, ID: "restored"}); err != nil || rec.Rotation == nil ||
		rec.Rotation.ID != rotationID.ID || rec.Rotation.ControlPlanes != cluster.RotationUse {
		t.Errorf("while the old key is dropped: %+v, %v", rec.Rotation, err)
	}
	s := fixture.New()
	if rec, err := fixture.Act(t, rotationsOf(s).AcceptFormerKeys, rotationID); err != nil || rec.Rotation != nil || s.Rev != 7 {
		t.Errorf("without former keys: %+v, %v", rec.Rotation, err)
	}
}
