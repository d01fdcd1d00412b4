package activities

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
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
			s := newFixture()
			in := pinnedStage(t, s, tc.talos, tc.kubernetes)
			in.UnusedTalos = tc.unused
			for range 2 {
				_, err := act(t, s.upgrades().CommitLeg, in)
				wantType(t, err, tc.want)
			}
			if written := s.rev != 7; written != (tc.want == "") {
				t.Errorf("the record has %+v", VersionsOf(s.rec.Pinned))
			}
		})
	}
}

func TestPinStageForLaggingNodes(t *testing.T) {
	s := newFixture()
	in := pinTo(s, s.rec.Spec, "v1.13.0", schematicA, "v1.34.2")
	in.Record = VersionsOf(s.rec.Pinned)
	out, err := act(t, s.upgrades().FreezeLeg, in)
	wantType(t, err, "")
	if VersionsOf(out.ForNodes().Pinned) != in.To || !samePinned(s.rec.Pinned, out.Recorded().Pinned) || out.Recorded().Spec.Kubernetes.Version != "v1.35.1" {
		t.Errorf("nodes get %+v, and the record %+v", out.Pinned, out.Recorded())
	}
}

// A newer component stays with every config, also with that of an attempt that comes late.
func TestApplyMachineConfigKeepsNewerComponents(t *testing.T) {
	for _, asked := range []cluster.Components{{}, {APIServer: "v1.35.2"}} {
		s := newFixture()
		s.nodes[planes[0].Node.Address].facts.APIServer = "registry.k8s.io/kube-apiserver:v1.36.2"
		out, err := act(t, s.upgrades().ApplyMachineConfig, ApplyConfigInput{NodeWorkInput: workOn(planes[0]), Components: asked})
		wantType(t, err, "")
		same, err := act(t, newFixture().upgrades().ApplyMachineConfig,
			ApplyConfigInput{NodeWorkInput: workOn(planes[0]), Components: cluster.Components{APIServer: "v1.36.2"}})
		wantType(t, err, "")
		if out.SHA256 != same.SHA256 || s.nodes[planes[0].Node.Address].facts.ConfigSHA256 != same.SHA256 {
			t.Errorf("asked for %+v, it has lost its API server", asked)
		}
	}
}

// The record knows a new API server before a control plane gets it, and until it pins that version.
func TestRecordIsAheadOfControlPlanes(t *testing.T) {
	s := newFixture()
	commit := pinnedStage(t, s, "v1.13.5", "v1.36.2")
	want := cluster.Components{APIServer: "v1.36.2"}
	s.hook = func(method, _ string, _ bool) error {
		if strings.HasPrefix(method, "apply") && s.rec.Ahead != want {
			t.Errorf("at %s the record has %+v", method, s.rec.Ahead)
		}
		return nil
	}
	old := plan.UpgradeNode{Role: cluster.RoleControlPlane, APIServer: "v1.35.1", ControllerManager: "v1.35.1", Scheduler: "v1.35.1", Kubelet: "v1.35.1"}
	_, err := act(t, s.upgrades().ApplyMachineConfig, ApplyConfigInput{
		NodeWorkInput: workOn(planes[0]), Stage: &PinnedStage{Spec: commit.Spec, Pinned: commit.Pinned},
		Components: plan.ComponentVersions(old, plan.ComponentAPIServer, "v1.36.2"),
	})
	wantType(t, err, "")
	rec, err := act(t, s.upgrades().UpdateRecord, RecordChange{Ref: testRef, Ahead: cluster.Components{APIServer: "v1.36.1"}})
	wantType(t, err, "")
	if rec.Ahead != want || s.count("apply") != 1 {
		t.Errorf("the record has %+v after %v", rec.Ahead, s.calls)
	}
	rec, err = act(t, s.upgrades().CommitLeg, commit)
	wantType(t, err, "")
	if rec.Ahead != (cluster.Components{}) {
		t.Errorf("with the pinned version the record has %+v", rec.Ahead)
	}
}

// aheadStore has a record whose control planes have got a newer API server.
type aheadStore struct{ storeOf }

func (s aheadStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	rec, rev, err := s.storeOf.Record(ctx, name)
	rec.Pinned.KubernetesVersion, rec.Ahead = "v1.35.1", cluster.Components{APIServer: "v1.36.2"}
	rec.Pinned.BaseConfig = []cluster.BaseConfig{{Role: cluster.RoleControlPlane, Ref: "base"}}
	return rec, rev, err
}

// Every machine is created by EnsureMachine, and some get their complete config later.
func TestNewControlPlanesGetTheNewestAPIServer(t *testing.T) {
	s := &groupFixture{}
	c := s.cloud()
	c.Clouds, c.Store = imageFixture{groupFixture: s}, aheadStore{storeOf{groupFixture: s}}
	owner := cloud.Owner{Cluster: testRef, Group: cluster.ControlPlaneGroup}
	wantType(t, s.run(t, func(ctx context.Context) error {
		if _, err := c.EnsureMachine(ctx, EnsureMachineInput{Cloud: testCloud, Create: true, Machine: cloud.MachineSpec{
			ID: "a", Name: "demo-cp-a", Owner: owner, Role: cluster.RoleControlPlane, ImageID: "image-now",
		}}); err != nil {
			return err
		}
		r, _, err := openRenderer(ctx, c.Store, c.Configs, testRef, nil)
		if err != nil {
			return err
		}
		return (&Completion{Nodes: &begun{}}).node(ctx, r, cluster.RoleControlPlane, owner.Group, "demo-cp-a", "192.0.2.1")
	}), "")
	want := cluster.Components{APIServer: "v1.36.2"}
	if len(s.rendered) != 2 || s.rendered[0].Components != want || s.rendered[1].Components != want {
		t.Errorf("rendered: %+v", s.rendered)
	}
}
