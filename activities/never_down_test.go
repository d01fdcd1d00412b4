package activities_test

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// The record of the fixture has Talos v1.13.5 and Kubernetes v1.35.1.
func TestRecordRefusesOlderVersions(t *testing.T) {
	for name, tc := range map[string]struct {
		talos, kubernetes, unused string
		want                      fault.Kind
	}{
		"a patch of Kubernetes":           {"v1.13.5", "v1.35.0", "", fault.Unsafe},
		"Kubernetes, with a newer Talos":  {"v1.14.1", "v1.34.2", "", fault.Unsafe},
		"Kubernetes, with an unused one":  {"v1.13.0", "v1.34.2", "v1.13.5", fault.Unsafe},
		"Talos":                           {"v1.13.0", "v1.36.2", "", fault.Unsafe},
		"Talos, while another was unused": {"v1.13.0", "v1.35.1", "v1.13.4", fault.Unsafe},
		"Talos that no node runs":         {"v1.13.0", "v1.35.1", "v1.13.5", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			in := fixture.PinnedStage(t, s, tc.talos, tc.kubernetes)
			in.UnusedTalos = tc.unused
			for range 2 {
				_, err := fixture.Act(t, s.Activities().CommitLeg, in)
				fixture.WantType(t, err, tc.want)
			}
			if written := s.Rev != 7; written != (tc.want == "") {
				t.Errorf("the record has %+v", activities.VersionsOf(s.Rec.Pinned))
			}
		})
	}
}

func TestPinStageForLaggingNodes(t *testing.T) {
	s := fixture.New()
	in := fixture.PinTo(s, s.Rec.Spec, "v1.13.0", fixture.SchematicA, "v1.34.2")
	in.Record = activities.VersionsOf(s.Rec.Pinned)
	out, err := fixture.Act(t, s.Activities().FreezeLeg, in)
	fixture.WantType(t, err, "")
	if activities.VersionsOf(out.ForNodes().Pinned) != in.To || !activities.SamePinned(s.Rec.Pinned, out.Recorded().Pinned) ||
		out.Recorded().Spec.Kubernetes.Version != "v1.35.1" {
		t.Errorf("nodes get %+v, and the record %+v", out.Pinned, out.Recorded())
	}
}

// A newer component stays with every config, also with that of an attempt that comes late.
func TestApplyMachineConfigKeepsNewerComponents(t *testing.T) {
	for _, asked := range []cluster.Components{{}, {APIServer: "v1.35.2"}} {
		s := fixture.New()
		s.Nodes[fixture.Planes[0].Node.Address].Facts.APIServer = "registry.k8s.io/kube-apiserver:v1.36.2"
		out, err := fixture.Act(t, s.Activities().ApplyMachineConfig,
			talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Components: asked})
		fixture.WantType(t, err, "")
		same, err := fixture.Act(t, fixture.New().Activities().ApplyMachineConfig,
			talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Components: cluster.Components{APIServer: "v1.36.2"}})
		fixture.WantType(t, err, "")
		if out.SHA256 != same.SHA256 || s.Nodes[fixture.Planes[0].Node.Address].Facts.ConfigSHA256 != same.SHA256 {
			t.Errorf("asked for %+v, it has lost its API server", asked)
		}
	}
}

// The record knows a new API server before a control plane gets it, and until it pins that version.
func TestRecordIsAheadOfControlPlanes(t *testing.T) {
	s := fixture.New()
	commit := fixture.PinnedStage(t, s, "v1.13.5", "v1.36.2")
	want := cluster.Components{APIServer: "v1.36.2"}
	s.Hook = func(method, _ string, _ bool) error {
		if strings.HasPrefix(method, "apply") && s.Rec.VersionsAhead != want {
			t.Errorf("at %s the record has %+v", method, s.Rec.VersionsAhead)
		}
		return nil
	}
	old := upgradeplan.UpgradeNode{Role: cluster.RoleControlPlane, APIServer: "v1.35.1", ControllerManager: "v1.35.1", Scheduler: "v1.35.1", Kubelet: "v1.35.1"}
	_, err := fixture.Act(t, s.Activities().ApplyMachineConfig, talosact.ApplyConfigInput{
		NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Stage: &wire.PinnedStage{Spec: commit.Spec, Pinned: commit.Pinned},
		Components: upgradeplan.ComponentVersions(old, upgradeplan.ComponentAPIServer, "v1.36.2"),
	})
	fixture.WantType(t, err, "")
	rec, err := fixture.Act(t, s.Activities().UpdateRecord, activities.RecordChange{Ref: fixture.Ref, VersionsAhead: cluster.Components{APIServer: "v1.36.1"}})
	fixture.WantType(t, err, "")
	if rec.VersionsAhead != want || s.Count("apply") != 1 {
		t.Errorf("the record has %+v after %v", rec.VersionsAhead, s.Calls)
	}
	rec, err = fixture.Act(t, s.Activities().CommitLeg, commit)
	fixture.WantType(t, err, "")
	if rec.VersionsAhead != (cluster.Components{}) {
		t.Errorf("with the pinned version the record has %+v", rec.VersionsAhead)
	}
}

// aheadStore has a record whose control planes have got a newer API server.
type aheadStore struct{ fixture.StoreOf }

func (s aheadStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	rec, rev, err := s.StoreOf.Record(ctx, name)
	rec.Pinned.KubernetesVersion, rec.VersionsAhead = "v1.35.1", cluster.Components{APIServer: "v1.36.2"}
	rec.Pinned.BaseConfig = []cluster.BaseConfig{{Role: cluster.RoleControlPlane, Ref: "base"}}
	return rec, rev, err
}

// Every machine is created by EnsureMachine, and some get their complete config later.
func TestNewControlPlanesGetTheNewestAPIServer(t *testing.T) {
	s := &fixture.Group{}
	c := s.Cloud()
	c.Clouds, c.Store = fixture.ImageFixture{Group: s}, aheadStore{fixture.StoreOf{Group: s}}
	owner := cloud.Owner{Cluster: fixture.Ref, Group: cluster.ControlPlaneGroup}
	fixture.WantType(t, s.Run(t, func(ctx context.Context) error {
		if _, err := c.EnsureMachine(ctx, cloudact.EnsureMachineInput{Cloud: fixture.Cloud, Create: true, Machine: cloud.MachineSpec{
			ID: "a", Name: "demo-cp-a", Owner: owner, Role: cluster.RoleControlPlane, ImageID: "image-now",
		}}); err != nil {
			return err
		}
		r, _, err := activities.OpenRenderer(ctx, c.Store, c.Configs, fixture.Ref, nil)
		if err != nil {
			return err
		}
		completion := &activities.ConfigCompletion{Nodes: &fixture.Begun{}}
		return activities.CompleteNode(completion, ctx, r, cluster.RoleControlPlane, owner.Group, "demo-cp-a", "192.0.2.1")
	}), "")
	want := cluster.Components{APIServer: "v1.36.2"}
	if len(s.Rendered) != 2 || s.Rendered[0].Components != want || s.Rendered[1].Components != want {
		t.Errorf("rendered: %+v", s.Rendered)
	}
}
