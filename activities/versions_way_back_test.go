package activities

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

func TestWayBack(t *testing.T) {
	s := newFixture()
	records := s.upgrades().Records
	good := s.rec.Spec
	bad, other := good, good
	bad.Talos.Patches, other.Talos.Extensions = []cluster.Source{source("bad", "1")}, []string{"siderolabs/zfs"}
	commit := func(spec cluster.Spec) {
		t.Helper()
		_, err := act(t, records.CommitLeg, CommitStageInput{Ref: testRef, Spec: spec, SpecDigest: nodeSettings(spec), Pinned: s.rec.Pinned})
		wantType(t, err, "")
	}
	want := func(when string, toGood, toBad, toOther plan.WayBack) {
		t.Helper()
		got := [3]plan.WayBack{wayBack(s.rec, good), wayBack(s.rec, bad), wayBack(s.rec, other)}
		if want := [3]plan.WayBack{toGood, toBad, toOther}; got != want {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	want("at first", "", "", "")
	commit(bad)
	want("during the bad change", plan.Reverts, "", plan.Corrects)
	commit(good)
	want("during its revert", plan.Reverts, plan.Corrects, plan.Corrects)
	s.rec.Due = nil
	want("after its revert", "", "", "")
	commit(bad)
	s.rec.Due = nil
	want("after a bad change that has finished", plan.Reverts, "", "")
}
