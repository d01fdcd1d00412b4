package activitytest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

func TestFixKindOf(t *testing.T) {
	type edit func(*cluster.Spec)
	var (
		bad     edit = func(s *cluster.Spec) { s.ControlPlane.Patches = []cluster.Source{lost} }
		other   edit = func(s *cluster.Spec) { s.Talos.Extensions = []string{"siderolabs/zfs"} }
		label   edit = func(s *cluster.Spec) { s.NodeGroups[0].Labels = map[string]string{"tier": "web"} }
		batch   edit = func(s *cluster.Spec) { s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "later"}) }
		noGroup edit = func(s *cluster.Spec) { s.NodeGroups = nil }
	)
	// step is a change that is recorded, and finishes unless it is stopped. released is one whose worker knew no healthy settings.
	type step struct {
		file                      []edit
		stopped, broken, released bool
	}
	of := func(all ...edit) []edit { return all }
	stoppedBad := step{file: of(bad), stopped: true}
	overBroken := []step{stoppedBad, {file: of(bad, noGroup), broken: true}}
	for _, tc := range []struct {
		name    string
		earlier []step
		file    []edit
		want    upgradeplan.FixKind
	}{
		{"no change", nil, nil, ""},
		{"the first change", nil, of(bad), ""},
		{"revert of a stopped change", []step{stoppedBad}, nil, upgradeplan.Reverts},
		{"a stopped change again", []step{stoppedBad}, of(bad), ""},
		{"others during a stopped change", []step{stoppedBad}, of(other), upgradeplan.Corrects},
		{"a stopped revert again", []step{stoppedBad, {stopped: true}}, nil, upgradeplan.Reverts},
		{"the bad change during its revert", []step{stoppedBad, {stopped: true}}, of(bad), upgradeplan.Corrects},
		{"the bad change after its revert", []step{stoppedBad, {}}, of(bad), ""},
		{"revert of a finished change", []step{{file: of(bad)}}, nil, upgradeplan.Reverts},
		{"others after a finished change", []step{{file: of(bad)}}, of(other), ""},
		{"revert with a new group", []step{{file: of(bad)}}, of(batch), upgradeplan.Reverts},
		{"revert after a change of another group", []step{{file: of(bad)}, {file: of(bad, label)}}, of(label), upgradeplan.Reverts},
		{"a revert does not cover new settings", []step{{file: of(label)}}, of(bad), ""},
		{"nor those of a stopped change", []step{{file: of(label)}, {file: of(label, bad), stopped: true}}, of(bad), upgradeplan.Corrects},
		{"revert after a success over broken nodes", overBroken, of(noGroup), upgradeplan.Reverts},
		{"others after it", overBroken, of(noGroup, other), upgradeplan.Corrects},
		{"that success has proven nothing", append(slices.Clone(overBroken), step{file: of(noGroup)}), of(noGroup, bad), ""},
		{"new settings for a healthy group beside broken nodes", []step{{file: of(bad), broken: true}}, of(bad, label), ""},
		{"a release has stopped", []step{{file: of(bad), stopped: true, released: true}}, nil, upgradeplan.Corrects},
		{"and a success follows", []step{{file: of(bad), stopped: true, released: true}, {file: of(bad, batch), broken: true}}, nil, upgradeplan.Corrects},
	} {
		recorded.run(t, tc.name, func(c *scene) {
			first := c.Record()
			specOf := func(file []edit) cluster.Spec {
				spec := first.Spec
				spec.NodeGroups = slices.Clone(spec.NodeGroups)
				for _, e := range file {
					e(&spec)
				}
				return spec
			}
			for i, e := range tc.earlier {
				rec := act(c, c.CommitLeg, activities.CommitStageInput{Ref: ref, Spec: specOf(e.file), SpecDigest: fmt.Sprint(i), Pinned: first.Pinned})
				if !e.stopped {
					act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Done: rec.Pending, Unhealthy: map[bool][]string{true: {"cp"}}[e.broken]})
				}
				if e.released {
					c.Edit(func(r *cluster.Record) { r.HealthySettings = nil })
				}
			}
			equal(c, tc.want, activities.FixKindOf(c.Record(), specOf(tc.file)))
		})
	}
}
