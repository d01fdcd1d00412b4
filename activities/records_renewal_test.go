package activities_test

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestRenewalIsDueFromItsPatchUntilItIsDone(t *testing.T) {
	s := fixture.New()
	group, records := s.Rec.Spec.NodeGroups[0].Name, s.Activities().Records
	due := cluster.Work{Kind: cluster.WorkPatches, Group: group}
	stage := fixture.PinnedStage(t, s, "v1.14.1", "v1.35.1")
	stage.Renewed = []string{group}
	rec, err := fixture.Act(t, records.CommitLeg, stage)
	if fixture.WantType(t, err, ""); slices.Contains(rec.Pending, due) {
		t.Errorf("due before the patch: %v", rec.Pending)
	}

	stage.From, stage.SpecDigest, stage.Spec.Talos.Patches = rec.SpecDigest, "patched", []cluster.Source{fixture.Source("v", "1")}
	rec, err = fixture.Act(t, records.CommitLeg, stage)
	fixture.WantType(t, err, "")
	rec, err = fixture.Act(t, records.SettleRecord, activities.SettleRecordInput{Ref: fixture.Ref, Done: activities.WorkBeforeNodes(rec)}) // a node was skipped
	if fixture.WantType(t, err, ""); !slices.Equal(rec.Pending, []cluster.Work{due}) {
		t.Errorf("due while a machine is left: %v", rec.Pending)
	}
}
