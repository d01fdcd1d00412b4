package versionact_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestResolveUpgrade(t *testing.T) {
	s := fixture.New()
	out, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{
		TalosVersion: "v1.14.1", KubernetesVersion: "v1.36.2", Extensions: []string{},
	}})
	fixture.WantType(t, err, "")
	want := s.Rec.Pinned
	want.TalosVersion, want.KubernetesVersion, want.Schematic = "v1.14.1", "v1.36.2", fixture.SchematicB
	want.Image, want.ImageURL, want.ImageID = "b-v1.14.1", "https://factory/bv1.14.1", ""
	want.InstallerImage, want.BaseConfig = "factory/fake-installer/"+fixture.SchematicB+":v1.14.1", nil
	if diff := cmp.Diff(want, out.Pinned); diff != "" {
		t.Errorf("frozen (-want +got):\n%s", diff)
	}
	if out.Spec.Talos.Contract != "v1.13" || len(out.Spec.Talos.Extensions) != 0 || out.ConfigChanged || out.Account != "acc" || len(out.Rules.Talos) != 3 {
		t.Errorf("resolved to %+v", out)
	}
	if diff := cmp.Diff(s.Rec, out.Record); diff != "" || s.Rev != 7 {
		t.Errorf("resolving wrote the record: %s", diff)
	}
}

// Addons for another version of Kubernetes change nothing else in the recorded spec.
func TestResolveUpgradeWithAddons(t *testing.T) {
	s := fixture.WithAddons("cni", "fine")
	s.Bodies["acni@next"] = "fine"
	want := s.Rec.Spec
	want.Kubernetes.Version, want.Addons = "v1.36.2", slices.Clone(want.Addons)
	want.Addons[0].Rendered = cluster.Rendering{From: "for v1.36", Kubernetes: "v1.36", Manifest: fixture.Source("acni", "next")}
	out, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{
		KubernetesVersion: "v1.36.2", Addons: want.Addons,
	}})
	fixture.WantType(t, err, "")
	want.Talos.Contract = out.Spec.Talos.Contract
	if diff := cmp.Diff(want, out.Spec); diff != "" {
		t.Errorf("the spec (-want +got):\n%s", diff)
	}
}

func TestResolveKeepsWhatDoesNotChange(t *testing.T) {
	s := fixture.New()
	s.Bodies["p@1"] = "patch"
	spec := s.Rec.Spec
	spec.Talos.Contract = "v1.14" // as a spec is published that names a newer version and no contract
	spec.Talos.Version = "v1.14.1"
	spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
	spec.NodeGroups[0].Max, spec.NodeGroups[0].Labels = 9, map[string]string{"a": "b"}
	spec.Manifests = spec.Manifests[:1]
	out, err := fixture.Act(t, s.Activities().ResolveUpgrade,
		versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec, TalosVersion: "v1.13.5"}})
	fixture.WantType(t, err, "")
	if s.Frozen != 0 {
		t.Error("the factory was asked although the image stays")
	}
	if diff := cmp.Diff(s.Rec.Pinned, out.Pinned); diff != "" {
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
		{name: "patch", change: func(s *cluster.Spec) { s.ControlPlane.Patches = []cluster.Source{fixture.Source("p", "1")} }, config: true},
		{name: "taint", change: func(s *cluster.Spec) {
			s.NodeGroups[0].Taints = []cluster.Taint{{Key: "k", Effect: "NoSchedule"}}
		}, config: true},
	} {
		spec := s.Rec.Spec
		spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
		tc.change(&spec)
		out, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}})
		fixture.WantType(t, err, "")
		if out.ConfigChanged != tc.config {
			t.Errorf("%s: config changed %v, want %v", tc.name, out.ConfigChanged, tc.config)
		}
	}
}

// refusing is a cloud that cannot give a cluster its zones.
type refusing struct{ fixture.Planner }

func (refusing) PlanInfrastructure(cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return nil, fault.New(fault.Invalid, "plan infrastructure", "no such zone")
}

func (refusing) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) { return nil, nil }

func (refusing) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return refusing{}, "acc", nil
}

func TestResolveUpgradeRefusesZones(t *testing.T) {
	u := fixture.New().Activities()
	u.Versions.Clouds = refusing{}
	_, err := fixture.Act(t, u.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo"})
	fixture.WantType(t, err, fault.Invalid, "no such zone")
}

func TestResolveUpgradeRefusesAllAtOnce(t *testing.T) {
	s := fixture.New()
	s.CheckErr = fault.New(fault.Invalid, "check the cluster spec", "spec.kubernetes.version: is no version")
	spec := s.Rec.Spec
	spec.Cloud = cluster.Cloud{Provider: "other", Zone: "z2", Credentials: "env:OTHER"}
	spec.Network.CIDR, spec.Network.PodCIDR, spec.Network.ServiceCIDR = "10.1.0.0/24", "10.2.0.0/16", "10.3.0.0/16"
	spec.Network.AdminCIDRs = []string{"198.51.100.0/24"}
	spec.Endpoint = cluster.Endpoint{Address: "api.example.com"}
	spec.ControlPlane.Replicas, spec.ControlPlane.Flavor = 5, "large"
	spec.NodeGroups = []cluster.NodeGroup{{Name: "gpu", Flavor: "small", Max: 1}}
	spec.Talos.Contract = "v1.12"
	spec.Secrets = []cluster.KubeSecret{{Namespace: "kube-system", Name: "x", Key: "y", From: "env:X"}}
	_, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{
		Name: "demo", Change: wire.UpgradeChange{Spec: &spec, Schematic: fixture.SchematicB, Extensions: []string{"siderolabs/b"}},
		Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: "0", Groups: []upgradeplan.GroupStrategy{{Group: "gone"}}},
	})
	fixture.WantType(t, err, fault.Invalid,
		"change.schematic: a schematic already defines its extensions", "spec.talos.contract: is v1.13 for the life of the cluster",
		"spec.cloud.provider:", "spec.cloud.zone:", "spec.network.cidr:", "spec.network.podCIDR:",
		"spec.network.serviceCIDR:", "spec.endpoint:", "spec.secrets[0].from:", `group "worker" is missing`,
		"strategy.maxUnavailable:", "strategy.groups[0].group:", "spec.kubernetes.version: is no version")

	t.Run("missing document", func(t *testing.T) {
		s := fixture.New()
		spec := s.Rec.Spec
		spec.Talos.Patches = []cluster.Source{fixture.Source("p", "1")}
		_, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}})
		fixture.WantType(t, err, fault.Invalid, "spec.talos.patches[0]:", "ichor spec publish")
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
		s := fixture.WithAddons("cni", "fine")
		s.Rec.Spec.Addons[0].Rendered.Kubernetes = tc.rendered
		_, err := fixture.Act(t, s.Activities().ResolveUpgrade,
			versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{KubernetesVersion: tc.to}})
		fixture.WantType(t, err, tc.kind)
	}
}

func TestResolveUpgradeNeedsAReadyCluster(t *testing.T) {
	for phase, words := range map[cluster.Phase]string{
		cluster.PhaseCreating: "still being created", cluster.PhaseFailed: "its creation failed", cluster.PhaseDeleting: "partially deleted",
		cluster.PhaseDeleted: "was deleted", "later": "a newer Ichor",
	} {
		s := fixture.New()
		s.Rec.Phase = phase
		_, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo"})
		fixture.WantType(t, err, fault.Conflict, words)
	}
	_, err := fixture.Act(t, fixture.New().Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "none"})
	fixture.WantType(t, err, fault.NotFound)
	for from, kind := range map[string]fault.Kind{"old": "", "older": fault.Conflict} { // the record has the digest "old"
		_, err := fixture.Act(t, fixture.New().Activities().ResolveUpgrade,
			versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{From: from}})
		fixture.WantType(t, err, kind)
	}
}

func TestPinStage(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	s.Bodies["p@1"] = "patch"
	want := s.Rec.Spec
	want.Talos.Version, want.Talos.Extensions, want.Kubernetes.Version = "v1.14.1", nil, "v1.36.2"
	want.Talos.Patches = []cluster.Source{fixture.Source("p", "1")}
	before := s.Rec

	t.Run("intermediate", func(t *testing.T) {
		out, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, want, "v1.14.1", fixture.SchematicB, "v1.35.1"))
		fixture.WantType(t, err, "")
		f := out.Pinned
		if f.TalosVersion != "v1.14.1" || f.Schematic != fixture.SchematicB || f.KubernetesVersion != "v1.35.1" || f.ImageID != "" || f.Contract != "v1.13" ||
			f.Bundle != "bundle" {
			t.Errorf("frozen %+v", f)
		}
		if len(out.Spec.Talos.Patches) != 0 || out.Spec.Kubernetes.Version != "v1.35.1" || out.Spec.Talos.Contract != "v1.13" {
			t.Errorf("an intermediate stage has the spec %+v", out.Spec)
		}
		again, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, want, "v1.14.1", fixture.SchematicB, "v1.35.1"))
		fixture.WantType(t, err, "")
		if diff := cmp.Diff(out, again); diff != "" {
			t.Errorf("a repetition differs:\n%s", diff)
		}
	})
	t.Run("last", func(t *testing.T) {
		out, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, want, "v1.14.1", fixture.SchematicB, "v1.36.2"))
		fixture.WantType(t, err, "")
		if len(out.Spec.Talos.Patches) != 1 || len(out.Pinned.BaseConfig) != 2 {
			t.Errorf("the last stage is %+v", out)
		}
		for _, b := range out.Pinned.BaseConfig {
			body := s.Objects[b.Ref]
			if !strings.HasPrefix(b.Ref, "base-"+string(b.Role)+"-") || !strings.HasSuffix(body, "v1.14.1 v1.36.2") ||
				cluster.Digest([]byte(body)) != b.SHA256 {
				t.Errorf("base %+v holds %q", b, body)
			}
		}
	})
	t.Run("a schematic of neither", func(t *testing.T) {
		third := strings.Repeat("c", 64)
		out, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, want, "v1.13.9", third, "v1.35.1"))
		fixture.WantType(t, err, "")
		if out.Pinned.Schematic != third || out.Spec.Talos.Schematic != third {
			t.Errorf("frozen %+v", out.Pinned)
		}
	})
	t.Run("config only", func(t *testing.T) {
		spec := s.Rec.Spec
		spec.Talos.Patches = []cluster.Source{fixture.Source("p", "1")}
		out, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
		fixture.WantType(t, err, "")
		if diff := cmp.Diff(s.Rec.Pinned, out.Pinned); diff != "" {
			t.Errorf("frozen (-want +got):\n%s", diff)
		}
	})
	t.Run("patch that does not fit", func(t *testing.T) {
		s.Bodies["q@2"] = "bad"
		spec := s.Rec.Spec
		spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
		spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("q", "2")}
		_, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
		fixture.WantType(t, err, fault.Invalid, "spec.nodeGroups[0].patches[0]")
	})
	t.Run("patch that pins an image", func(t *testing.T) {
		s.Bodies["r@3"] = "pin-kubelet"
		spec := s.Rec.Spec
		spec.Talos.Patches = []cluster.Source{fixture.Source("r", "3")}
		_, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
		fixture.WantType(t, err, fault.Invalid, "keeps kubelet at v1.30.0", "v1.35.1")
	})
	if diff := cmp.Diff(before, s.Rec); diff != "" {
		t.Errorf("pinning wrote the record:\n%s", diff)
	}
}

func TestCommitStage(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	first := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
	// Another field is written in between.
	s.Meanwhile = func(rec *cluster.Record) { rec.Accounts = []string{"acc"} }
	rec, err := fixture.Act(t, u.CommitLeg, first)
	fixture.WantType(t, err, "")
	if rec.SpecDigest != first.SpecDigest || rec.BootstrapMachine != "c1" || len(rec.Accounts) != 1 || !rec.UpdatedAt.Equal(u.Records.Now()) {
		t.Errorf("recorded %+v", rec)
	}
	former := []cluster.FormerImage{{Image: "a-v1.13.5", ImageURL: "https://factory/a", Schematic: fixture.SchematicA, TalosVersion: "v1.13.5"}}
	if diff := cmp.Diff(former, rec.Former.Images); diff != "" {
		t.Errorf("former images (-want +got):\n%s", diff)
	}
	rev := s.Rev
	again, err := fixture.Act(t, u.CommitLeg, first)
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(rec, again); diff != "" || s.Rev != rev {
		t.Errorf("a repetition wrote %s", diff)
	}
	// The id of the image is recorded later, and a repeated call keeps it.
	_, err = fixture.Act(t, u.UpdateRecord, activities.RecordChange{Ref: fixture.Ref, Pinned: &cluster.Pinned{Image: "a-v1.14.1", ImageID: "img-2"}})
	fixture.WantType(t, err, "")
	rec, err = fixture.Act(t, u.CommitLeg, first)
	fixture.WantType(t, err, "")
	if rec.Pinned.ImageID != "img-2" {
		t.Errorf("image id %q", rec.Pinned.ImageID)
	}
	// A workflow that knows only the former image does not restore its id.
	rec, err = fixture.Act(t, u.UpdateRecord,
		activities.RecordChange{Ref: fixture.Ref, Pinned: &cluster.Pinned{Image: "a-v1.13.5", ImageID: "img-1"}, Released: "a-v1.13.5"})
	fixture.WantType(t, err, "")
	if rec.Pinned.ImageID != "img-2" || len(rec.Former.Images) != 0 {
		t.Errorf("recorded %+v", rec)
	}

	second := fixture.PinnedStage(t, s, "v1.14.1", "v1.36.2")
	_, err = fixture.Act(t, u.CommitLeg, second)
	fixture.WantType(t, err, "")
	_, err = fixture.Act(t, u.CommitLeg, first)
	fixture.WantType(t, err, fault.Conflict, "this stage begins at old")
	if s.Rec.Pinned.KubernetesVersion != "v1.36.2" || s.Rec.Pinned.ImageID != "img-2" {
		t.Errorf("the late attempt changed %+v", s.Rec.Pinned)
	}
}

// A worker of an older release records the fields that it knows, with the digest of the whole spec.
func TestPartOfASpecIsRecordedAgain(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	s.Rec.Spec.Backup = &cluster.Backup{Off: true}
	in := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
	_, err := fixture.Act(t, u.CommitLeg, in)
	fixture.WantType(t, err, "")
	resolve := versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &in.Spec}}
	out, err := fixture.Act(t, u.ResolveUpgrade, resolve)
	fixture.WantType(t, err, "")
	if out.SpecDigest != in.SpecDigest || out.Record.SpecDigest != in.SpecDigest {
		t.Fatalf("the record has the spec %q, and %q is wanted", out.Record.SpecDigest, out.SpecDigest)
	}

	s.Rec.Spec.Backup = nil
	out, err = fixture.Act(t, u.ResolveUpgrade, resolve)
	fixture.WantType(t, err, "")
	if out.SpecDigest != in.SpecDigest || out.Record.SpecDigest != "" {
		t.Errorf("the record without the backups counts as %q", out.Record.SpecDigest)
	}
	in.From = out.Record.SpecDigest
	rec, err := fixture.Act(t, u.CommitLeg, in)
	fixture.WantType(t, err, "")
	if rec.Spec.Backup == nil || !rec.Spec.Backup.Off {
		t.Errorf("the backups are recorded as %+v", rec.Spec.Backup)
	}
}

// A commit records what follows from it, until an upgrade confirms that. Where a manifest is stored does not count.
func TestCommitRecordsWhatIsDue(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	in := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
	in.Spec.Manifests = []cluster.Manifest{{Name: "cni", Source: fixture.Source("m1", "other")}, {Name: "ccm", Source: fixture.Source("elsewhere", "s2")}}
	s.Rec.Spec.Secrets = []cluster.KubeSecret{fixture.KubeSecret("same", "env:OLD")}
	in.Spec.Secrets = []cluster.KubeSecret{fixture.KubeSecret("same", "env:OLD"), fixture.KubeSecret("more", "env:NEW")}
	rec, err := fixture.Act(t, u.CommitLeg, in)
	fixture.WantType(t, err, "")
	want := []cluster.Work{
		{Kind: cluster.WorkBootstrap},
		{Kind: cluster.WorkGroups},
		{Kind: cluster.WorkManifest, Name: "cni"},
		{Kind: cluster.WorkSecret, Name: "kube-system/cloud#more"},
	}
	if diff := cmp.Diff(want, []cluster.Work(rec.Pending)); diff != "" {
		t.Errorf("due (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(in.Spec.Manifests[1:], activities.AppliedManifests(rec)); diff != "" {
		t.Errorf("applied (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(in.Spec.Secrets[:1], activities.AppliedSecrets(rec)); diff != "" {
		t.Errorf("set (-want +got):\n%s", diff)
	}
	rec, err = fixture.Act(t, u.SettleRecord,
		activities.SettleRecordInput{Ref: fixture.Ref, Done: []cluster.Work{want[0], want[1], want[3]}})
	fixture.WantType(t, err, "")
	next := fixture.PinnedStage(t, s, "v1.14.1", "v1.36.2")
	next.Spec.Manifests, next.Spec.Secrets = in.Spec.Manifests, in.Spec.Secrets
	again, err := fixture.Act(t, u.CommitLeg, next)
	fixture.WantType(t, err, "")
	if len(rec.Pending) != 1 || len(again.Pending) != 3 {
		t.Errorf("due %v, and after another stage %v", rec.Pending, again.Pending)
	}
	_, err = fixture.Act(t, u.SettleRecord, activities.SettleRecordInput{Ref: fixture.Ref, Done: again.Pending})
	fixture.WantType(t, err, "")
	next.From, next.SpecDigest, next.Spec.Manifests = again.SpecDigest, "without manifests", nil
	again, err = fixture.Act(t, u.CommitLeg, next)
	if fixture.WantType(t, err, ""); !slices.Equal(again.Pending, []cluster.Work{{Kind: cluster.WorkGroups}}) {
		t.Errorf("due after a change that no node gets: %v", again.Pending)
	}
}

func TestCommitStageRefuses(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*fixture.Cluster, *activities.CommitStageInput)
		want   fault.Kind
	}{
		{"another bundle", func(_ *fixture.Cluster, in *activities.CommitStageInput) { in.Pinned.Bundle = "other" }, fault.Unsafe},
		{"another contract", func(_ *fixture.Cluster, in *activities.CommitStageInput) { in.Pinned.Contract = "v1.14" }, fault.Unsafe},
		{"no base configs", func(_ *fixture.Cluster, in *activities.CommitStageInput) { in.Pinned.BaseConfig = nil }, fault.Internal},
		{"another cluster", func(_ *fixture.Cluster, in *activities.CommitStageInput) { in.Ref.UID = "u2" }, fault.Conflict},
		{"being deleted", func(s *fixture.Cluster, _ *activities.CommitStageInput) { s.Rec.Phase = cluster.PhaseDeleting }, fault.Conflict},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := fixture.New()
			in := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
			tc.change(s, &in)
			_, err := fixture.Act(t, s.Activities().CommitLeg, in)
			fixture.WantType(t, err, tc.want)
			if s.Rev != 7 {
				t.Error("the record was written")
			}
		})
	}
}

func TestCommitStageTwiceAtOnce(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	in := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
	errs := make([]error, 6)
	var both sync.WaitGroup
	for i := range errs {
		both.Go(func() { _, errs[i] = fixture.Act(t, u.CommitLeg, in) })
	}
	both.Wait()
	for _, err := range errs {
		if err != nil {
			t.Error(err)
		}
	}
	if s.Rev != 8 {
		t.Errorf("%d writes", s.Rev-7)
	}
}

// TestFormerDocumentsAreKept checks that the files of earlier specs are recorded until the cluster
// is deleted.
func TestFormerDocumentsAreKept(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	s.Bodies["m3@s3"] = "new"
	commit := func(manifests ...cluster.Manifest) {
		spec := s.Rec.Spec
		spec.Manifests = manifests
		f, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
		fixture.WantType(t, err, "")
		_, err = fixture.Act(t, u.CommitLeg, activities.CommitStageInput{Ref: fixture.Ref, Spec: f.Spec, SpecDigest: f.SpecDigest, Pinned: f.Pinned})
		fixture.WantType(t, err, "")
	}
	cni, ccm := s.Rec.Spec.Manifests[0], s.Rec.Spec.Manifests[1]
	commit(cni, cluster.Manifest{Name: "ccm", Source: fixture.Source("m3", "s3")})
	if diff := cmp.Diff([]string{"m2"}, s.Rec.Documents); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]cluster.Manifest{ccm}, s.Rec.Former.Manifests); diff != "" {
		t.Error(diff)
	}
	commit(ccm)
	if diff := cmp.Diff([]string{"m1", "m3"}, s.Rec.Documents); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]cluster.Manifest{cni, {Name: "ccm", Source: fixture.Source("m3", "s3")}}, s.Rec.Former.Manifests); diff != "" {
		t.Error(diff)
	}
}
