package versionact_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A machine is replaced if a change takes its flavor, zone or image from its group, and if an earlier change did so that
// was stopped. One that never was as the spec says stays, as does one of which the cloud says nothing.
func TestFormerMachines(t *testing.T) {
	small := cluster.NodeGroup{Flavor: "small"}
	with := func(change func(*cluster.NodeGroup)) cluster.NodeGroup { g := small; change(&g); return g }
	large := with(func(g *cluster.NodeGroup) { g.Flavor = "large" })
	ownImage := with(func(g *cluster.NodeGroup) { g.Image = "own" })
	in := func(zones ...string) cluster.NodeGroup { return with(func(g *cluster.NodeGroup) { g.Zones = zones }) }
	spec := func(g cluster.NodeGroup) cluster.Spec {
		g.Name = "worker"
		return cluster.Spec{
			Cloud: cluster.Cloud{Zone: "z1"}, ControlPlane: cluster.ControlPlane{Flavor: g.Flavor, Zones: g.Zones}, NodeGroups: []cluster.NodeGroup{g},
		}
	}
	is := cloud.Machine{Flavor: "small", Zone: "z1", ImageID: "the cluster's"}
	own, resized, inZ9 := is, is, is
	own.ImageID, resized.Flavor, inZ9.Zone = "own", "huge", "z9"
	for name, tc := range map[string]struct {
		was, want cluster.NodeGroup
		due       string
		machine   cloud.Machine
		workers   bool
		planes    bool
	}{
		"as wanted":                        {was: small, want: small, machine: is},
		"another flavor":                   {was: small, want: large, machine: is, workers: true, planes: true},
		"another flavor, stopped":          {was: large, want: large, due: "flavor/small", machine: is, workers: true, planes: true},
		"another flavor, stopped, back":    {was: large, want: small, due: "flavor/small", machine: is},
		"resized in the console":           {was: small, want: small, machine: resized},
		"resized, and others are replaced": {was: small, want: small, due: "flavor/large", machine: resized},
		"an alternative is kept": {
			was: small, want: with(func(g *cluster.NodeGroup) {
				g.Flavor, g.Alternatives = "large", []cluster.Alternative{{Flavor: "small"}}
			}), machine: is, planes: true,
		},
		"an alternative is removed": {
			was: with(func(g *cluster.NodeGroup) { g.Alternatives = []cluster.Alternative{{Flavor: "huge"}} }), want: small, machine: resized, workers: true,
		},
		"another zone":                 {was: small, want: in("z2"), machine: is, workers: true, planes: true},
		"one of several zones":         {was: in("z1", "z2"), want: in("z2", "z1"), machine: is},
		"a zone less":                  {was: in("z1", "z2"), want: in("z2", "z3"), machine: is, workers: true, planes: true},
		"a zone less, stopped":         {was: in("z2", "z3"), want: in("z2", "z3"), due: "zone/z1", machine: is, workers: true, planes: true},
		"a zone that no spec had":      {was: in("z1", "z2"), want: in("z2", "z3"), due: "zone/z4", machine: inZ9},
		"an image of its own is new":   {was: small, want: ownImage, machine: is, workers: true},
		"the same, stopped":            {was: ownImage, want: ownImage, due: "image/", machine: is, workers: true},
		"its own image":                {was: ownImage, want: ownImage, machine: own},
		"its own image is not wanted":  {was: ownImage, want: small, machine: own, workers: true},
		"not wanted any more, stopped": {was: small, want: small, due: "image/own", machine: own, workers: true},
		"the cloud says nothing":       {was: small, want: with(func(g *cluster.NodeGroup) { g.Flavor, g.Zone, g.Image = "large", "z2", "own" })},
	} {
		for group, want := range map[string]bool{"worker": tc.workers, cluster.ControlPlaneGroup: tc.planes, "gone": false} {
			if group != "worker" && strings.HasPrefix(tc.due, "image/") {
				continue // only node groups have images of their own
			}
			kind, lost, _ := strings.Cut(tc.due, "/")
			rec := cluster.Record{Spec: spec(tc.was)}
			rec.Pending.Add(cluster.Work{Kind: cluster.WorkGroups}, cluster.Work{Kind: cluster.WorkKind(kind), Group: group, Name: lost})
			m := tc.machine
			m.Ref = cloud.MachineRef{ID: "m", Owner: cloud.Owner{Cluster: fixture.Ref, Group: group}}
			if got := versionact.FormerMachines(rec, spec(tc.want), []cloud.Machine{m}); len(got) > 0 != want {
				t.Errorf("%s: %v of group %s, want former: %t", name, got, group, want)
			}
		}
	}
}

// Replacements need room for as many machines as are replaced at the same time, and a new group for all of its first ones.
func TestResolveUpgradeAsksTheAccount(t *testing.T) {
	quota := cloud.AccountProblem{Field: "spec.nodeGroups[0].flavor", Problem: "3 servers are left", Remedy: "ask for more"}
	for name, tc := range map[string]struct {
		change func(*cluster.Spec)
		lack   cloud.AccountProblem
		atOnce string
		asked  []int // machines by group
		want   fault.Kind
	}{
		"only versions": {change: func(s *cluster.Spec) { s.Kubernetes.Version = "v1.35.2" }, lack: quota},
		"another flavor": {
			change: func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "large" }, lack: quota, asked: []int{1}, want: fault.Invalid,
		},
		"half of four machines at once": {
			change: func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "large" }, lack: quota, atOnce: "50%", asked: []int{2}, want: fault.Invalid,
		},
		"no room to grow later": {
			change: func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "large" },
			lack:   cloud.AccountProblem{Problem: "few are left", Later: true}, asked: []int{1},
		},
		"a new group": {
			change: func(s *cluster.Spec) {
				s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "db", Flavor: "small", Min: 3, Max: 4})
			},
			lack: quota, asked: []int{3}, want: fault.Invalid,
		},
		"more control planes": {change: func(s *cluster.Spec) { s.ControlPlane.Replicas = 5 }, lack: quota, asked: []int{2}, want: fault.Invalid},
		"other control planes": {
			change: func(s *cluster.Spec) { s.ControlPlane.Flavor = "large" }, lack: quota, asked: []int{1}, want: fault.Invalid,
		},
		"more and other control planes": {
			change: func(s *cluster.Spec) { s.ControlPlane.Replicas, s.ControlPlane.Flavor = 5, "large" }, lack: quota, asked: []int{3}, want: fault.Invalid,
		},
		"fewer and other control planes": {change: func(s *cluster.Spec) { s.ControlPlane.Replicas, s.ControlPlane.Flavor = 1, "large" }, lack: quota},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			u := s.Activities()
			a := &fixture.Askable{Group: &fixture.Group{Offered: []cloud.Flavor{{Name: "small"}, {Name: "large"}}}, Lacks: []cloud.AccountProblem{tc.lack}}
			for range 4 {
				a.Machines = append(a.Machines, cloud.Machine{Ref: cloud.MachineRef{Owner: fixture.Owner}})
			}
			u.Versions.Clouds = a
			spec := s.Rec.Spec
			spec.NodeGroups = slices.Clone(spec.NodeGroups)
			tc.change(&spec)
			_, err := fixture.Act(t, u.ResolveUpgrade, versionact.ResolveUpgradeInput{
				Name: "demo", Change: wire.UpgradeChange{Spec: &spec}, Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: tc.atOnce},
			})
			if tc.want == "" {
				fixture.WantType(t, err, "")
			} else {
				fixture.WantType(t, err, tc.want, "spec.nodeGroups[0].flavor: 3 servers are left; ask for more")
			}
			var asked []int
			for _, n := range a.Asked {
				for _, m := range n.Machines {
					asked = append(asked, m.Now)
				}
			}
			if diff := cmp.Diff(tc.asked, asked); diff != "" {
				t.Errorf("machines that the account was asked for (-want +got):\n%s", diff)
			}
		})
	}
}

// openedAccount is the cloud of a fixture, which notes the references that open it.
type openedAccount struct {
	*fixture.Cluster
	opened []string
}

func (a *openedAccount) Open(ctx context.Context, c cluster.Cloud) (cloud.Provider, string, error) {
	a.opened = append(a.opened, c.Credentials)
	return a.Cluster.Open(ctx, c)
}

// Other credentials are accepted if they open the account of the cluster, and all stages use and record them.
func TestUpgradeChangesCredentials(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	a := &openedAccount{Cluster: s}
	u.Versions.Clouds = a
	s.Rec.Accounts = []string{"former"}
	spec := s.Rec.Spec
	spec.Cloud.Credentials, spec.Kubernetes.Version = "env:OTHER", "v1.36.2"
	in := versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: &spec}}
	out, err := fixture.Act(t, u.ResolveUpgrade, in)
	fixture.WantType(t, err, "")
	for _, kubernetes := range []string{"v1.35.1", "v1.36.2"} {
		stage, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, out.Spec, "v1.13.5", fixture.SchematicA, kubernetes))
		fixture.WantType(t, err, "")
		if stage.Spec.Cloud.Credentials != "env:OTHER" {
			t.Errorf("the stage to Kubernetes %s records %q", kubernetes, stage.Spec.Cloud.Credentials)
		}
	}
	if slices.ContainsFunc(a.opened, func(ref string) bool { return ref != "env:OTHER" }) {
		t.Errorf("opened with %v", a.opened)
	}
	s.Rec.Accounts, s.Machines = []string{"former"}, nil // an account in which the cluster has nothing
	_, err = fixture.Act(t, u.ResolveUpgrade, in)
	fixture.WantType(t, err, fault.Unauthorized, "another account")
}
