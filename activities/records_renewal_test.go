package activities

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

func TestRenewalIsDueFromItsPatchUntilItIsDone(t *testing.T) {
	s := newFixture()
	group, records := s.rec.Spec.NodeGroups[0].Name, s.upgrades().Records
	due := cluster.DueRenewal(group)
	stage := pinnedStage(t, s, "v1.14.1", "v1.35.1")
	stage.Renewed = []string{group}
	rec, err := act(t, records.CommitLeg, stage)
	if wantType(t, err, ""); slices.Contains(rec.Due, due) {
		t.Errorf("due before the patch: %v", rec.Due)
	}

	stage.From, stage.SpecDigest, stage.Spec.Talos.Patches = rec.SpecDigest, "patched", []cluster.Source{source("v", "1")}
	rec, err = act(t, records.CommitLeg, stage)
	wantType(t, err, "")
	rec, err = act(t, records.SettleRecord, SettleRecordInput{Ref: testRef, Done: DueBeforeNodes(rec)}) // a node was skipped
	if wantType(t, err, ""); !slices.Equal(rec.Due, []string{due}) {
		t.Errorf("due while a machine is left: %v", rec.Due)
	}
}
