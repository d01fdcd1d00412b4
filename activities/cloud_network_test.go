package activities

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// A group that a spec lacks is deleted only with consent; a plan needs no consent.
func TestResolveGroupsThatComeAndGo(t *testing.T) {
	s := newFixture()
	spec := s.rec.Spec
	spec.NodeGroups = []cluster.NodeGroup{{Name: "db", Flavor: "small", Min: 1, Max: 2, Extensions: []string{"siderolabs/b", "siderolabs/c"}}}
	in := ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &spec}}
	_, err := act(t, s.upgrades().ResolveUpgrade, in)
	wantType(t, err, fault.Invalid, `group "worker" is missing`, "removeGroups", "--yes")

	in.PlanOnly = true
	_, err = act(t, s.upgrades().ResolveUpgrade, in)
	wantType(t, err, "")
	in.PlanOnly, in.Change.RemoveGroups = false, []string{"worker", "unknown"}
	out, err := act(t, s.upgrades().ResolveUpgrade, in)
	wantType(t, err, "")
	if out.ConfigChanged {
		t.Error("nodes that exist would get another config")
	}
	want := s.rec.Pinned.WithVariant("db", cluster.Pinned{
		Schematic: schematicB, Image: "b-v1.13.5", ImageURL: "https://factory/bv1.13.5",
		InstallerImage: "factory/fake-installer/" + schematicB + ":v1.13.5",
	})
	if diff := cmp.Diff(want.ForGroup("db").Image, out.Pinned.ForGroup("db").Image); diff != "" || out.Pinned.Image != s.rec.Pinned.Image ||
		out.Pinned.ImageID != "img-1" {
		t.Errorf("frozen %+v", out.Pinned)
	}
}

// Other administrators change the firewall of every node, and with it the base configs.
func TestStagesChangeAdministrators(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	spec := s.rec.Spec
	spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
	stage, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
	wantType(t, err, "")
	for i, b := range stage.Pinned.BaseConfig {
		if b.Ref == s.rec.Pinned.BaseConfig[i].Ref {
			t.Errorf("the base config of %s stays", b.Role)
		}
	}
	spec.Network.AdminCIDRs = []string{"203.0.113.0/25"}
	other, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
	wantType(t, err, "")
	if other.Pinned.BaseConfig[0].Ref == stage.Pinned.BaseConfig[0].Ref {
		t.Error("two ranges have one base config")
	}
	rec, err := act(t, u.CommitLeg, CommitStageInput{Ref: testRef, Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned})
	wantType(t, err, "")
	if diff := cmp.Diff([]string{"192.0.2.0/24"}, rec.FormerAdmins); diff != "" {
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
			s := newFixture()
			s.rec.ControlPlanes = []cluster.NodeAddress{planes[0].Node}
			s.rec.Spec.Network.AdminCIDRs = tc.was
			spec := s.rec.Spec
			spec.Network.AdminCIDRs = tc.want
			_, err := act(t, s.upgrades().ResolveUpgrade, ResolveUpgradeInput{Name: "demo", Change: UpgradeChange{Spec: &spec}})
			if !tc.refused {
				wantType(t, err, "")
				return
			}
			wantType(t, err, fault.Invalid, "spec.network.adminCIDRs: this worker connects to nodes from 198.51.100.7")
		})
	}
}

// planner is a cloud whose network has a subnet for each zone and a listener.
type planner struct {
	cloud.Provider
	cloud.Infrastructure
}

func (planner) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	var out []cloud.Step
	for _, z := range spec.Zones {
		out = append(out, cloud.Step{Kind: cloud.KindSubnet, Key: z})
	}
	return append(out, cloud.Step{Kind: "listener", Params: []cluster.Tag{
		{Key: "allowed", Value: strings.Join(spec.AllowedCIDRs, ",")}, {Key: "former", Value: strings.Join(spec.FormerCIDRs, ",")},
	}}), nil
}

func (planner) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return planner{}, "acc", nil
}

func TestPlanNetworkChange(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	u.Cloud.Clouds = planner{}
	spec := s.rec.Spec
	spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
	spec.NodeGroups = append(slices.Clone(spec.NodeGroups), cluster.NodeGroup{Name: "far", Flavor: "small", Zone: "z2", Max: 1})
	steps := func(closes bool) []string {
		t.Helper()
		out, err := act(t, u.PlanNetworkChange, PlanNetworkChangeInput{Ref: testRef, Spec: spec, Close: closes})
		wantType(t, err, "")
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
	rev := s.rev
	if diff := cmp.Diff(open, steps(false)); diff != "" || s.rev != rev || !slices.Equal(s.rec.FormerAdmins, []string{"203.0.113.0/24"}) {
		t.Errorf("again it writes %v:\n%s", s.rec.FormerAdmins, diff)
	}
	stage, err := act(t, s.upgrades().FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
	wantType(t, err, "")
	_, err = act(t, u.CommitLeg, CommitStageInput{Ref: testRef, Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned})
	wantType(t, err, "")
	if diff := cmp.Diff([]string{"listener", "allowed=203.0.113.0/24", "former=192.0.2.0/24"}, steps(true)); diff != "" {
		t.Errorf("to close (-want +got):\n%s", diff)
	}
}

func TestSettleRecord(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	s.rec.GroupWorkflows = []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
	s.rec.FormerAdmins = []string{"192.0.2.0/28", "203.0.113.0/24"}
	in := SettleRecordInput{Ref: testRef, Groups: []string{"old"}, Admins: []string{"203.0.113.0/24"}}
	for range 2 {
		rec, err := act(t, u.SettleRecord, in)
		wantType(t, err, "")
		if len(rec.GroupWorkflows) != 2 || !slices.Equal(rec.FormerAdmins, []string{"192.0.2.0/28"}) || s.rev != 8 {
			t.Errorf("revision %d: %+v", s.rev, rec)
		}
	}
	_, err := act(t, u.SettleRecord, SettleRecordInput{Ref: testRef, Groups: []string{"worker"}})
	wantType(t, err, fault.Conflict, "the record's spec has it")
}

// Address ranges are recorded and removed once, whenever the worker is killed.
func TestRecordOfSettingsAtEveryMoment(t *testing.T) {
	everyMoment(t, newFixture, func(ctx context.Context, s *clusterFixture) error {
		u := s.upgrades()
		u.Cloud.Clouds = planner{}
		spec := s.rec.Spec
		spec.Network.AdminCIDRs = []string{"203.0.113.0/24"}
		out, err := u.PlanNetworkChange(ctx, PlanNetworkChangeInput{Ref: testRef, Spec: spec})
		if err == nil && len(out.Steps) != 1 {
			err = fault.New(fault.Internal, "plan", "%v", out.Steps)
		}
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if !slices.Equal(s.rec.FormerAdmins, []string{"203.0.113.0/24"}) {
			t.Errorf("noted are %v", s.rec.FormerAdmins)
		}
	})
	everyMoment(t, func() *clusterFixture {
		s := newFixture()
		s.rec.GroupWorkflows = []string{cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
		s.rec.FormerAdmins = []string{"203.0.113.0/24"}
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		_, err := s.upgrades().SettleRecord(ctx, SettleRecordInput{Ref: testRef, Groups: []string{"old"}, Admins: []string{"203.0.113.0/24"}})
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if !slices.Equal(s.rec.GroupWorkflows, []string{cluster.GroupID("demo", "worker")}) || len(s.rec.FormerAdmins) != 0 {
			t.Errorf("left are %v and %v", s.rec.GroupWorkflows, s.rec.FormerAdmins)
		}
	})
}
