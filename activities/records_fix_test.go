package activities_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestFixKindOf(t *testing.T) {
	type edit func(*cluster.Spec)
	var (
		bad     edit = func(s *cluster.Spec) { s.ControlPlane.Patches = []cluster.Source{fixture.Source("bad", "1")} }
		other   edit = func(s *cluster.Spec) { s.Talos.Extensions = []string{"siderolabs/zfs"} }
		label   edit = func(s *cluster.Spec) { s.NodeGroups[0].Labels = map[string]string{"tier": "web"} }
		batch   edit = func(s *cluster.Spec) { s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "later"}) }
		noGroup edit = func(s *cluster.Spec) { s.NodeGroups = nil }
	)
	// change is recorded, and finishes unless it is stopped. released is one whose worker knew no healthy settings.
	type change struct {
		file                      []edit
		stopped, broken, released bool
	}
	of := func(all ...edit) []edit { return all }
	stoppedBad := change{file: of(bad), stopped: true}
	overBroken := []change{stoppedBad, {file: of(bad, noGroup), broken: true}}
	for _, c := range []struct {
		name    string
		earlier []change
		file    []edit
		want    upgradeplan.FixKind
	}{
		{"no change", nil, nil, ""},
		{"the first change", nil, of(bad), ""},
		{"revert of a stopped change", []change{stoppedBad}, nil, upgradeplan.Reverts},
		{"a stopped change again", []change{stoppedBad}, of(bad), ""},
		{"others during a stopped change", []change{stoppedBad}, of(other), upgradeplan.Corrects},
		{"a stopped revert again", []change{stoppedBad, {stopped: true}}, nil, upgradeplan.Reverts},
		{"the bad change during its revert", []change{stoppedBad, {stopped: true}}, of(bad), upgradeplan.Corrects},
		{"the bad change after its revert", []change{stoppedBad, {}}, of(bad), ""},
		{"revert of a finished change", []change{{file: of(bad)}}, nil, upgradeplan.Reverts},
		{"others after a finished change", []change{{file: of(bad)}}, of(other), ""},
		{"revert with a new group", []change{{file: of(bad)}}, of(batch), upgradeplan.Reverts},
		{"revert after a change of another group", []change{{file: of(bad)}, {file: of(bad, label)}}, of(label), upgradeplan.Reverts},
		{"a revert does not cover new settings", []change{{file: of(label)}}, of(bad), ""},
		{"nor those of a stopped change", []change{{file: of(label)}, {file: of(label, bad), stopped: true}}, of(bad), upgradeplan.Corrects},
		{"revert after a success over broken nodes", overBroken, of(noGroup), upgradeplan.Reverts},
		{"others after it", overBroken, of(noGroup, other), upgradeplan.Corrects},
		{"that success has proven nothing", append(slices.Clone(overBroken), change{file: of(noGroup)}), of(noGroup, bad), ""},
		{"new settings for a healthy group beside broken nodes", []change{{file: of(bad), broken: true}}, of(bad, label), ""},
		{"a release has stopped", []change{{file: of(bad), stopped: true, released: true}}, nil, upgradeplan.Corrects},
		{"and a success follows", []change{{file: of(bad), stopped: true, released: true}, {file: of(bad, batch), broken: true}}, nil, upgradeplan.Corrects},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := fixture.New()
			records, first := s.Activities().Records, s.Rec.Spec
			specOf := func(file []edit) cluster.Spec {
				spec := first
				spec.NodeGroups = slices.Clone(spec.NodeGroups)
				for _, e := range file {
					e(&spec)
				}
				return spec
			}
			for i, e := range c.earlier {
				_, err := fixture.Act(t, records.CommitLeg,
					activities.CommitStageInput{Ref: fixture.Ref, Spec: specOf(e.file), SpecDigest: fmt.Sprint(i), Pinned: s.Rec.Pinned})
				fixture.WantType(t, err, "")
				end := activities.SettleRecordInput{Ref: fixture.Ref, Done: s.Rec.Pending}
				if e.broken {
					end.Unhealthy = []string{cluster.ControlPlaneGroup}
				}
				if !e.stopped {
					_, err = fixture.Act(t, records.SettleRecord, end)
					fixture.WantType(t, err, "")
				}
				if e.released {
					s.Rec.HealthySettings = nil
				}
			}
			if got := activities.FixKindOf(s.Rec, specOf(c.file)); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
