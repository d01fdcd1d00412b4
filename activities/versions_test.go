package activities

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
)

func source(ref, sum string) cluster.Source { return cluster.Source{Ref: ref, SHA256: sum} }

func TestResolveUpgrade(t *testing.T) {
	s := newFixture()
	out, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{
		TalosVersion: "v1.14.1", KubernetesVersion: "v1.36.2", Extensions: []string{},
	}})
	wantType(t, err, "")
	want := s.rec.Pinned
	want.TalosVersion, want.KubernetesVersion, want.Schematic = "v1.14.1", "v1.36.2", schematicB
	want.Image, want.ImageURL, want.ImageID = "b-v1.14.1", "https://factory/bv1.14.1", ""
	want.InstallerImage, want.BaseConfig = "factory/fake-installer/"+schematicB+":v1.14.1", nil
	if diff := cmp.Diff(want, out.Pinned); diff != "" {
		t.Errorf("frozen (-want +got):\n%s", diff)
	}
	if out.Spec.Talos.Contract != "v1.13" || len(out.Spec.Talos.Extensions) != 0 || out.ConfigChanged || out.Account != "acc" || len(out.Rules.Talos) != 3 {
		t.Errorf("resolved to %+v", out)
	}
	if diff := cmp.Diff(s.rec, out.Record); diff != "" || s.rev != 7 {
		t.Errorf("resolving wrote the record: %s", diff)
	}
}

// Addons for another version of Kubernetes change nothing else in the recorded spec.
func TestResolveUpgradeWithAddons(t *testing.T) {
	s := withAddons("cni", "fine")
	s.bodies["acni@next"] = "fine"
	want := s.rec.Spec
	want.Kubernetes.Version, want.Addons = "v1.36.2", slices.Clone(want.Addons)
	want.Addons[0].Rendered = cluster.Rendering{From: "for v1.36", Kubernetes: "v1.36", Manifest: source("acni", "next")}
	out, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{
		KubernetesVersion: "v1.36.2", Addons: want.Addons,
	}})
	wantType(t, err, "")
	want.Talos.Contract = out.Spec.Talos.Contract
	if diff := cmp.Diff(want, out.Spec); diff != "" {
		t.Errorf("the spec (-want +got):\n%s", diff)
	}
}

func TestResolveKeepsWhatDoesNotChange(t *testing.T) {
	s := newFixture()
	s.bodies["p@1"] = "patch"
	spec := s.rec.Spec
	spec.Talos.Contract = "v1.14" // as a spec is published that names a newer version and no contract
	spec.Talos.Version = "v1.14.1"
	spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
	spec.NodeGroups[0].Max, spec.NodeGroups[0].Labels = 9, map[string]string{"a": "b"}
	spec.Manifests = spec.Manifests[:1]
	out, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &spec, TalosVersion: "v1.13.5"}})
	wantType(t, err, "")
	if s.frozen != 0 {
		t.Error("the factory was asked although the image stays")
	}
	if diff := cmp.Diff(s.rec.Pinned, out.Pinned); diff != "" {
		t.Errorf("frozen (-want +got):\n%s", diff)
	}
	if !out.ConfigChanged || out.Spec.NodeGroups[0].Max != 9 || len(out.Spec.Manifests) != 1 {
		t.Errorf("resolved to %+v", out.Spec)
	}
	for _, tc := range []struct {
		name   string
		change func(*cluster.Spec)
		config bool
	}{
		{name: "nothing", change: func(*cluster.Spec) {}},
		{name: "bounds", change: func(s *cluster.Spec) { s.NodeGroups[0].Max = 7 }},
		{name: "tags", change: func(s *cluster.Spec) { s.NodeGroups[0].Tags = map[string]string{"a": "b"} }},
		{name: "manifests", change: func(s *cluster.Spec) { s.Manifests = nil }},
		{name: "patch", change: func(s *cluster.Spec) { s.ControlPlane.Patches = []cluster.Source{source("p", "1")} }, config: true},
		{name: "taint", change: func(s *cluster.Spec) {
			s.NodeGroups[0].Taints = []cluster.Taint{{Key: "k", Effect: "NoSchedule"}}
		}, config: true},
	} {
		spec := s.rec.Spec
		spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
		tc.change(&spec)
		out, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &spec}})
		wantType(t, err, "")
		if out.ConfigChanged != tc.config {
			t.Errorf("%s: config changed %v, want %v", tc.name, out.ConfigChanged, tc.config)
		}
	}
}

// refusing is a cloud that cannot give a cluster its zones.
type refusing struct{ planner }

func (refusing) PlanInfrastructure(cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return nil, fault.New(fault.Invalid, "plan infrastructure", "no such zone")
}

func (refusing) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) { return nil, nil }

func (refusing) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return refusing{}, "acc", nil
}

func TestResolveUpgradeRefusesZones(t *testing.T) {
	u := newFixture().upgrades()
	u.Versions.Clouds = refusing{}
	_, err := act(t, u.ResolveUpgrade, ResolveUpgradeInput{Name: "demo"})
	wantType(t, err, fault.Invalid, "no such zone")
}

func TestResolveUpgradeRefusesAllAtOnce(t *testing.T) {
	s := newFixture()
	s.checkErr = fault.New(fault.Invalid, "check the cluster spec", "spec.kubernetes.version: is no version")
	spec := s.rec.Spec
	spec.Cloud = cluster.Cloud{Provider: "other", Zone: "z2", Credentials: "env:OTHER"}
	spec.Network.CIDR, spec.Network.PodCIDR, spec.Network.ServiceCIDR = "10.1.0.0/24", "10.2.0.0/16", "10.3.0.0/16"
	spec.Network.AdminCIDRs = []string{"198.51.100.0/24"}
	spec.Endpoint = cluster.Endpoint{Address: "api.example.com"}
	spec.ControlPlane.Replicas, spec.ControlPlane.Flavor = 5, "large"
	spec.NodeGroups = []cluster.NodeGroup{{Name: "gpu", Flavor: "small", Max: 1}}
	spec.Talos.Contract = "v1.12"
	spec.Secrets = []cluster.KubeSecret{{Namespace: "kube-system", Name: "x", Key: "y", From: "env:X"}}
	_, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{
		Name: "demo", Change: UpgradeChange{Spec: &spec, Schematic: schematicB, Extensions: []string{"siderolabs/b"}},
		Strategy: plan.UpgradeStrategy{MaxUnavailable: "0", Groups: []plan.GroupStrategy{{Group: "gone"}}},
	})
	wantType(t, err, fault.Invalid,
		"change.schematic: a schematic already defines its extensions", "spec.talos.contract: is v1.13 for the life of the cluster",
		"spec.cloud.provider:", "spec.cloud.zone:", "spec.network.cidr:", "spec.network.podCIDR:",
		"spec.network.serviceCIDR:", "spec.endpoint:", "spec.secrets[0].from:", `group "worker" is missing`,
		"strategy.maxUnavailable:", "strategy.groups[0].group:", "spec.kubernetes.version: is no version")

	t.Run("missing document", func(t *testing.T) {
		s := newFixture()
		spec := s.rec.Spec
		spec.Talos.Patches = []cluster.Source{source("p", "1")}
		_, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &spec}})
		wantType(t, err, fault.Invalid, "spec.talos.patches[0]:", "ichor spec publish")
	})
}

// Charts are checked for a minor version of Kubernetes before the cluster gets it, whatever asks for it.
func TestResolveUpgradeRefusesAddonsForAnotherKubernetes(t *testing.T) {
	for _, tc := range []struct {
		rendered, to string
		kind         fault.Kind
	}{
		{"v1.35", "v1.36.2", fault.Invalid}, {"v1.36", "v1.36.2", ""}, {"v1.35", "v1.35.9", ""}, {"", "v1.36.2", ""},
	} {
		s := withAddons("cni", "fine")
		s.rec.Spec.Addons[0].Rendered.Kubernetes = tc.rendered
		_, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{KubernetesVersion: tc.to}})
		wantType(t, err, tc.kind)
	}
}

func TestResolveUpgradeNeedsAReadyCluster(t *testing.T) {
	for phase, words := range map[cluster.Phase]string{
		cluster.PhaseCreating: "still being created", cluster.PhaseFailed: "its creation failed", cluster.PhaseDeleting: "partially deleted",
		cluster.PhaseDeleted: "was deleted", "later": "a newer Ichor",
	} {
		s := newFixture()
		s.rec.Phase = phase
		_, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo"})
		wantType(t, err, fault.Conflict, words)
	}
	_, err := act(t, newFixture().upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "none"})
	wantType(t, err, fault.NotFound)
	for from, kind := range map[string]fault.Kind{"old": "", "older": fault.Conflict} { // the record has the digest "old"
		_, err := act(t, newFixture().upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{From: from}})
		wantType(t, err, kind)
	}
}

func pinTo(_ *clusterFixture, spec cluster.Spec, talos, schematic, kubernetes string) PinStageInput {
	return PinStageInput{Ref: testRef, Spec: spec, To: plan.Versions{Talos: talos, Schematic: schematic, Kubernetes: kubernetes}}
}

func TestPinStage(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	s.bodies["p@1"] = "patch"
	want := s.rec.Spec
	want.Talos.Version, want.Talos.Extensions, want.Kubernetes.Version = "v1.14.1", nil, "v1.36.2"
	want.Talos.Patches = []cluster.Source{source("p", "1")}
	before := s.rec

	t.Run("intermediate", func(t *testing.T) {
		out, err := act(t, u.FreezeLeg, pinTo(s, want, "v1.14.1", schematicB, "v1.35.1"))
		wantType(t, err, "")
		f := out.Pinned
		if f.TalosVersion != "v1.14.1" || f.Schematic != schematicB || f.KubernetesVersion != "v1.35.1" || f.ImageID != "" || f.Contract != "v1.13" ||
			f.Bundle != "bundle" {
			t.Errorf("frozen %+v", f)
		}
		if len(out.Spec.Talos.Patches) != 0 || out.Spec.Kubernetes.Version != "v1.35.1" || out.Spec.Talos.Contract != "v1.13" {
			t.Errorf("an intermediate stage has the spec %+v", out.Spec)
		}
		again, err := act(t, u.FreezeLeg, pinTo(s, want, "v1.14.1", schematicB, "v1.35.1"))
		wantType(t, err, "")
		if diff := cmp.Diff(out, again); diff != "" {
			t.Errorf("a repetition differs:\n%s", diff)
		}
	})
	t.Run("last", func(t *testing.T) {
		out, err := act(t, u.FreezeLeg, pinTo(s, want, "v1.14.1", schematicB, "v1.36.2"))
		wantType(t, err, "")
		if len(out.Spec.Talos.Patches) != 1 || len(out.Pinned.BaseConfig) != 2 {
			t.Errorf("the last stage is %+v", out)
		}
		for _, b := range out.Pinned.BaseConfig {
			body := s.objects[b.Ref]
			if !strings.HasPrefix(b.Ref, "base-"+string(b.Role)+"-") || !strings.HasSuffix(body, "v1.14.1 v1.36.2") || cluster.Digest([]byte(body)) != b.SHA256 {
				t.Errorf("base %+v holds %q", b, body)
			}
		}
	})
	t.Run("a schematic of neither", func(t *testing.T) {
		third := strings.Repeat("c", 64)
		out, err := act(t, u.FreezeLeg, pinTo(s, want, "v1.13.9", third, "v1.35.1"))
		wantType(t, err, "")
		if out.Pinned.Schematic != third || out.Spec.Talos.Schematic != third {
			t.Errorf("frozen %+v", out.Pinned)
		}
	})
	t.Run("config only", func(t *testing.T) {
		spec := s.rec.Spec
		spec.Talos.Patches = []cluster.Source{source("p", "1")}
		out, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
		wantType(t, err, "")
		if diff := cmp.Diff(s.rec.Pinned, out.Pinned); diff != "" {
			t.Errorf("frozen (-want +got):\n%s", diff)
		}
	})
	t.Run("patch that does not fit", func(t *testing.T) {
		s.bodies["q@2"] = "bad"
		spec := s.rec.Spec
		spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
		spec.NodeGroups[0].Patches = []cluster.Source{source("q", "2")}
		_, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
		wantType(t, err, fault.Invalid, "spec.nodeGroups[0].patches[0]")
	})
	t.Run("patch that pins an image", func(t *testing.T) {
		s.bodies["r@3"] = "pin-kubelet"
		spec := s.rec.Spec
		spec.Talos.Patches = []cluster.Source{source("r", "3")}
		_, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
		wantType(t, err, fault.Invalid, "keeps kubelet at v1.30.0", "v1.35.1")
	})
	if diff := cmp.Diff(before, s.rec); diff != "" {
		t.Errorf("pinning wrote the record:\n%s", diff)
	}
}

// pinnedStage is a stage to other versions.
func pinnedStage(t *testing.T, s *clusterFixture, talos, kubernetes string) CommitStageInput {
	t.Helper()
	spec := s.rec.Spec
	spec.Talos.Version, spec.Kubernetes.Version = talos, kubernetes
	f, err := act(t, s.upgrades().FreezeLeg, pinTo(s, spec, talos, schematicA, kubernetes))
	wantType(t, err, "")
	return CommitStageInput{Ref: testRef, From: s.rec.SpecDigest, Spec: f.Spec, SpecDigest: f.SpecDigest, Pinned: f.Pinned}
}

func TestCommitStage(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	first := pinnedStage(t, s, "v1.14.1", "v1.35.1")
	// Another field is written in between.
	s.meanwhile = func(rec *cluster.Record) { rec.Accounts = []string{"acc"} }
	rec, err := act(t, u.CommitLeg, first)
	wantType(t, err, "")
	if rec.SpecDigest != first.SpecDigest || rec.BootstrapMachine != "c1" || len(rec.Accounts) != 1 || !rec.UpdatedAt.Equal(u.Records.Now()) {
		t.Errorf("recorded %+v", rec)
	}
	former := []cluster.FormerImage{{Image: "a-v1.13.5", ImageURL: "https://factory/a", Schematic: schematicA, TalosVersion: "v1.13.5"}}
	if diff := cmp.Diff(former, rec.Former); diff != "" {
		t.Errorf("former images (-want +got):\n%s", diff)
	}
	rev := s.rev
	again, err := act(t, u.CommitLeg, first)
	wantType(t, err, "")
	if diff := cmp.Diff(rec, again); diff != "" || s.rev != rev {
		t.Errorf("a repetition wrote %s", diff)
	}
	// The id of the image is recorded later, and a repeated call keeps it.
	_, err = act(t, u.UpdateRecord, RecordChange{Ref: testRef, Pinned: &cluster.Pinned{Image: "a-v1.14.1", ImageID: "img-2"}})
	wantType(t, err, "")
	rec, err = act(t, u.CommitLeg, first)
	wantType(t, err, "")
	if rec.Pinned.ImageID != "img-2" {
		t.Errorf("image id %q", rec.Pinned.ImageID)
	}
	// A workflow that knows only the former image does not restore its id.
	rec, err = act(t, u.UpdateRecord, RecordChange{Ref: testRef, Pinned: &cluster.Pinned{Image: "a-v1.13.5", ImageID: "img-1"}, Released: "a-v1.13.5"})
	wantType(t, err, "")
	if rec.Pinned.ImageID != "img-2" || len(rec.Former) != 0 {
		t.Errorf("recorded %+v", rec)
	}

	second := pinnedStage(t, s, "v1.14.1", "v1.36.2")
	_, err = act(t, u.CommitLeg, second)
	wantType(t, err, "")
	_, err = act(t, u.CommitLeg, first)
	wantType(t, err, fault.Conflict, "this stage begins at old")
	if s.rec.Pinned.KubernetesVersion != "v1.36.2" || s.rec.Pinned.ImageID != "img-2" {
		t.Errorf("the late attempt changed %+v", s.rec.Pinned)
	}
}

// A worker of an older release records the fields that it knows, with the digest of the whole spec.
func TestPartOfASpecIsRecordedAgain(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	s.rec.Spec.Backup = &cluster.Backup{Off: true}
	in := pinnedStage(t, s, "v1.14.1", "v1.35.1")
	_, err := act(t, u.CommitLeg, in)
	wantType(t, err, "")
	resolve := ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &in.Spec}}
	out, err := act(t, u.ResolveUpgrade, resolve)
	wantType(t, err, "")
	if out.SpecDigest != in.SpecDigest || out.Record.SpecDigest != in.SpecDigest {
		t.Fatalf("the record has the spec %q, and %q is wanted", out.Record.SpecDigest, out.SpecDigest)
	}

	s.rec.Spec.Backup = nil
	out, err = act(t, u.ResolveUpgrade, resolve)
	wantType(t, err, "")
	if out.SpecDigest != in.SpecDigest || out.Record.SpecDigest != "" {
		t.Errorf("the record without the backups counts as %q", out.Record.SpecDigest)
	}
	in.From = out.Record.SpecDigest
	rec, err := act(t, u.CommitLeg, in)
	wantType(t, err, "")
	if rec.Spec.Backup == nil || !rec.Spec.Backup.Off {
		t.Errorf("the backups are recorded as %+v", rec.Spec.Backup)
	}
}

// A commit records what follows from it, until an upgrade confirms that. Where a manifest is stored does not count.
func TestCommitRecordsWhatIsDue(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	in := pinnedStage(t, s, "v1.14.1", "v1.35.1")
	in.Spec.Manifests = []cluster.Manifest{{Name: "cni", Source: source("m1", "other")}, {Name: "ccm", Source: source("elsewhere", "s2")}}
	s.rec.Spec.Secrets = []cluster.KubeSecret{kubeSecret("same", "env:OLD")}
	in.Spec.Secrets = []cluster.KubeSecret{kubeSecret("same", "env:OLD"), kubeSecret("more", "env:NEW")}
	rec, err := act(t, u.CommitLeg, in)
	wantType(t, err, "")
	if diff := cmp.Diff([]string{DueBootstrap, "groups", "manifest/cni", "secret/kube-system/cloud#more"}, rec.Due); diff != "" {
		t.Errorf("due (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(in.Spec.Manifests[1:], AppliedManifests(rec)); diff != "" {
		t.Errorf("applied (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(in.Spec.Secrets[:1], AppliedSecrets(rec)); diff != "" {
		t.Errorf("set (-want +got):\n%s", diff)
	}
	rec, err = act(t, u.SettleRecord, SettleRecordInput{Ref: testRef, Done: []string{DueBootstrap, "groups", "secret/kube-system/cloud#more"}})
	wantType(t, err, "")
	next := pinnedStage(t, s, "v1.14.1", "v1.36.2")
	next.Spec.Manifests, next.Spec.Secrets = in.Spec.Manifests, in.Spec.Secrets
	again, err := act(t, u.CommitLeg, next)
	wantType(t, err, "")
	if len(rec.Due) != 1 || len(again.Due) != 3 {
		t.Errorf("due %v, and after another stage %v", rec.Due, again.Due)
	}
	_, err = act(t, u.SettleRecord, SettleRecordInput{Ref: testRef, Done: again.Due})
	wantType(t, err, "")
	next.From, next.SpecDigest, next.Spec.Manifests = again.SpecDigest, "without manifests", nil
	again, err = act(t, u.CommitLeg, next)
	if wantType(t, err, ""); !slices.Equal(again.Due, []string{"groups"}) {
		t.Errorf("due after a change that no node gets: %v", again.Due)
	}
}

func TestCommitStageRefuses(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*clusterFixture, *CommitStageInput)
		want   fault.Kind
	}{
		{"another bundle", func(_ *clusterFixture, in *CommitStageInput) { in.Pinned.Bundle = "other" }, fault.Unsafe},
		{"another contract", func(_ *clusterFixture, in *CommitStageInput) { in.Pinned.Contract = "v1.14" }, fault.Unsafe},
		{"no base configs", func(_ *clusterFixture, in *CommitStageInput) { in.Pinned.BaseConfig = nil }, fault.Internal},
		{"another cluster", func(_ *clusterFixture, in *CommitStageInput) { in.Ref.UID = "u2" }, fault.Conflict},
		{"being deleted", func(s *clusterFixture, _ *CommitStageInput) { s.rec.Phase = cluster.PhaseDeleting }, fault.Conflict},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newFixture()
			in := pinnedStage(t, s, "v1.14.1", "v1.35.1")
			tc.change(s, &in)
			_, err := act(t, s.upgrades().CommitLeg, in)
			wantType(t, err, tc.want)
			if s.rev != 7 {
				t.Error("the record was written")
			}
		})
	}
}

func TestCommitStageTwiceAtOnce(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	in := pinnedStage(t, s, "v1.14.1", "v1.35.1")
	errs := make([]error, 6)
	var both sync.WaitGroup
	for i := range errs {
		both.Go(func() { _, errs[i] = act(t, u.CommitLeg, in) })
	}
	both.Wait()
	for _, err := range errs {
		if err != nil {
			t.Error(err)
		}
	}
	if s.rev != 8 {
		t.Errorf("%d writes", s.rev-7)
	}
}

// TestFormerDocumentsAreKept checks that the files of earlier specs are recorded until the cluster
// is deleted.
func TestFormerDocumentsAreKept(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	s.bodies["m3@s3"] = "new"
	commit := func(manifests ...cluster.Manifest) {
		spec := s.rec.Spec
		spec.Manifests = manifests
		f, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
		wantType(t, err, "")
		_, err = act(t, u.CommitLeg, CommitStageInput{Ref: testRef, Spec: f.Spec, SpecDigest: f.SpecDigest, Pinned: f.Pinned})
		wantType(t, err, "")
	}
	cni, ccm := s.rec.Spec.Manifests[0], s.rec.Spec.Manifests[1]
	commit(cni, cluster.Manifest{Name: "ccm", Source: source("m3", "s3")})
	if diff := cmp.Diff([]string{"m2"}, s.rec.Documents); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]cluster.Manifest{ccm}, s.rec.FormerManifests); diff != "" {
		t.Error(diff)
	}
	commit(ccm)
	if diff := cmp.Diff([]string{"m1", "m3"}, s.rec.Documents); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]cluster.Manifest{cni, {Name: "ccm", Source: source("m3", "s3")}}, s.rec.FormerManifests); diff != "" {
		t.Error(diff)
	}
}
