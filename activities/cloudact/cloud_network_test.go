package cloudact_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A group that a spec lacks is deleted only with consent; a plan needs no consent.
func TestResolveGroupsThatComeAndGo(t *testing.T) {
	s := fixture.New()
	spec := s.Rec.Spec
	spec.NodeGroups = []cluster.NodeGroup{{Name: "db", Flavor: "small", Min: 1, Max: 2, Extensions: []string{"siderolabs/b", "siderolabs/c"}}}
	in := versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}}
	_, err := fixture.Act(t, s.Activities().ResolveUpgrade, in)
	fixture.WantType(t, err, fault.Invalid, `group "worker" is missing`, "removeGroups", "--yes")

	in.PlanOnly = true
	_, err = fixture.Act(t, s.Activities().ResolveUpgrade, in)
	fixture.WantType(t, err, "")
	in.PlanOnly, in.Change.RemoveGroups = false, []string{"worker", "unknown"}
	out, err := fixture.Act(t, s.Activities().ResolveUpgrade, in)
	fixture.WantType(t, err, "")
	if out.ConfigChanged {
		t.Error("nodes that exist would get another config")
	}
	want := s.Rec.Pinned.WithVariant("db", cluster.Pinned{
		Schematic: fixture.SchematicB, Image: "b-v1.13.5", ImageURL: "https://factory/bv1.13.5",
		InstallerImage: "factory/fake-installer/" + fixture.SchematicB + ":v1.13.5",
	})
	if diff := cmp.Diff(want.ForGroup("db").Image, out.Pinned.ForGroup("db").Image); diff != "" || out.Pinned.Image != s.Rec.Pinned.Image ||
		out.Pinned.ImageID != "img-1" {
		t.Errorf("frozen %+v", out.Pinned)
	}
}

// Other administrators change the firewall of every node, and with it the base configs.
func TestStagesChangeAdministrators(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	spec := s.Rec.Spec
	spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
	stage, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
	fixture.WantType(t, err, "")
	for i, b := range stage.Pinned.BaseConfig {
		if b.Ref == s.Rec.Pinned.BaseConfig[i].Ref {
			t.Errorf("the base config of %s stays", b.Role)
		}
	}
	spec.Network.AdminCIDRs = []string{"203.0.113.0/25"}
	other, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
	fixture.WantType(t, err, "")
	if other.Pinned.BaseConfig[0].Ref == stage.Pinned.BaseConfig[0].Ref {
		t.Error("two ranges have one base config")
	}
	rec, err := fixture.Act(t, u.CommitLeg, activities.CommitStageInput{Ref: fixture.Ref, Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned})
	fixture.WantType(t, err, "")
	if diff := cmp.Diff([]string{"192.0.2.0/24"}, rec.Former.Admins); diff != "" {
		t.Errorf("former administrators (-want +got):\n%s", diff)
	}
}

// A worker does not remove its own access, as far as it knows its address.
func TestAdministratorsKeepTheWorker(t *testing.T) {
	for name, tc := range map[string]struct {
		was, want []string
		refused   bool
	}{
		"it goes":            {[]string{"198.51.100.0/24"}, []string{"203.0.113.0/24"}, true},
		"it stays":           {[]string{"198.51.100.0/24"}, []string{"198.51.100.0/28", "203.0.113.0/24"}, false},
		"it never was there": {[]string{"192.0.2.0/24"}, []string{"203.0.113.0/24"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.ControlPlanes = []cluster.NodeAddress{fixture.Planes[0].Node}
			s.Rec.Spec.Network.AdminCIDRs = tc.was
			spec := s.Rec.Spec
			spec.Network.AdminCIDRs = tc.want
			_, err := fixture.Act(t, s.Activities().ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}})
			if !tc.refused {
				fixture.WantType(t, err, "")
				return
			}
			fixture.WantType(t, err, fault.Invalid, "spec.network.adminCIDRs: this worker connects to nodes from 198.51.100.7")
		})
	}
}

func TestPlanNetworkChange(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	u.Cloud.Clouds = fixture.Planner{}
	spec := s.Rec.Spec
	spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
	spec.NodeGroups = append(slices.Clone(spec.NodeGroups), cluster.NodeGroup{Name: "far", Flavor: "small", Zone: "z2", Max: 1})
	steps := func(closes bool) []string {
		t.Helper()
		out, err := fixture.Act(t, u.PlanNetworkChange, cloudact.PlanNetworkChangeInput{Ref: fixture.Ref, Spec: spec, Close: closes})
		fixture.WantType(t, err, "")
		var got []string
		for _, s := range out.Steps {
			got = append(got, strings.TrimSpace(s.Kind+" "+s.Key))
			for _, p := range s.Params {
				got = append(got, p.Key+"="+p.Value)
			}
		}
		return got
	}
	open := []string{"subnet z2", "listener", "allowed=192.0.2.0/24,203.0.113.0/24", "former="}
	if diff := cmp.Diff(open, steps(false)); diff != "" {
		t.Errorf("to open (-want +got):\n%s", diff)
	}
	// The ranges are recorded once, in case the upgrade is given up here.
	rev := s.Rev
	if diff := cmp.Diff(open, steps(false)); diff != "" || s.Rev != rev || !slices.Equal(s.Rec.Former.Admins, []string{"203.0.113.0/24"}) {
		t.Errorf("again it writes %v:\n%s", s.Rec.Former.Admins, diff)
	}
	stage, err := fixture.Act(t, s.Activities().FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
	fixture.WantType(t, err, "")
	_, err = fixture.Act(t, u.CommitLeg, activities.CommitStageInput{Ref: fixture.Ref, Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned})
	fixture.WantType(t, err, "")
	if diff := cmp.Diff([]string{"listener", "allowed=203.0.113.0/24", "former=192.0.2.0/24"}, steps(true)); diff != "" {
		t.Errorf("to close (-want +got):\n%s", diff)
	}
}

func TestSettleRecord(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	s.Rec.GroupWorkflows = []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
	s.Rec.Former.Admins = []string{"192.0.2.0/28", "203.0.113.0/24"}
	in := activities.SettleRecordInput{Ref: fixture.Ref, Groups: []string{"old"}, Admins: []string{"203.0.113.0/24"}}
	for range 2 {
		rec, err := fixture.Act(t, u.SettleRecord, in)
		fixture.WantType(t, err, "")
		if len(rec.GroupWorkflows) != 2 || !slices.Equal(rec.Former.Admins, []string{"192.0.2.0/28"}) || s.Rev != 8 {
			t.Errorf("revision %d: %+v", s.Rev, rec)
		}
	}
	_, err := fixture.Act(t, u.SettleRecord, activities.SettleRecordInput{Ref: fixture.Ref, Groups: []string{"worker"}})
	fixture.WantType(t, err, fault.Conflict, "the record's spec has it")
}

// Address ranges are recorded and removed once, whenever the worker is killed.
func TestRecordOfSettingsAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error {
		u := s.Activities()
		u.Cloud.Clouds = fixture.Planner{}
		spec := s.Rec.Spec
		spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
		out, err := u.PlanNetworkChange(ctx, cloudact.PlanNetworkChangeInput{Ref: fixture.Ref, Spec: spec})
		if err == nil && len(out.Steps) != 1 {
			err = fault.New(fault.Internal, "plan", "%v", out.Steps)
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if !slices.Equal(s.Rec.Former.Admins, []string{"203.0.113.0/24"}) {
			t.Errorf("noted are %v", s.Rec.Former.Admins)
		}
	})
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Rec.GroupWorkflows = []string{cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
		s.Rec.Former.Admins = []string{"203.0.113.0/24"}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		_, err := s.Activities().SettleRecord(ctx, activities.SettleRecordInput{Ref: fixture.Ref, Groups: []string{"old"}, Admins: []string{"203.0.113.0/24"}})
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if !slices.Equal(s.Rec.GroupWorkflows, []string{cluster.GroupID("demo", "worker")}) || len(s.Rec.Former.Admins) != 0 {
			t.Errorf("left are %v and %v", s.Rec.GroupWorkflows, s.Rec.Former.Admins)
		}
	})
}
